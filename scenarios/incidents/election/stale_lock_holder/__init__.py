"""Incident 2: a lock holder pauses for longer than the lock TTL, then resumes and repeats another worker's charges."""
