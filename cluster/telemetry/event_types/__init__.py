"""Defines the events and their fields, and reads those of older recordings. `telemetry.events` is their union."""
