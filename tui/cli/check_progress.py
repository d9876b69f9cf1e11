"""How far `faultline check` has got with a long history: on standard error, so that it is never in the way of the answer.

On a terminal it is one line that is written over, and gone before the answer comes; elsewhere a line now and then. A short history is told
of by its answer alone.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from typing import TextIO

from cluster.check.formats.entry import HistoryEntry

QUIET_S = 2.0
_TERMINAL_EVERY_S = 0.2
_LINES_EVERY_S = 10.0
# The clock is asked once for so many records.
_RECORDS = 10_000


class Progress:
    """Of one history. `end` before anything else is written."""

    def __init__(self, where: str, file: TextIO | None = None, clock: Callable[[], float] = time.monotonic) -> None:
        self._where = where
        self._file = file or sys.stderr
        self._clock = clock
        self._renewed = self._file.isatty()
        self._next_s = clock() + (QUIET_S if self._renewed else _LINES_EVERY_S)
        self._open = False

    def reading(self, entries: Iterator[HistoryEntry]) -> Iterator[HistoryEntry]:
        """The same entries, counted."""
        count = 0
        for count, entry in enumerate(entries, 1):
            if count % _RECORDS == 0:
                self._tell(f"{count:,} records read")
            yield entry
        if count > _RECORDS:
            self._tell(f"{count:,} records read, sorting")

    def judging(self, operations: int) -> Callable[[int, int], None]:
        """To be told how many operations were heard, and how many steps an order has been searched for."""

        def tell(heard: int, steps: int) -> None:
            searched = f"searching for a linearization, {steps:,} steps so far"
            self._tell(searched if steps else f"{heard:,} of {operations:,} operations checked")

        return tell

    def end(self) -> None:
        """Leave nothing behind on a terminal."""
        if self._open:
            self._open = False
            self._write("\r\x1b[K")

    def _tell(self, what: str) -> None:
        now_s = self._clock()
        if now_s < self._next_s:
            return
        self._next_s = now_s + (_TERMINAL_EVERY_S if self._renewed else _LINES_EVERY_S)
        self._open = self._renewed
        self._write(f"\r{what}\x1b[K" if self._renewed else f"{self._where}: {what}\n")

    def _write(self, text: str) -> None:
        try:
            self._file.write(text)
            self._file.flush()
        except OSError:
            pass  # whoever looked has gone; the answer matters
