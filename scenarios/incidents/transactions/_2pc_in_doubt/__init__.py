"""Incident 5: a two-phase commit (2PC) coordinator crashes before deciding, and prepared transfers keep their locks.

`txn` is the ID of a transfer. A transfer between two banks has one *part* at each: the debit or the credit.
"""
