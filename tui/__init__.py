"""The user interface: command line, dashboard and replay."""

from cluster import compat

PROJECT = "faultline"

compat.install(__name__)
