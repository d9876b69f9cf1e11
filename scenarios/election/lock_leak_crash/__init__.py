"""Incident 3: a worker crashes while it holds five locks without a TTL, and the reserved stock stays unavailable."""
