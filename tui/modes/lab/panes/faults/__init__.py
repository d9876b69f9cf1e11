"""The panes of screen 6: what is broken, and the journal of everything."""
