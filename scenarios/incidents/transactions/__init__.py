"""Distributed transaction incidents: two-phase commit, sagas and compensation across several services."""
