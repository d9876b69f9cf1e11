"""Writes output files atomically."""

from cluster.text.output_files import write_atomically as write_atomically
