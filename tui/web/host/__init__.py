"""The host's side of sharing: the dialog that lists the links, and the read-only mirror of the dashboard."""
