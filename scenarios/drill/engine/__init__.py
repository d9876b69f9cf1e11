"""Runs a drill: its batches, alerts and participants, and the console that performs their actions."""
