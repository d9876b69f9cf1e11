"""Saves, explains and compares finished drills."""
