"""Incident 13: a payment is retried without an idempotency key after a lost response, and is charged twice.

The processes come from `scenarios.kit`: `requester` is the checkout client, and `payd` the payment service. Broken
variant: requests have no key. Fixed variant: each payment has one key, which payd locks and stores in the same
transaction as the charge.
"""
