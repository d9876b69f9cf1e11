"""Bounded reading, decoding and escaping of text that comes from users and files, and formatting of text for people."""
