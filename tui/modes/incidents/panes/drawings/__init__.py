"""Draws the state of an incident's run: its panel and picture, and their tables, charts and diagrams."""
