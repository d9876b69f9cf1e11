"""Checks the servers after the faults, and explains a run that proved nothing."""
