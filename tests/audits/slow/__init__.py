"""The audit of `why slow`."""
