"""Searches the event log of a recording incrementally, because replaying an hour of events takes several seconds.

Invariants:
- Log lines are not stored. The search derives them from the events as playback does, so both see the same lines.
- Memory is bounded: every match is counted, but its timestamp is stored only if it is far enough from the last stored
  one. The minimum distance is the recording's duration divided by `POSITIONS_MAX`.
"""

import time
from collections.abc import Callable

from cluster.lab.session.recording import Recording
from cluster.telemetry.fold import fold
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.replay.outline import SearchMatches
from cluster.telemetry.view import EMPTY

POSITIONS_MAX = 2_000  # the limit on stored timestamps; more than the columns of the UI's timeline
_EVENTS_PER_DEADLINE_CHECK = 200  # events to apply between two checks of the deadline


class Search:
    """A search in progress for the log lines for which `matches` returns true.

    `hits` holds the matches so far. Call `advance` repeatedly, with a short time limit, until `hits.is_complete`.
    """

    def __init__(self, recording: Recording, matches: Callable[[LogLine], bool]) -> None:
        self.hits = SearchMatches()
        self._recording = recording
        self._matches = matches
        self._view = EMPTY
        self._next_event = 0
        self._min_distance_us = (recording.ended_us - recording.began_us) // POSITIONS_MAX

    def advance(self, time_limit_s: float) -> SearchMatches:
        """Search for up to `time_limit_s` seconds, and return all matches so far."""
        until_s = time.monotonic() + time_limit_s
        at_us = list(self.hits.at_us)
        lines = self.hits.count
        while self._next_event < self._recording.event_count and time.monotonic() < until_s:
            last = min(self._next_event + _EVENTS_PER_DEADLINE_CHECK, self._recording.event_count)
            for event in self._recording.events(self._next_event, last):
                total = self._view.log_total
                self._view = fold(self._view, event)
                if self._view.log_total == total or not self._matches(self._view.log[-1]):
                    continue
                lines += 1
                position_us = max(0, self._view.latest_event_us - self._recording.began_us)
                if not at_us or position_us - at_us[-1] > self._min_distance_us:
                    at_us.append(position_us)
            self._next_event = last
        self.hits = SearchMatches(tuple(at_us), lines, is_complete=self._next_event == self._recording.event_count)
        return self.hits
