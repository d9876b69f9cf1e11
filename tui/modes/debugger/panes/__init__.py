"""The panes of the screen of the debugger: a run as a diagram in which time runs down, one message of it, and why."""
