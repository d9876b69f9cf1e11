"""The panes of the incident screens: the catalog, the incident details and the runs."""
