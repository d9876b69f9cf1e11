"""Incident 13: a payment is retried without an idempotency key after a lost response, and is charged twice.

The processes come from the kit: `requester` is the checkout client, and `payd` the payment service. Broken: requests
have no key. Fixed: each payment has one key, which payd locks and stores in the same transaction as the charge.
"""
