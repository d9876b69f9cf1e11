"""Phi accrual failure detection (Hayashibara 2004). Start with `detector`; `phi` and `window` hold the arithmetic.

An *observer* monitors the heartbeats of a *subject*. The *silence* is the time since the last one arrived, and φ is a
suspicion level that grows with it. To *convict* or *suspect* a subject is to mark it down.
"""
