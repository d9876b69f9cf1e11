"""The clock that all processes of a lab share. The user can freeze it or slow it down.

For example, an election timeout with 100 ms left still has 100 ms left after a one-minute freeze. Event timestamps use
machine time. Nodes and clients use lab time, the time of this clock, for every timeout, lease and delay.

The lab's supervisor process records each change of speed in a memory-mapped file, the *page*. The other processes read
the page to convert machine time to lab time.

Invariants:
- Lab time never decreases.
- Only the supervisor writes the page. It stops the clock before it stops any process, and restarts the clock before it
  resumes them.
"""

import asyncio
import mmap
from contextlib import suppress
from pathlib import Path
from typing import Final

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros

# Speeds are in parts per million: 1,000,000 is real time and 0 is stopped.
REAL_TIME_SPEED: Final = 1_000_000
# Each change of speed is an *entry* of three 8-byte words: the machine time of the change, the lab time at that moment,
# and the new speed. The page holds the number of the newest entry, followed by a ring of entries. Because of the ring,
# no reader sees an entry while it is being written.
_ENTRY_COUNT: Final = 64
_ENTRY_WORDS: Final = 3
_PAGE_BYTES: Final = 8 * (1 + _ENTRY_COUNT * _ENTRY_WORDS)
_NO_ENTRY: Final = -1
# The longest time that `LabClock.wait_for` waits before it reads the clock again.
_POLL_INTERVAL_S: Final = 0.1


class LabClock:
    """Reads lab time from the page at `path`. The constructor raises `OSError` if the page cannot be opened.

    If `path` is empty, lab time equals machine time.
    """

    def __init__(self, path: str = "") -> None:
        self._words = memoryview(_map_page(path, mmap.ACCESS_READ) if path else _first_page()).cast("q")
        # Cache of the last real-time entry: its number, its start, and the offset of lab time from machine time.
        # A node reads the clock on every step, and nearly always hits this cache.
        self._real_time_entry = _NO_ENTRY, 0, 0

    @property
    def speed_changes(self) -> int:
        """How often the clock has stopped, resumed or changed its speed."""
        return self._words[0]

    def now(self, machine_us: Micros) -> Micros:
        """Convert a fresh reading of the machine clock to lab time."""
        # The machine clock is read before the page, so lab time cannot decrease even if this process is paused between
        # the two reads.
        number, since_us, offset_us = self._real_time_entry
        if self._words[0] == number and machine_us > since_us:
            return machine_us + offset_us
        number = self._words[0]
        offset = _entry_offset(number)
        if self._words[offset + 2] == REAL_TIME_SPEED:
            self._real_time_entry = number, self._words[offset], self._words[offset + 1] - self._words[offset]
        return self._lab_time_at(offset, machine_us)

    def past_lab_time(self, machine_us: Micros) -> Micros:
        """Convert a past machine time to lab time. The result is inexact for a time before the page's oldest entry."""
        number = self._words[0]
        oldest = max(0, number - _ENTRY_COUNT + 2)  # the entry before this one may be being overwritten
        while number > oldest and self._words[_entry_offset(number)] > machine_us:
            number -= 1
        return self._lab_time_at(_entry_offset(number), machine_us)

    def to_machine_duration_us(self, duration_us: Micros) -> Micros:
        """Convert a duration in lab time to machine time, at the current speed.

        If the clock is stopped, return the duration unchanged. A caller that waits must therefore read the clock again
        afterwards.
        """
        if self._words[0] == self._real_time_entry[0]:
            return duration_us
        speed = self._words[_entry_offset(self._words[0]) + 2]
        return duration_us if speed in (0, REAL_TIME_SPEED) else -(-duration_us * REAL_TIME_SPEED // speed)

    def _lab_time_at(self, offset: int, machine_us: Micros) -> Micros:
        # A reader that was stopped before it read the page passes a time earlier than the entry's start.
        elapsed_us = max(0, machine_us - self._words[offset])
        return self._words[offset + 1] + elapsed_us * self._words[offset + 2] // REAL_TIME_SPEED

    async def sleep(self, duration_us: Micros) -> None:
        with suppress(TimeoutError):
            await self.wait_for(asyncio.get_running_loop().create_future(), duration_us)

    async def wait_for[T](self, future: asyncio.Future[T], timeout_us: Micros) -> T:
        """Await `future` like `asyncio.wait_for`, with the timeout measured in lab time."""
        deadline_us = self.now(now_us()) + timeout_us
        while not future.done():
            remaining_us = deadline_us - self.now(now_us())
            if remaining_us <= 0:
                future.cancel()
                raise TimeoutError
            await asyncio.wait((future,), timeout=self._next_wait_s(remaining_us))
        return future.result()

    def _next_wait_s(self, remaining_us: Micros) -> float:
        """Return how long to wait before reading the clock again. The wait is short, because the speed may change."""
        return min(self.to_machine_duration_us(remaining_us) / SECOND, _POLL_INTERVAL_S)


class LabClockWriter(LabClock):
    """The supervisor's writable view of a page that `create_clock_page` has written."""

    def __init__(self, path: str = "") -> None:
        super().__init__()
        if path:
            self._words = memoryview(_map_page(path, mmap.ACCESS_WRITE)).cast("q")

    def set_speed(self, speed: int, machine_us: Micros) -> None:
        """Set the speed from `machine_us` on, in parts per million. 0 stops the clock."""
        number = self._words[0] + 1
        lab_us = self.now(machine_us)
        offset = _entry_offset(number)
        self._words[offset] = machine_us
        self._words[offset + 1] = lab_us
        self._words[offset + 2] = speed
        self._words[0] = number


def create_clock_page(path: str) -> None:
    """Create the page of a new lab. Raise `OSError` if it cannot be written."""
    # Write every byte now. A full disk must fail here, because a later write through the mapping would kill the
    # process.
    try:
        Path(path).write_bytes(_first_page())
    except OSError as error:
        error.filename = path  # a failed write names no file
        raise


def _first_page() -> bytearray:
    """Build a page on which lab time equals machine time."""
    page = bytearray(_PAGE_BYTES)
    words = memoryview(page).cast("q")
    words[3] = REAL_TIME_SPEED
    return page


def _entry_offset(number: int) -> int:
    """Return the index of an entry's first word."""
    return 1 + number % _ENTRY_COUNT * _ENTRY_WORDS


def _map_page(path: str, access: int) -> mmap.mmap:
    with open(path, "r+b" if access == mmap.ACCESS_WRITE else "rb") as file:
        return mmap.mmap(file.fileno(), _PAGE_BYTES, access=access)
