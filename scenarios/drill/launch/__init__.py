"""Chooses, builds and resumes a drill of any kind, and lets an instructor join it."""
