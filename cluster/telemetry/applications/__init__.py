"""Measures the work of a user's application: when its programs are active, and what its requests achieve."""
