"""Defines the events and their fields. `telemetry.events` is their union."""
