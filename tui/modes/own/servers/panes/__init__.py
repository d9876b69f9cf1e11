"""The panes that differ between servers and message nodes."""
