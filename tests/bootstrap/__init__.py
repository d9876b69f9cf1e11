"""Offline tests of the start script and the environment builder."""
