"""The user interface: command line, dashboard and replay."""

from cluster import compat

compat.install(__name__)
