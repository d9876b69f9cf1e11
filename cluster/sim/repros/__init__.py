"""Shrinks a failing run, and saves it as a repro or a recording."""
