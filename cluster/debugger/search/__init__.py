"""Parses search patterns, such as `role leader`, and finds their matches in a trace."""
