"""Draws a run's schedule of faults, and applies faults and settings to the simulated cluster."""
