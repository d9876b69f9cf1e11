"""Turns keys, clicks and typed text into actions. Start with `keyboard`."""
