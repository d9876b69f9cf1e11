"""Progress output for `faultline check`, on standard error.

On a terminal, one line is updated in place, and is erased before the report. In a file or pipe, a new line is printed
every 10 seconds. Short checks print no progress.
"""

import sys
import time
from collections.abc import Callable, Iterator
from typing import TextIO

from cluster.check.formats.entry import HistoryEntry
from cluster.lab.session.history_files import CheckObserver

FIRST_REPORT_DELAY_S = 2.0
_TERMINAL_INTERVAL_S = 0.2
_LINE_INTERVAL_S = 10.0
# Number of records between reads of the clock.
_RECORDS_PER_CLOCK_READ = 10_000


class ProgressPrinter(CheckObserver):
    """Reports progress on one history. Call `end` before writing any other output."""

    def __init__(self, source: str, file: TextIO | None = None, clock: Callable[[], float] = time.monotonic) -> None:
        self._source = source
        self._file = file or sys.stderr
        self._clock = clock
        self._is_terminal = self._file.isatty()
        self._next_s = clock() + (FIRST_REPORT_DELAY_S if self._is_terminal else _LINE_INTERVAL_S)
        self._line_shown = False

    def track_reading(self, entries: Iterator[HistoryEntry]) -> Iterator[HistoryEntry]:
        """Yield `entries` unchanged while reporting how many have been read."""
        count = 0
        for count, entry in enumerate(entries, 1):
            if count % _RECORDS_PER_CLOCK_READ == 0:
                self._report(f"{count:,} records read")
            yield entry
        if count > _RECORDS_PER_CLOCK_READ:
            self._report(f"sorting {count:,} records")

    def track_lines(self, lines: Iterator[str]) -> Iterator[str]:
        for count, line in enumerate(lines, 1):
            if count % _RECORDS_PER_CLOCK_READ == 0:
                self._report(f"{count:,} lines checked")
            yield line

    def start_register_check(self, operations: int) -> Callable[[int, int], None]:
        """Return the checker's progress callback, which takes the operations checked and the search steps so far."""

        def report(checked: int, steps: int) -> None:
            searched = f"searching for a linearization, {steps:,} steps so far"
            self._report(searched if steps else f"{checked:,} of {operations:,} operations checked")

        return report

    def start_workload_check(self, operations: int) -> None:
        self._report(f"checking {operations:,} operations")

    def end(self) -> None:
        """Erase the progress line from the terminal."""
        if self._line_shown:
            self._line_shown = False
            self._write("\r\x1b[K")

    def _report(self, message: str) -> None:
        now_s = self._clock()
        if now_s < self._next_s:
            return
        self._next_s = now_s + (_TERMINAL_INTERVAL_S if self._is_terminal else _LINE_INTERVAL_S)
        self._line_shown = self._is_terminal
        self._write(f"\r{message}\x1b[K" if self._is_terminal else f"{self._source}: {message}\n")

    def _write(self, text: str) -> None:
        try:
            self._file.write(text)
            self._file.flush()
        except OSError:
            pass  # a closed stderr must not abort the check
