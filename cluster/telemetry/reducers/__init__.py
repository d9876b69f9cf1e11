"""Keeps the parts of the view up to date, one part in each module. `cluster.telemetry.fold` calls them."""
