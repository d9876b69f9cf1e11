"""Verdicts of incident runs: computing them from records, storing them, and formatting them as text and JSON."""
