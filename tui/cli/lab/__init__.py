"""The commands that start, attach to or replay a lab."""
