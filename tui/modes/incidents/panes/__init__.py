"""The panes of an incident: the list, its card, and its runs."""
