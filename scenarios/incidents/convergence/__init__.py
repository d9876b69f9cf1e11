"""Convergence incidents: eventually consistent replicas that converge too slowly, to a wrong value, or never."""
