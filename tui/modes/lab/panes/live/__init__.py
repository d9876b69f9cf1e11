"""The panes of screen 1: the cluster as it is now."""
