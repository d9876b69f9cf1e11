"""Fault injection for incident runs: schedules the spec's faults, applies manual ones, and logs both.

A *step* (`FaultStep`) is one fault of a run. A *manual* step is one that the user enters during the run.
"""
