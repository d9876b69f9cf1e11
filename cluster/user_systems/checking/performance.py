"""`Performance`: the latency and message cost of a whole run's operations, and whether the nodes were overloaded."""

from array import array
from collections.abc import Sequence

from cluster.core.types import MS, Micros
from cluster.lab.supervisor.operation_stats import OperationStats, quantile
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.user_systems.application.evidence import SUCCESSES_MIN
from cluster.user_systems.application.faults import FaultHistory

_LATENCIES_MAX = 2_000_000
# If a larger share of the operations times out in a run without faults, the nodes are too slow for the request rate.
_OVERLOAD_RATIO = 0.1


class Performance:
    def __init__(self, stats: OperationStats, faults: FaultHistory, *, has_messages: bool) -> None:
        self._stats = stats
        self._faults = faults
        self._has_messages = has_messages
        self._latencies_us = array("q")
        self._traffic = TrafficCounted(0)
        self._healthy_timeouts = 0

    def record_latencies(self, latencies_us: Sequence[Micros]) -> None:
        room = _LATENCIES_MAX - len(self._latencies_us)
        self._latencies_us.extend(latencies_us[:room])

    def record_traffic(self, traffic: TrafficCounted) -> None:
        if not self._faults.is_recent(traffic.at_us):
            self._healthy_timeouts += traffic.timeouts - self._traffic.timeouts
        self._traffic = traffic

    def describe_overload(self) -> list[str]:
        """Return one note if many operations timed out without a fault, or none."""
        invoked = self._stats.counts["invoke"]
        if self._healthy_timeouts <= max(SUCCESSES_MIN, _OVERLOAD_RATIO * invoked):
            return []
        return [
            f"{self._healthy_timeouts} of {invoked} operations timed out while no fault was active; "
            "timeouts can hide bugs, so try a lower --rate"
        ]

    def compute_metrics(self) -> dict[str, float]:
        metrics = {}
        invoked = self._stats.counts["invoke"]
        if invoked and self._has_messages:
            metrics["server_messages_per_op"] = round(self._traffic.non_client_messages / invoked, 2)
        if latencies := sorted(self._latencies_us):
            for name, fraction in (("p50", 0.5), ("p99", 0.99), ("max", 1.0)):
                metrics[f"latency_{name}_ms"] = quantile(latencies, fraction) / MS
        return metrics
