"""Memory limits of the online linearizability checker."""

from __future__ import annotations

import msgspec

from cluster.core.types import SECOND, Micros


class Bounds(msgspec.Struct, frozen=True, kw_only=True):
    """Limits per key and across keys, which keep memory bounded in a run of any length.

    Attributes:
        keys_max: The most keys that are checked at one time.
        retired_keys_max: The most idle keys whose value is remembered, in case they are used again.
        buffered_records_max: The most history records per key that may wait to be checked. Records wait while a read is
            pending, and during a highly concurrent section of the history (see `burst`).
        read_timeout_us: A read that is pending for longer is considered lost. If it still returns, the key's result
            is unknown.
        approximate: Whether to drop possible linearizations that differ only in operations with an unknown outcome (see
            `register`). This is faster, but a violation may then be reported as unknown.
    """

    keys_max: int = 20_000
    retired_keys_max: int = 100_000
    buffered_records_max: int = 2_000
    read_timeout_us: Micros = 30 * SECOND
    approximate: bool = False
