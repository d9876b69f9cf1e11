"""Incident 15: a crawler's Bloom filter outgrows its capacity, and false positives make it skip new pages."""
