"""The time of a lab: it stands while the lab stands still, and runs at the lab's pace. All its processes read it from one page.

Nodes and clients measure every span by it (heartbeats, elections, leases, suspicion, time-outs, delays), so that standing still
costs none of them anything. When something happened is told by the machine's clock (`monotonic`), which never stands.

Law 1: it never falls, though a process may be stopped between any two steps of reading it: a reader looks at the machine's clock
       first, and at the page then.
Law 2: the supervisor alone writes: that time stands before it stops anybody, and that it runs before it lets them go on.
Law 3: without a page it is the machine's clock.
"""

from __future__ import annotations

import asyncio
import mmap
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros

# Speeds are whole parts of a million: 1 000 000 is the machine's own, 0 stands.
PARTS: Final = 1_000_000
# The page, in words of eight bytes: how many entries were written after the first, and the newest of them, of three words each: since
# when by the machine's clock, the lab's time then, and its speed from then on. They take turns, so that nobody reads one that changes.
_ENTRIES: Final = 64
_ENTRY_WORDS: Final = 3
_BYTES: Final = 8 * (1 + _ENTRIES * _ENTRY_WORDS)
_NO_ENTRY: Final = -1
# What waits for a lab that stands looks again after so long.
_LOOK_AGAIN_S: Final = 0.1

T = TypeVar("T")


class LabClock:
    """One process's view of the page at `path`. Raises `OSError`."""

    def __init__(self, path: str = "") -> None:
        self._words = memoryview(_map_page(path, mmap.ACCESS_READ) if path else _first_page()).cast("q")
        # An entry at the machine's own speed: its number, since when it is true, and how far the lab's time is ahead. A node asks in
        # every turn, and nearly always that is all there is to look up.
        self._at_full_speed = _NO_ENTRY, 0, 0

    def now(self, true_us: Micros) -> Micros:
        """The lab's time when the machine's clock shows `true_us`, which was read just before."""
        number, since_us, ahead_us = self._at_full_speed
        if self._words[0] == number and true_us > since_us:
            return true_us + ahead_us
        number = self._words[0]
        place = _place_of(number)
        if self._words[place + 2] == PARTS:
            self._at_full_speed = number, self._words[place], self._words[place + 1] - self._words[place]
        return self._lab_time_at(place, true_us)

    def then(self, true_us: Micros) -> Micros:
        """The same for a time that is past: as far back as the page tells."""
        number = self._words[0]
        oldest = max(0, number - _ENTRIES + 2)  # the one before it may be written anew at this moment
        while number > oldest and self._words[_place_of(number)] > true_us:
            number -= 1
        return self._lab_time_at(_place_of(number), true_us)

    def lasts_us(self, span_us: Micros) -> Micros:
        """How long `span_us` of the lab's time last for the machine. While it stands, as if it ran: whoever waited must look again."""
        if self._words[0] == self._at_full_speed[0]:
            return span_us
        speed = self._words[_place_of(self._words[0]) + 2]
        return span_us if speed in (0, PARTS) else -(-span_us * PARTS // speed)

    def _lab_time_at(self, place: int, true_us: Micros) -> Micros:
        passed_us = max(
            0, true_us - self._words[place]
        )  # law 1: stopped before it read the page, it brings an old time
        return self._words[place + 1] + passed_us * self._words[place + 2] // PARTS

    async def sleep(self, span_us: Micros) -> None:
        """For so long by the lab's time."""
        with suppress(TimeoutError):
            await self.wait_for(asyncio.get_running_loop().create_future(), span_us)

    async def wait_for(self, future: asyncio.Future[T], within_us: Micros) -> T:
        """`asyncio.wait_for` by the lab's time."""
        ends_us = self.now(now_us()) + within_us
        while not future.done():
            left_us = ends_us - self.now(now_us())
            if left_us <= 0:
                future.cancel()
                raise TimeoutError
            await asyncio.wait((future,), timeout=self._wait_s(left_us))
        return future.result()

    def _wait_s(self, left_us: Micros) -> float:
        """Never long: pace may change, or time stand, meanwhile."""
        return min(self.lasts_us(left_us) / SECOND, _LOOK_AGAIN_S)


class LabClockSetter(LabClock):
    """The supervisor's, of a page that `make` has written."""

    def __init__(self, path: str = "") -> None:
        super().__init__()
        if path:
            self._words = memoryview(_map_page(path, mmap.ACCESS_WRITE)).cast("q")

    def run(self, speed: int, true_us: Micros) -> None:
        """From now on at `speed`, in parts of a million; 0: it stands."""
        number = self._words[0] + 1
        lab_us = self.now(true_us)
        place = _place_of(number)
        self._words[place], self._words[place + 1], self._words[place + 2] = true_us, lab_us, speed
        self._words[0] = number


def make(path: str) -> None:
    """The page of a lab that is to begin. Raises `OSError`: on a full disk, say, where writing through the mapping would kill us later."""
    Path(path).write_bytes(_first_page())


def _first_page() -> bytearray:
    """The lab's time is the machine's."""
    page = bytearray(_BYTES)
    words = memoryview(page).cast("q")
    words[3] = PARTS
    return page


def _place_of(number: int) -> int:
    """Where this entry stands on the page."""
    return 1 + number % _ENTRIES * _ENTRY_WORDS


def _map_page(path: str, access: int) -> mmap.mmap:
    with open(path, "r+b" if access == mmap.ACCESS_WRITE else "rb") as file:
        return mmap.mmap(file.fileno(), _BYTES, access=access)
