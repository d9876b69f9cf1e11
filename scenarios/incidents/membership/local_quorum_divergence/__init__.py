"""Incident 10: two datacenters keep writing at LOCAL_QUORUM during a partition and stay diverged after it heals."""
