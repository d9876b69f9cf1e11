"""Incidents: reproductions of well-known distributed systems failures, and the framework that runs and checks them.

An incident runs as real processes, in a broken and a fixed variant. Its oracle then computes a verdict from the files
that the run recorded. Start with `catalog`, which loads incidents, and docs/new-incident.md.
"""

from cluster import compat

PROJECT = "faultline"

compat.install(__name__)
