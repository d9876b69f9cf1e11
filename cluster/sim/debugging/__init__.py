"""Connects a simulated run to `cluster.debugger`, and adds branches to it. Start with `debugger`."""
