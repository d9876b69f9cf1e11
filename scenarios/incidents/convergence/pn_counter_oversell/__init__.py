"""Incident 22: two shops oversell during a partition, because a PN-counter has no lower bound.

An order's *receipt* is a key that marks the order as sold.
"""
