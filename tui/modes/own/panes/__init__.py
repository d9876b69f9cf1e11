"""The panes for user-supplied nodes. They show only what the router observes; node output is untrusted text."""
