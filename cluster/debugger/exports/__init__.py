"""Exports a trace for other viewers: Mermaid, ShiViz and Perfetto."""
