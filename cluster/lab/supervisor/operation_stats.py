"""Counts a cluster's client operations, and measures their latency and the periods in which none succeeded."""

from collections.abc import Callable

from cluster.check.availability import GapMeter
from cluster.check.service_reporter import ServiceReporter
from cluster.core.types import Micros
from cluster.telemetry.events import OpsCounted
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine


class OperationStats:
    """Accumulates the statistics for `OpsCounted` events. The caller feeds it the client history.

    Args:
        to_lab_time: Converts a machine time to the clock of the lines that `gaps` and `service` are fed.

    Attributes:
        counts: The number of lines of each kind: "invoke", "ok", "fail" or "info".
        latencies_us: The latencies that the caller has appended since the last `build_event`.
        gaps: Measures the periods in which clients sent requests and none succeeded. The caller feeds it each line,
            with a timestamp that excludes any time for which the user had frozen the whole cluster.
        service: Tells the outages from the slow periods. The caller feeds it the same lines.
        target_rate: The workload's target in operations per second, for display.
        write_listeners: Each is called with the time of every acknowledged write.
    """

    def __init__(self, to_lab_time: Callable[[Micros], Micros] = lambda at_us: at_us) -> None:
        self._to_lab_time = to_lab_time
        self.counts = {"invoke": 0, "ok": 0, "fail": 0, "info": 0}
        self.latencies_us: list[Micros] = []
        self.service = ServiceReporter()
        self.gaps = GapMeter(predict_distance_us=self.service.zones.predict_latency_us)
        self.target_rate = 0
        self.clients_starting = False
        self.write_listeners: list[Callable[[Micros], None]] = []
        self._has_succeeded: dict[str, bool] = {}  # by operation type
        self._earlier_unavailable_us = 0  # before the last `reset_gap_meter`
        self._earlier_longest_gap_us = 0

    def count(self, line: HistoryLine) -> None:
        # A compare-and-set that found another value is a `fail` in the history, but is counted as `ok` here.
        kind = "ok" if line.error == NOT_SWAPPED else line.kind
        self.counts[kind] = self.counts.get(kind, 0) + 1
        if not self._has_succeeded.get(line.f):
            self._has_succeeded[line.f] = line.kind == "ok"

    def notify_write_acked(self, at_us: Micros) -> None:
        for listener in self.write_listeners:
            listener(at_us)

    def reset_gap_meter(self) -> None:
        """Replace `gaps` with a new meter when the cluster is reset. Later events still include the earlier gaps."""
        self._earlier_unavailable_us = self._unavailable_us()
        self._earlier_longest_gap_us = self._longest_gap_us()
        self.gaps = GapMeter(predict_distance_us=self.service.zones.predict_latency_us)

    def build_event(self, now: Micros) -> OpsCounted:
        """Return the totals and the percentiles of `latencies_us`, and clear `latencies_us` for the next interval."""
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
            clients_starting=self.clients_starting,
            unavailable_us=self._unavailable_us(),
            longest_gap_us=self._longest_gap_us(),
            unsuccessful_types=tuple(name for name, has_succeeded in self._has_succeeded.items() if not has_succeeded),
            service=self.service.build_report(self._to_lab_time(now)),
        )

    def _unavailable_us(self) -> Micros:
        return self._earlier_unavailable_us + self.gaps.snapshot().total_outage_us

    def _longest_gap_us(self) -> Micros:
        return max(self._earlier_longest_gap_us, self.gaps.snapshot().longest_gap_us)


def quantile(sorted_us: list[Micros], fraction: float) -> Micros:
    """Return the value at `fraction` (0 to 1) of a sorted list, or 0 if the list is empty."""
    return sorted_us[min(len(sorted_us) - 1, int(fraction * len(sorted_us)))] if sorted_us else 0
