"""Fault injection for incident runs: schedules the spec's faults, applies manual ones, and logs both."""
