"""Adapters that run the same write load against faultline and the baseline systems."""
