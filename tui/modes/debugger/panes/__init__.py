"""The panes of the debugger screen, and the layout and selection logic that they share."""
