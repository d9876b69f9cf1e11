"""In-memory token buckets: tokens accumulate over time, and each admitted request takes one.

Invariants:
- The rate bounds the average and the capacity bounds the burst: at most `capacity + t / ms_per_token` requests are
  admitted in any interval t.
- A clock that moves backwards neither adds nor removes tokens.
- A new bucket is empty. Otherwise a gateway restart would grant every user another full burst.
"""

from collections.abc import Callable

import msgspec

MAX_USERS = 10_000


class BucketConfig(msgspec.Struct, frozen=True):
    """Bucket parameters: one token is added every `ms_per_token`, up to `capacity`."""

    capacity: float
    ms_per_token: float


class Bucket(msgspec.Struct, frozen=True):
    """A bucket's token count as of `updated_ms`."""

    tokens: float
    updated_ms: float

    def refilled(self, config: BucketConfig, now_ms: float) -> Bucket:
        """Return the bucket refilled up to `now_ms`."""
        elapsed_ms = max(0.0, now_ms - self.updated_ms)
        return Bucket(
            min(config.capacity, self.tokens + elapsed_ms / config.ms_per_token), max(now_ms, self.updated_ms)
        )


class TokenBuckets:
    """One token bucket per user. The configuration is read on every request, because it can change during a run."""

    def __init__(self, get_config: Callable[[], BucketConfig]) -> None:
        self._get_config = get_config
        self._buckets: dict[str, Bucket] = {}

    async def admit(self, user: str, now_ms: float) -> bool:
        bucket = self._refill(user, now_ms)
        admitted = bucket.tokens >= 1
        self._buckets[user] = Bucket(bucket.tokens - 1, bucket.updated_ms) if admitted else bucket
        return admitted

    async def token_count(self, user: str, now_ms: float) -> float:
        """Return the number of tokens in the user's bucket."""
        return self._refill(user, now_ms).tokens

    def _refill(self, user: str, now_ms: float) -> Bucket:
        if user not in self._buckets:
            assert len(self._buckets) < MAX_USERS
        return self._buckets.get(user, Bucket(0.0, now_ms)).refilled(self._get_config(), now_ms)
