"""Incident 15: a crawler's Bloom filter outgrows its capacity, and false positives make it skip new pages.

A *hub* is an index page that links to new pages and to old ones, which were crawled before the run.
"""
