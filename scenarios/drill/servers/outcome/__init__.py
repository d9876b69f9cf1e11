"""Measures how a server drill ended. `scenarios.drill.scoring` turns these facts into points."""
