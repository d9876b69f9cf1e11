"""Tracks a client's acknowledged writes, so that they can be verified after the injected faults have ended.

A *slot* is a key to which only this client writes, always with a higher number than before. If a slot later holds less
than its last acknowledged number, an acknowledged write was lost.
"""

from __future__ import annotations

from collections.abc import Iterable

from cluster.check.acked_writes import DurabilityResult, check_acked_writes


class AcknowledgedWrites:
    """The last acknowledged number of each slot, by key."""

    def __init__(self) -> None:
        self._acked: dict[str, int] = {}
        self.total = 0  # all acknowledgements, including superseded ones

    def acknowledge(self, slot: str, number: int) -> None:
        """Record that the write of `number` to the key `slot` was acknowledged."""
        assert number > self._acked.get(slot, 0), "each slot has one writer and increasing numbers"
        self._acked[slot] = number
        self.total += 1

    def snapshot(self) -> AcknowledgedWrites:
        """Return an independent copy."""
        copy = AcknowledgedWrites()
        copy._acked = dict(self._acked)
        copy.total = self.total
        return copy

    def compare(self, items: Iterable[tuple[str, str]]) -> DurabilityResult:
        """Count the lost writes, given the (key, value) pairs of a linearizable scan. A non-number counts as lost."""
        return check_acked_writes(self._acked, {key: int(value) for key, value in items if value.isdecimal()})
