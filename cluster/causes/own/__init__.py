"""The debugger for user-supplied nodes, whose trace is built from the messages that the router logged."""
