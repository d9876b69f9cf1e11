"""Consistency and quorum incidents: reads that miss an acknowledged write."""
