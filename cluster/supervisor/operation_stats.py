"""Counts a lab's client operations, and measures their latency and the periods in which none succeeded."""

from __future__ import annotations

from collections.abc import Callable

from cluster.check.availability import GapMeter
from cluster.core.types import Micros
from cluster.telemetry.events import OpsCounted
from cluster.telemetry.history_line import NOT_SWAPPED, HistoryLine


class OperationStats:
    """The source of a lab's `OpsCounted` events.

    Attributes:
        counts: The number of history lines of each `HistoryLine.kind`.
        latencies_us: The latencies since the last `take_counts`.
        gaps: Measures the periods in which clients sent requests and none succeeded. Feed it lines in lab time.
        target_rate: The workload's target in operations per second, for display.
        write_listeners: Each is called with the time of every acknowledged write.
    """

    def __init__(self) -> None:
        self.counts = {"invoke": 0, "ok": 0, "fail": 0, "info": 0}
        self.latencies_us: list[Micros] = []
        self.gaps = GapMeter()
        self.target_rate = 0
        self.write_listeners: list[Callable[[Micros], None]] = []
        self._earlier_unavailable_us = 0  # before the last `restart_gaps`
        self._earlier_longest_gap_us = 0

    def count(self, line: HistoryLine) -> None:
        # A compare-and-set that found another value is a `fail` in the history, but is counted as `ok` here.
        kind = "ok" if line.error == NOT_SWAPPED else line.kind
        self.counts[kind] = self.counts.get(kind, 0) + 1

    def notify_write_acked(self, at_us: Micros) -> None:
        for listener in self.write_listeners:
            listener(at_us)

    def restart_gaps(self) -> None:
        """Measure a new cluster after a reset. The reported totals still include the old cluster."""
        self._earlier_unavailable_us = self._unavailable_us()
        self._earlier_longest_gap_us = self._longest_gap_us()
        self.gaps = GapMeter()

    def take_counts(self, now: Micros) -> OpsCounted:
        """Return the operation totals, and the latency percentiles since the previous call."""
        latencies_us = sorted(self.latencies_us)
        self.latencies_us = []
        return OpsCounted(
            at_us=now,
            invoked=self.counts["invoke"],
            ok=self.counts["ok"],
            failed=self.counts["fail"],
            unknown=self.counts["info"],
            p50_us=quantile(latencies_us, 0.5),
            p99_us=quantile(latencies_us, 0.99),
            rate=self.target_rate,
            unavailable_us=self._unavailable_us(),
            longest_gap_us=self._longest_gap_us(),
        )

    def _unavailable_us(self) -> Micros:
        return self._earlier_unavailable_us + self.gaps.snapshot().total_outage_us

    def _longest_gap_us(self) -> Micros:
        return max(self._earlier_longest_gap_us, self.gaps.snapshot().longest_gap_us)


def quantile(sorted_us: list[Micros], fraction: float) -> Micros:
    """Return the value at `fraction` (0 to 1) of a sorted list, or 0 if the list is empty."""
    return sorted_us[min(len(sorted_us) - 1, int(fraction * len(sorted_us)))] if sorted_us else 0
