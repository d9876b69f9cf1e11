"""What is known about the inside of a target's nodes: their leader, and the state that they report. Does no I/O."""
