"""Alert rules for the lab drill, based on node and client telemetry and never on the injected fault.

The baseline is the latency and throughput that were measured before the fault.

Invariant: a condition must persist before its alert fires, so that an ordinary election pages nobody.
"""

from collections import Counter, deque
from collections.abc import Iterator
from statistics import median
from typing import Final

import msgspec

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.event_types.service_report import ZoneService
from cluster.telemetry.events import NodeState, OpsCounted
from cluster.telemetry.view import ClusterView
from cluster.text.phrases import join_words
from scenarios.drill.trainee.observations import AlertState, AlertTracker

# Alert kind -> display name.
ALERT_NAMES: Final = {
    "errors": "HighErrorRate",
    "latency": "HighLatency",
    "throughput": "LowThroughput",
    "region": "RegionDegraded",
    "suspected": "MemberSuspected",
    "lag": "ReplicationLag",
}
# How long a condition must hold before its alert fires.
FIRES_AFTER_US: Final[dict[str, Micros]] = {
    "errors": 0,  # already measured over `SUCCESS_RATE_WINDOW_US`
    "latency": 3 * SECOND,
    "throughput": 3 * SECOND,
    "region": 2 * SECOND,
    "suspected": 2 * SECOND,
    "lag": 2 * SECOND,
}
SUCCESS_RATE_WINDOW_US: Final[Micros] = 3 * SECOND
SUCCESS_RATE_MIN = 0.5  # the lowest acceptable success rate within the window
HIGH_LATENCY_US: Final[Micros] = 150 * MS
LATENCY_FACTOR_MAX = 3  # the highest acceptable p99 latency, as a multiple of the baseline
# The lowest acceptable share of baseline throughput. Blocked clients send less, so the error rate can stay low.
THROUGHPUT_SHARE_MIN = 0.6
REPLICATION_LAG_MAX = 80  # in log entries; this many are a few seconds of writes
# A region's writes are slow if they take this much longer than distance explains. A busy host adds far less.
REGION_DELAY_MAX_US: Final[Micros] = 250 * MS
# An election takes up to two seconds at the timeouts of three regions.
REGION_UNSERVED_MAX_US: Final[Micros] = 2 * SECOND
# Node states older than this are ignored.
_NODE_STATE_MAX_AGE_US: Final[Micros] = 1_500 * MS


class LabAlert(msgspec.Struct, frozen=True):
    """An alert. `kind` is a key of `ALERT_NAMES`, and `value` is the measurement that triggered the alert."""

    kind: str
    value: float
    message: str

    @property
    def name(self) -> str:
        return ALERT_NAMES[self.kind]

    @property
    def severity(self) -> float:
        """The value, with its sign chosen so that higher is worse."""
        return -self.value if self.kind == "throughput" else self.value


class LabAlertMonitor:
    """Evaluates the alert rules. Call `evaluate` after each update of the cluster view."""

    def __init__(self) -> None:
        self._firing_since_us: dict[str, Micros] = {}
        self._op_samples: deque[OpsCounted] = deque()
        self._baseline_p99_us: list[Micros] = []
        self._baseline_succeeded: list[int] = []  # successful requests per `SUCCESS_RATE_WINDOW_US`
        self._tracker = AlertTracker()

    @property
    def states(self) -> tuple[AlertState, ...]:
        """The present state of each alert that has fired."""
        return tuple(self._tracker.states.values())

    @property
    def has_condition(self) -> bool:
        """Whether the condition of any alert holds, even if it has not held long enough to fire."""
        return bool(self._firing_since_us)

    def update_baseline(self, view: ClusterView) -> None:
        """Add the current latency and throughput to the baseline. Call this after `evaluate`."""
        if view.ops is not None and view.ops.p99_us:
            self._baseline_p99_us.append(view.ops.p99_us)
            sent, succeeded = self._count_requests_in_window(view.ops)
            self._baseline_succeeded += [succeeded] if sent else []

    def evaluate(self, view: ClusterView) -> list[LabAlert]:
        """Return the alerts whose condition has held long enough to fire."""
        found = {alert.kind: alert for alert in self._current_alerts(view)}
        self._firing_since_us = {kind: self._firing_since_us.get(kind, view.now_us) for kind in found}
        firing = [
            alert for kind, alert in found.items() if view.now_us - self._firing_since_us[kind] >= FIRES_AFTER_US[kind]
        ]
        self._tracker.update({alert.name: (alert.severity, alert.message) for alert in firing})
        return firing

    def _current_alerts(self, view: ClusterView) -> Iterator[LabAlert]:
        """Yield an alert for each condition that holds at this instant."""
        if view.ops is not None and view.ops.rate:
            yield from self._client_alerts(view.ops)
            if degraded := describe_degraded_regions(view):
                yield LabAlert("region", len(degraded), "; ".join(degraded))
        if suspected := count_suspicions(view):
            most = max(suspected.values())
            nodes = [node for node, count in suspected.items() if count == most]
            yield LabAlert("suspected", most, f"{join_words(nodes)} suspected by {most} nodes")
        if behind := {node: count for node, count in entries_behind(view).items() if count > REPLICATION_LAG_MAX}:
            node, count = max(behind.items(), key=lambda item: item[1])
            yield LabAlert("lag", count, f"{node} is {count} log entries behind the leader")

    def _client_alerts(self, ops: OpsCounted) -> Iterator[LabAlert]:
        sent, succeeded = self._count_requests_in_window(ops)
        if sent and succeeded < sent * SUCCESS_RATE_MIN:
            yield LabAlert(
                "errors",
                sent - succeeded,
                f"{succeeded} of {sent} requests succeeded in the last {SUCCESS_RATE_WINDOW_US // SECOND} s",
            )
            return
        if ops.p99_us > max(
            HIGH_LATENCY_US, LATENCY_FACTOR_MAX * (baseline_us := median(self._baseline_p99_us or [0]))
        ):
            baseline = f" (baseline {baseline_us / MS:.0f} ms)" if baseline_us else ""
            yield LabAlert("latency", ops.p99_us / MS, f"p99 latency {ops.p99_us / MS:.0f} ms{baseline}")
        if sent and succeeded < THROUGHPUT_SHARE_MIN * (baseline_succeeded := median(self._baseline_succeeded or [0])):
            yield LabAlert(
                "throughput",
                succeeded,
                f"{succeeded} successful requests in {SUCCESS_RATE_WINDOW_US // SECOND} s (baseline "
                f"{baseline_succeeded:.0f})",
            )

    def _count_requests_in_window(self, ops: OpsCounted) -> tuple[int, int]:
        """Count the (sent, succeeded) requests in the last `SUCCESS_RATE_WINDOW_US`.

        Return (0, 0) until a full window has passed.
        """
        samples = self._op_samples
        if not samples or samples[-1] != ops:
            samples.append(ops)
        while len(samples) > 1 and samples[1].at_us <= ops.at_us - SUCCESS_RATE_WINDOW_US:
            samples.popleft()
        first = samples[0]
        return (
            (0, 0)
            if ops.at_us - first.at_us < SUCCESS_RATE_WINDOW_US
            else (ops.invoked - first.invoked, ops.ok - first.ok)
        )


def list_zone_services(view: ClusterView) -> tuple[ZoneService, ...]:
    return view.ops.service.zones if view.ops is not None and view.ops.service is not None else ()


def is_degraded(service: ZoneService, view: ClusterView) -> bool:
    """Return whether a region's clients get no service, or wait much longer than distance explains."""
    voters = view.lab.voters if view.lab is not None else ()
    normal_us = view.zones.predict_write_us(service.zone, service.node, voters)
    return service.unserved_us > REGION_UNSERVED_MAX_US or (service.write_us or 0) > normal_us + REGION_DELAY_MAX_US


def describe_degraded_regions(view: ClusterView) -> list[str]:
    return [describe_service(service) for service in list_zone_services(view) if is_degraded(service, view)]


def describe_service(service: ZoneService) -> str:
    if service.unserved_us > REGION_UNSERVED_MAX_US:
        return f"{service.zone}: no success for {service.unserved_us // SECOND} s"
    if service.write_us is None:
        return f"{service.zone}: no recent write"
    return f"{service.zone}: writes take {service.write_us // MS} ms"


def count_suspicions(view: ClusterView) -> Counter[NodeId]:
    """Return the number of nodes that suspect each voter. Omit a voter that fewer than two nodes suspect."""
    voters = frozenset(view.lab.voters) if view.lab is not None else frozenset()
    suspected = Counter(
        belief.node
        for state in recent_node_states(view)
        for belief in state.peer_statuses
        if not belief.alive and belief.node in voters
    )
    return Counter({node: count for node, count in sorted(suspected.items()) if count > 1})


def entries_behind(view: ClusterView) -> dict[NodeId, int]:
    """Return the number of entries that each voter has not acknowledged, according to the newest leader."""
    leaders = [state for state in recent_node_states(view) if state.role == "leader"]
    leader = max(leaders, key=lambda state: state.term, default=None)
    voters = view.lab.voters if view.lab is not None else ()
    if leader is None:
        return {}
    return {peer.node: leader.last_index - peer.match_index for peer in leader.progress if peer.node in voters}


def recent_node_states(view: ClusterView) -> list[NodeState]:
    """Return the state of each node that has reported recently."""
    states = (node.state for node in view.nodes.values())
    return [state for state in states if state is not None and view.now_us - state.at_us < _NODE_STATE_MAX_AGE_US]
