"""Rate-limited node warnings. Every warning is counted, and at most one per second is logged."""

from collections import Counter
from collections.abc import Callable
from typing import Final

from cluster.core.types import SECOND, Micros

LINE_BYTES_MAX: Final = 300


class WarningLog:
    """Counts warnings by kind, and passes at most one line per second to `write_line`, with the number suppressed."""

    def __init__(self, write_line: Callable[[str], None], clock: Callable[[], Micros]) -> None:
        self.counts: Counter[str] = Counter()
        self._write_line = write_line
        self._clock = clock
        self._last_line_us: Micros | None = None
        self._suppressed_lines = 0

    def add(self, kind: str, text: str) -> None:
        """Increment the counter `kind`, such as "garbage" or "oversized", and log `text` unless rate-limited."""
        self.counts[kind] += 1
        now_us = self._clock()
        if self._last_line_us is not None and now_us - self._last_line_us < SECOND:
            self._suppressed_lines += 1
            return
        more = f" (and {self._suppressed_lines} more)" if self._suppressed_lines else ""
        self._last_line_us = now_us
        self._suppressed_lines = 0
        self._write_line(text[:LINE_BYTES_MAX] + more)
