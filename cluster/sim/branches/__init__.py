"""A simulated run that can be traced, stepped and forked. The debugger, `what if` and talks build on it."""
