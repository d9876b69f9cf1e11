"""Adapters with which `bench raft` runs one write load against faultline and other Raft systems, its *baselines*."""
