"""Runs message nodes in virtual time: `faultline sim node.py`."""
