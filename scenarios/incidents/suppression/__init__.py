"""Duplicate suppression incidents: work that should happen exactly once happens twice or not at all."""
