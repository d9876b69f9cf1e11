"""Draws a frame: the nodes and messages, the logs or the failure detectors, and the notes."""
