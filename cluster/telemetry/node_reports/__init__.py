"""Builds the events with which a built-in node reports on itself, identically in a lab and in the simulator."""
