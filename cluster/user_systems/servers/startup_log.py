"""`StartupLog`: tells a slow start from a hang or a retry loop, by the lines that the server logs."""

import re
from collections import deque

from cluster.core.types import SECOND, Micros

# Lines that differ only in a time of day, a Unix time or a leading uptime are repetitions.
_TIMESTAMP = re.compile(r"\d+:\d\d:\d\d[.,\d]*|\d{10}[.\d]*|^\W*\d+\.\d+")
# A loop often counts its attempts or terms, so only its words tell it from a counter of finished work.
_SETBACK = re.compile(
    # allow(prose): a server's log
    r"error|exception|fail|refus|denied|cannot|can't|could not|unable|unreachable|time[d ]*out"
    r"|retry|attempt|waiting|connecting|\belect|\bvot|candidate",
    re.IGNORECASE,
)
_LINES_MIN = 3  # fewer show no rhythm
_LINES_MAX = 200  # more than one round of a loop logs


class StartupLog:
    """The lines of one process that are neither repetitions nor setbacks. `last_line` may be either."""

    def __init__(self) -> None:
        self.last_line = ""
        self._seen = deque[str](maxlen=_LINES_MAX)
        self._last: tuple[Micros, str] = (0, "")
        self._gap_max_us: Micros = SECOND  # output can be this late in real time

    def feed(self, at_us: Micros, line: str) -> None:
        self.last_line = line.strip() or self.last_line
        text = _TIMESTAMP.sub("", line).strip()
        if text and text not in self._seen and not _SETBACK.search(text):
            if self._seen:
                self._gap_max_us = max(self._gap_max_us, at_us - self._last[0])
            self._seen.append(text)
            self._last = (at_us, line)

    def find_progress(self, now_us: Micros) -> tuple[Micros, str] | None:
        """Return the last line with its time, unless the silence since then is twice as long as any before."""
        is_current = len(self._seen) >= _LINES_MIN and now_us - self._last[0] < 2 * self._gap_max_us
        return self._last if is_current else None
