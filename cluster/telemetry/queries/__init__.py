"""Answers questions about a view, such as who can commit a write, and which nodes can reach each other."""
