"""Clocks that all processes of a lab share."""
