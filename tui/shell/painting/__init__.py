"""Decides when the screen is repainted, and paints its panes, its footer and its toasts."""
