"""Incident 14: an outbox relay crashes between publishing and marking, and the consumer applies the duplicates."""
