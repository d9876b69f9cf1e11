"""Incident 7: the refund service crashes between commit and response, and the orchestrator's retry refunds twice.

The processes come from `scenarios.kit`: `requester` is the saga orchestrator, and `payd` the refund service. Broken
variant: retries are not deduplicated. Fixed variant: each refund has a stable idempotency key, which is stored in the
same transaction as the refund.
"""
