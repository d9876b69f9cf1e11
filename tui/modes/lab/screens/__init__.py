"""Pane layouts of the lab screens."""
