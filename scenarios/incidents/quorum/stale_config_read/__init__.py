"""Incident 11: a partitioned follower serves outdated configuration to serializable reads."""
