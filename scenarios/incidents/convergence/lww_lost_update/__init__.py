"""Incident 21: last-write-wins conflict resolution silently drops acknowledged profile updates."""
