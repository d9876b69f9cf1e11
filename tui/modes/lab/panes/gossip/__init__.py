"""The panes of screen 3: rumours, beliefs, and what nodes know of each other."""
