"""Memory limits of the online linearizability checker."""

from __future__ import annotations

import msgspec

from cluster.core.types import SECOND, Micros


class Bounds(msgspec.Struct, frozen=True, kw_only=True):
    """Limits per key and across keys. They hold however long the checker runs.

    Attributes:
        keys_max: The keys that are checked at one time.
        retired_keys_max: The idle keys whose value is remembered, in case they are used again.
        buffered_records_max: The history records per key that wait to be checked, because a read is pending or a
            highly concurrent section (see `burst`) has not ended.
        read_timeout_us: A read that is pending for longer is considered lost. If it still returns, the key's result
            is unknown.
        approximate: Whether to drop possible linearizations that differ only in their indeterminate operations (see
            `register`). This is faster, but can turn a violation into an unknown result.
    """

    keys_max: int = 20_000
    retired_keys_max: int = 100_000
    buffered_records_max: int = 2_000
    read_timeout_us: Micros = 30 * SECOND
    approximate: bool = False
