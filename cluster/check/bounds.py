"""Memory limits of the linearizability checker that runs while the history is still being recorded."""

from __future__ import annotations

import msgspec

from cluster.core.types import SECOND, Micros


class Bounds(msgspec.Struct, frozen=True, kw_only=True):
    """Limits per key and across keys, which keep memory bounded in a run of any length.

    Attributes:
        keys_max: The most keys that are checked at one time.
        compacted_keys_max: The most idle keys of which only the value is kept (see `LiveChecker.compact_key`).
        buffered_records_max: The most history records per key that may wait to be checked. Records wait while a read is
            pending, and while many operations overlap (see `cluster.check.burst`).
        read_timeout_us: A read that is pending for longer is considered lost. If it still returns, the key's result
            is unknown.
        approximate: Whether to track fewer candidate linearizations, by dropping those that differ from another only in
            operations with an unknown outcome (see `cluster.check.register`). This is faster, but a key with a
            violation may then get the result unknown.
    """

    keys_max: int = 20_000
    compacted_keys_max: int = 100_000
    buffered_records_max: int = 2_000
    read_timeout_us: Micros = 30 * SECOND
    approximate: bool = False
