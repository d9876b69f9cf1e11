"""The panes of screen 2: logs, leaders, and how far the followers are."""
