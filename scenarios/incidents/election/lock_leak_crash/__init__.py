"""Incident 3: a worker crashes while it holds five locks without a TTL, and the reserved stock stays unavailable.

A *hold* is a worker's reservation of one unit of stock, stored as a Redis key (see `holds.py`).
"""
