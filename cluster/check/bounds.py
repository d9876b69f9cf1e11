"""Memory limits of the online linearizability checker."""

from __future__ import annotations

import msgspec

from cluster.core.types import SECOND, Micros


class Bounds(msgspec.Struct, frozen=True, kw_only=True):
    """Limits per key and across keys. They hold however long the checker runs."""

    keys: int = 20_000
    # Retired keys whose value is remembered, in case they are used again.
    resting: int = 100_000
    # Buffered records per key that wait for a pending read or for the end of a burst.
    waiting: int = 2_000
    # A read that is pending for longer is considered lost. If it still returns, the key's result is unknown.
    lost_read_us: Micros = 30 * SECOND
    # Drop configurations that differ only in their indeterminate operations. This can make a decidable key unknown.
    thrifty: bool = False
