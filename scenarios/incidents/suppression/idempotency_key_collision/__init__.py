"""Incident 16: an idempotency key that is too broad makes distinct payments look like retries, so they are skipped.

The processes come from `scenarios.kit`: `requester` is the batch client, and `payd` the payment service. Broken
variant: the key is derived from user and batch. Fixed variant: it is derived from user, operation and entity, and payd
rejects a reused key whose request differs.
"""
