"""Aggregation incidents: rate limits and approximate counts that many nodes or clients contribute to."""
