"""The bandwidth limiter behind the `throttle` fault, for messages and for byte streams. Does no I/O."""

from typing import Final, NamedTuple

from cluster.core.types import MS, SECOND, Micros

# A throttled link has a finite buffer: a message that would wait longer than this is dropped.
THROTTLE_WAIT_MAX_US: Final[Micros] = 5 * SECOND
# Byte streams take turns in slices of this length, so that a bulk transfer cannot starve a heartbeat.
SLICE_US: Final[Micros] = 20 * MS


class Reservation(NamedTuple):
    """Permission to release `size_bytes` at `due_us`."""

    due_us: Micros
    size_bytes: int


class Throttle:
    """Schedules the transmissions on one directed link one after another."""

    def __init__(self) -> None:
        self._busy_until_us: Micros = 0

    def admit(self, size_bytes: int, bytes_per_s: int, now_us: Micros) -> Micros | None:
        """Return a message's queueing and transmission delay, or None if the buffer is full. Rate 0 is unlimited."""
        if not bytes_per_s:
            return 0
        due_us = self._finish_us(size_bytes, bytes_per_s, now_us)
        # An idle link always accepts one message. Otherwise a very slow link would act as a partition.
        if due_us - now_us > THROTTLE_WAIT_MAX_US and self._busy_until_us > now_us:
            return None
        self._busy_until_us = due_us
        return due_us - now_us

    def transmit(self, size_bytes: int, bytes_per_s: int, now_us: Micros) -> Micros:
        """Like `admit`, for a sender that limits its own backlog."""
        self._busy_until_us = self._finish_us(size_bytes, bytes_per_s, now_us)
        return self._busy_until_us - now_us

    def reserve(self, size_bytes: int, bytes_per_s: int, ready_us: Micros, now_us: Micros) -> Reservation:
        """Reserve the link for as many bytes of a stream as it can transmit in one slice. A stream loses no data.

        `ready_us` is the time at which the data became ready to send. The caller reserves again for any remainder.
        """
        size_bytes = min(size_bytes, max(1, bytes_per_s * SLICE_US // SECOND))
        # Starting up to one slice in the past keeps late timers from lowering the rate.
        self._busy_until_us = self._finish_us(size_bytes, bytes_per_s, max(ready_us, now_us - SLICE_US))
        return Reservation(self._busy_until_us, size_bytes)

    def _finish_us(self, size_bytes: int, bytes_per_s: int, ready_us: Micros) -> Micros:
        return max(self._busy_until_us, ready_us) + size_bytes * SECOND // bytes_per_s
