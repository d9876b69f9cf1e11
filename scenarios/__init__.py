"""Incidents: each runs as real processes, in a broken and a fixed variant, and is checked from its records alone."""

from cluster import compat

PROJECT = "faultline"

compat.install(__name__)
