"""The panes of the demo screen."""
