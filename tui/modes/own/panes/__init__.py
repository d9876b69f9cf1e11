"""The panes for message nodes and servers. They show only what the router observes. Node output is untrusted."""
