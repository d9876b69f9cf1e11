"""Applies the checkers of `cluster.check` to a simulated run while it executes."""
