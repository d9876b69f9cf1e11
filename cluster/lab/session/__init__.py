"""The interface between a UI and a lab (`Session`), its live, replay and idle implementations, and recording files.

A *recording* is the file in which a lab's events, client history and trace are saved.
"""
