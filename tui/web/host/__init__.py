"""The host's side of sharing: the dialog that shows the link, and the read-only mirror of the dashboard."""
