"""Memory limits of the linearizability checker that runs while the history is still being recorded."""

import msgspec

from cluster.core.types import SECOND, Micros


class Bounds(msgspec.Struct, frozen=True, kw_only=True):
    """Limits per key and across keys, which keep memory bounded in a run of any length.

    Attributes:
        keys_max: The maximum number of keys that are checked at one time.
        compacted_keys_max: The maximum number of compacted keys. An idle key is compacted by discarding everything but
            its value (see `LiveChecker.compact_key`).
        buffered_records_max: The maximum number of history records per key that may wait to be checked. Records wait
            while a read is pending, and while many operations overlap (see `burst`).
        read_timeout_us: A read that is pending for longer is considered lost. If it still returns, the check of that
            key is inconclusive.
        approximate: Whether to track fewer candidate linearizations. If two candidates differ only in operations with
            an unknown outcome, such as writes that timed out, one is dropped (see `register`). This is
            faster, but the check of a key may then be inconclusive instead of reporting a violation.
    """

    keys_max: int = 20_000
    compacted_keys_max: int = 100_000
    buffered_records_max: int = 2_000
    read_timeout_us: Micros = 30 * SECOND
    approximate: bool = False
