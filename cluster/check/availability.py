"""Measures unavailability from a client history.

A *gap* is a period in which clients send requests but no operation succeeds:
- A gap starts at an `ok` if other operations are still pending, and otherwise at the next invocation.
- A gap ends at the next `ok`, never at a `fail` or `info`.
- A gap also ends where the workload stops, because a stopped workload is not an outage. The workload counts as stopped
  from the start of any period of `IDLE_US` without a pending operation.
- In a cluster with zones, a gap does not start before distance allows one of the pending operations to succeed.

Gaps never overlap. A healthy run has one short gap per operation, so only gaps of at least `OUTAGE_MIN_US` count.

These are the figures of the reports' `unavailable_*` fields, which include the gaps between slow responses. What a
person reads comes from `outages`, which tells those gaps from real outages.
"""

from collections.abc import Callable

import msgspec

from cluster.core.types import MS, Micros
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine

# The shortest gap that counts as an outage. It is ten times as long as a healthy operation, but shorter than the
# fastest election. It equals two heartbeat intervals in the "demo" timing profile.
OUTAGE_MIN_US: Micros = 100 * MS
# A workload that is idle for this long counts as stopped. A client whose request is rejected retries much sooner.
IDLE_US: Micros = 2_000 * MS
OUTAGES_MAX = 1_000


class Outage(msgspec.Struct, frozen=True):
    """A period in which no client operation succeeded."""

    begin_us: Micros
    end_us: Micros


class Availability(msgspec.Struct, frozen=True):
    """Availability metrics of a history.

    Attributes:
        longest_gap_us: The longest gap, even if it is too short to be an outage.
        outages: The first `OUTAGES_MAX` outages.
    """

    longest_gap_us: Micros
    total_outage_us: Micros
    outages: tuple[Outage, ...]

    @property
    def unavailable_ms(self) -> int:
        """The total duration of all outages, in whole milliseconds."""
        return self.total_outage_us // MS


class GapMeter:
    """Measures gaps incrementally. Feed it the records of all clients in time order.

    `on_gap` receives each gap of at least `outage_min_us` when it ends. `predict_distance_us` returns the time that
    distance adds to an invocation.
    """

    def __init__(
        self,
        outage_min_us: Micros = OUTAGE_MIN_US,
        on_gap: Callable[[Outage], None] = lambda gap: None,
        predict_distance_us: Callable[[HistoryLine], Micros] = lambda line: 0,
    ) -> None:
        self._predict_distance_us = predict_distance_us
        self._due_us: dict[int, Micros] = {}  # by process, for each pending operation to which distance adds time
        self._on_gap = on_gap
        self._floor_us = outage_min_us
        self._waiting_processes: set[int] = set()  # processes with a pending operation
        self._gap_begin_us: Micros | None = None
        self._last_us: Micros = 0
        self._longest_us = self._outage_us = 0
        self._outages: list[Outage] = []

    @property
    def gap_begin_us(self) -> Micros | None:
        """The start of the unfinished gap, or None."""
        return self._gap_begin_us

    def feed(self, line: HistoryLine) -> None:
        """Process the next record, ending the current gap at an `ok` or after an idle period."""
        before_us = self._last_us
        self._last_us = line.at_us
        if line.kind == "invoke":
            if self._gap_begin_us is not None and not self._waiting_processes and line.at_us - before_us >= IDLE_US:
                self._add_gap(Outage(self._gap_begin_us, before_us))
                self._gap_begin_us = None
            self._waiting_processes.add(line.process)
            due_us = line.at_us + self._predict_distance_us(line)
            if due_us > line.at_us:
                self._due_us[line.process] = due_us
            if self._gap_begin_us is None or due_us < self._gap_begin_us:
                self._gap_begin_us = due_us
            return
        self._waiting_processes.discard(line.process)
        is_distant = self._due_us.pop(line.process, None) is not None
        # Distance bunches the responses, so one compare-and-set that found another value could leave a gap.
        if line.kind == "ok" or (is_distant and line.error == NOT_SWAPPED):
            if self._gap_begin_us is not None:
                self._add_gap(Outage(self._gap_begin_us, line.at_us))
            self._gap_begin_us = line.at_us if self._waiting_processes else None
            if self._due_us and len(self._due_us) == len(self._waiting_processes):
                self._gap_begin_us = max(line.at_us, min(self._due_us.values()))

    def snapshot(self) -> Availability:
        """Return the metrics so far, counting an unfinished gap up to the last record."""
        longest_us = self._longest_us
        outage_us = self._outage_us
        outages = tuple(self._outages)
        if self._gap_begin_us is not None:
            gap_us = self._last_us - self._gap_begin_us
            longest_us = max(longest_us, gap_us)
            if gap_us >= self._floor_us:
                outage_us += gap_us
                outages = (*outages, Outage(self._gap_begin_us, self._last_us))[:OUTAGES_MAX]
        return Availability(longest_us, outage_us, outages)

    def _add_gap(self, gap: Outage) -> None:
        gap_us = gap.end_us - gap.begin_us
        self._longest_us = max(self._longest_us, gap_us)
        if gap_us >= self._floor_us:
            self._outage_us += gap_us
            self._on_gap(gap)
            if len(self._outages) < OUTAGES_MAX:
                self._outages.append(gap)
