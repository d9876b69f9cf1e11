"""Incident 23: collaborative editors diverge because they apply remote operations without transforming them.

An *operation* is one edit of the text. Operational transformation (OT) *transforms* an operation: it shifts the
operation's positions to account for concurrent edits.
"""
