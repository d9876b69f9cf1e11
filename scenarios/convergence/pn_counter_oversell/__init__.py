"""Incident 22: two shops oversell during a partition, because a PN-counter has no lower bound."""
