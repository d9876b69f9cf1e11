"""Deterministic simulation of the user's own message nodes, in virtual time."""
