"""Chaos tests: kill, pause or isolate any process of an incident at any time, and check that the run ends cleanly."""
