"""Where in a recording lines of its log are that somebody looks for, found little by little from its beginning.

Law 1: what is found is what one would come to by going from line to line: the same fold, of every event.
Law 2: no more at once than one may wait for: an hour of a lab is folded in several seconds.
Law 3: bounded: of lines that lie side by side one place is kept, and all are counted.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from cluster.session.recording import Recording
from cluster.telemetry.chapters import Hits
from cluster.telemetry.fold import fold
from cluster.telemetry.view import EMPTY, LogLine

PLACES = 2_000  # more than any line of time has cells
_EVENTS_AT_ONCE = 200  # between two looks at the clock


class Search:
    """`go_on(for_s)` until `hits.whole`."""

    def __init__(self, recording: Recording, wanted: Callable[[LogLine], bool]) -> None:
        self.hits = Hits()
        self._recording = recording
        self._matches = wanted
        self._view = EMPTY
        self._next = 0
        self._least_distance_us = (recording.ended_us - recording.began_us) // PLACES

    def go_on(self, for_s: float) -> Hits:
        """For so long, or to the end."""
        until_s = time.monotonic() + for_s
        at_us = list(self.hits.at_us)
        lines = self.hits.lines
        while self._next < self._recording.count and time.monotonic() < until_s:
            last = min(self._next + _EVENTS_AT_ONCE, self._recording.count)
            for event in self._recording.events(self._next, last):
                total = self._view.log_total
                self._view = fold(self._view, event)
                if self._view.log_total == total or not self._matches(self._view.log[-1]):
                    continue
                lines += 1
                place_us = max(0, self._view.heard_us - self._recording.began_us)
                if not at_us or place_us - at_us[-1] > self._least_distance_us:
                    at_us.append(place_us)
            self._next = last
        self.hits = Hits(tuple(at_us), lines, whole=self._next == self._recording.count)
        return self.hits
