"""The interface between a UI and a lab (`Session`), its live, replay and idle implementations, and recording files."""
