"""Draws a frame: the nodes and messages, and beside them the logs and notes."""
