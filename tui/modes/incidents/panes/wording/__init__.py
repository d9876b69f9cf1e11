"""Describes an incident's faults, progress, impact and result in words."""
