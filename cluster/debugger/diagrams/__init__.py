"""Lays out a trace as the rows of a sequence diagram."""
