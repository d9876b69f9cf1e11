"""What a target, the router and the supervisor say to each other. Does no I/O."""
