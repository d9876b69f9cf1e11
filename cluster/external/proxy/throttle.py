"""The bandwidth limit of one directed link, which all connections on the link share. Does no I/O."""

from __future__ import annotations

from typing import NamedTuple

from cluster.core.types import MS, SECOND, Micros

# Connections take turns in slices of this length, so that a bulk transfer cannot starve a heartbeat.
SLICE_US: Micros = 20 * MS


class Reservation(NamedTuple):
    """Permission to release `size_bytes` at `due_us`."""

    due_us: Micros
    size_bytes: int


class Throttle:
    """Schedules transmissions one after another at `bytes_per_s`."""

    def __init__(self, bytes_per_s: int) -> None:
        self.bytes_per_s = bytes_per_s
        self._busy_until_us: Micros = 0

    def reserve(self, size_bytes: int, ready_us: Micros, now_us: Micros) -> Reservation:
        """Reserve the link for as many of `size_bytes` as it can transmit in one slice.

        `ready_us` is the time at which the data became ready to send. The caller reserves again for any remainder.
        """
        size_bytes = min(size_bytes, max(1, self.bytes_per_s * SLICE_US // SECOND))
        # Starting up to one slice in the past keeps late timers from lowering the rate.
        start_us = max(self._busy_until_us, ready_us, now_us - SLICE_US)
        self._busy_until_us = start_us + size_bytes * SECOND // self.bytes_per_s
        return Reservation(self._busy_until_us, size_bytes)
