"""The router process of `faultline own`, which connects the Maelstrom engine to the pipes of user-supplied nodes."""
