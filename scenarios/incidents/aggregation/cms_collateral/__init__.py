"""Incident 19: an undersized Count-Min sketch rate-limits visitors that collide with heavy clients."""
