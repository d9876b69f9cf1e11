"""Pane layouts of the incident screens."""
