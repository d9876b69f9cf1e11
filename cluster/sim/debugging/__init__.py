"""Connects the branches of a simulated run to `cluster.debugger`. Start with `debugger`."""
