"""Draws the lanes of the timeline pane, and their time axis."""
