"""Aims a fault at a moment of the run: a file operation, an acknowledgement, a milestone or a request."""
