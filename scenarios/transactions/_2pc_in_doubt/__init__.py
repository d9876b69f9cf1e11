"""Incident 5: a two-phase commit coordinator crashes before deciding, and prepared transfers keep their locks."""
