"""Converts cluster telemetry into what the trainee of a lab drill can observe: log lines, processes and metrics.

Invariant: injected faults are hidden, and so is what a real operator could not know, such as whether a failure
detector's suspicion is correct.
"""

import re
from collections import Counter
from collections.abc import Sequence
from itertools import pairwise
from statistics import median
from typing import Final

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.events import NodeState, OpsCounted
from cluster.telemetry.reducers.log_lines import LogLine
from cluster.telemetry.view import ClusterView
from scenarios.drill.lab.alerts import (
    describe_service,
    entries_behind,
    is_degraded,
    list_zone_services,
    recent_node_states,
)
from scenarios.drill.model.log_lines import Level, ObservedLine
from scenarios.drill.trainee.observations import ERRORS, LATENCY, TRAFFIC, BatchObservation, ObservedProcess, Signal

CLIENTS = "clients"  # the process name under which the clients' log lines and metrics appear
NODE_SERVICE = "kv"  # the service name in the nodes' log lines
REGION_DEGRADED: Final = "region degraded"  # the `kind` of the clients' line about such a region
# The trainee sees a log for each node instead of the lab's event log. This table maps each kind of event log line to
# its wording in the node's log. Lines of other kinds are hidden.
_MESSAGE_BY_KIND: Final = {
    "LEADER": "became leader",
    "ELECT": "election",
    "RESIGN": "stepped down",
    "VOTE": "vote",
    "SUSPECT": "peer suspected",
    "CLEAR": "peer recovered",
    "GAP": "pause detected",
    "STALL": "slow write",
    "DOWN": "exited",
    "UP": "started",
    "READY": "ready",
    "WARN": "warning",
    "TRUNC": "log truncated",
    "SNAP": "snapshot",
}
_LOG_LEVEL_BY_KIND: Final[dict[str, Level]] = {
    "ELECT": "WARN",
    "RESIGN": "WARN",
    "SUSPECT": "WARN",
    "GAP": "WARN",
    "STALL": "WARN",
    REGION_DEGRADED: "WARN",
    "WARN": "WARN",
    "DOWN": "ERROR",
}
# The names of the sampled metrics, which are also the `kind` of their log lines.
DISK_LATENCY: Final = "disk latency ms"
PEER_RTT: Final = "peer RTT ms"
REPLICATION_LAG: Final = "replication lag"
CLIENT_LATENCY: Final = "p99 latency ms"
_P99_METRIC = f"{CLIENTS} {CLIENT_LATENCY}"
# allow(prose): drill scripts pin this phrase, and a test notices if it changes
_STALL_WORDS = re.compile("disk (write )?stalled")
_NS_PER_US = 1_000
_STATUS_INTERVAL_S = 5


class LabObserver:
    """Collects the observations of one batch. Call `begin` when a batch starts and `update` for each new view."""

    def __init__(self, *, counts_requests: bool = True) -> None:
        self._counts_requests = counts_requests
        self._began_us: Micros = 0
        self._log_total = self._sent_before = self._succeeded_before = 0
        self._sampled_us: Micros = 0
        self._lines: list[ObservedLine] = []
        self._line_counts = Counter[str]()  # by process
        self._op_samples: list[OpsCounted] = []  # the clients' totals, once per second
        self._counts = Counter[str]()
        self._longest_gap_us: dict[NodeId, Micros] = {}
        self._samples: dict[str, list[int]] = {}  # one sample per second
        self._paused: set[NodeId] = set()
        self._view = ClusterView()

    def begin(self, view: ClusterView) -> None:
        """Start a new batch and discard the previous one's observations."""
        self._began_us = self._sampled_us = view.now_us
        self._log_total = view.log_total
        self._sent_before, self._succeeded_before = (view.ops.invoked, view.ops.ok) if view.ops is not None else (0, 0)
        self._lines = []
        self._line_counts = Counter()
        self._op_samples = [view.ops] if view.ops is not None else []
        self._counts = Counter()
        self._longest_gap_us = {}
        self._samples = {}
        self._paused = {name for name, node in view.nodes.items() if node.process == "paused"}
        self._view = view

    def update(self, view: ClusterView) -> None:
        """Record the new log lines in `view`, and sample the metrics once per second.

        Also track the longest time for which each node has not reported its state. A long gap reveals a hung process.
        """
        self._view = view
        new_lines = (
            view.log[len(view.log) - (view.log_total - self._log_total) :] if view.log_total > self._log_total else ()
        )
        for line in new_lines:
            self._add_log_line(line)
        self._log_total = view.log_total
        for name, node in view.nodes.items():
            if node.state is not None:
                self._longest_gap_us[name] = max(self._longest_gap_us.get(name, 0), view.now_us - node.state.at_us)
        if view.now_us - self._sampled_us >= SECOND:
            self._sampled_us = view.now_us
            self._sample_metrics(view)

    def add_external_line(self, process: str, text: str, at_us: Micros) -> None:
        """Add a line that does not come from the cluster, such as a repair's result, to the log of `process`."""
        self._append_line(process, text, at_us)

    def _append_line(self, process: str, text: str, at_us: Micros, kind: str = "", value: float | None = None) -> None:
        """Add a line to a process's log and number it. A line with a `value` is a periodic sample of a metric."""
        self._line_counts[process] += 1
        self._lines.append(
            ObservedLine(
                at_us * _NS_PER_US,
                f"trace/{process}",
                text,
                is_periodic=value is not None,
                number=self._line_counts[process],
                level=_LOG_LEVEL_BY_KIND.get(kind, "INFO") if value is None else "DEBUG",
                kind=kind,
                value=value,
                service=NODE_SERVICE if process in self._view.nodes else "",
            )
        )

    def _add_log_line(self, line: LogLine) -> None:
        """Convert a line of the lab's event log to a line of its node's log, unless it must be hidden."""
        resumed = line.kind == "UP" and line.node in self._paused
        if line.kind == "PAUSE":
            self._paused.add(line.node)
        elif line.kind in ("START", "UP", "DOWN"):
            self._paused.discard(line.node)
        verb = _MESSAGE_BY_KIND.get(line.kind)
        if verb is None or not line.node or resumed:
            return
        # The text of a start or exit names the fault that caused it, which would reveal the root cause.
        text = f"pid {line.pid}" if line.kind in ("UP", "DOWN") else line.node_text or line.text
        symptom = _STALL_WORDS.sub("fsync pending", text)  # a stalled disk is the diagnosis
        self._append_line(line.node, f"{verb}: {symptom}", line.at_us, line.kind)
        self._counts[f"{line.node} {verb}"] += 1

    def _sample_metrics(self, view: ClusterView) -> None:
        """Sample the metrics, and log each node's Raft status every few samples."""
        metrics = {f"{node} {REPLICATION_LAG}": count for node, count in entries_behind(view).items()}
        for state in recent_node_states(view):
            disk_us = max(state.disk_busy_us, state.fsync_us)
            rtt_us = sorted(us for _, us in state.rtt)[len(state.rtt) // 2] if state.rtt else 0
            metrics |= {f"{state.node} {DISK_LATENCY}": disk_us // MS, f"{state.node} {PEER_RTT}": rtt_us // MS}
        if view.ops is not None:
            metrics[_P99_METRIC] = view.ops.p99_us // MS
            self._op_samples.append(view.ops)
        for name, value in metrics.items():
            process, _, metric = name.partition(" ")
            self._append_line(process, f"{metric}={value}", view.now_us, metric, value)
            self._samples.setdefault(name, []).append(value)
        if len(self._samples.get(_P99_METRIC, ())) % _STATUS_INTERVAL_S == 1:
            for state in recent_node_states(view):
                self._append_line(state.node, _format_status(state), state.at_us, "status")
            for service in list_zone_services(view):
                kind = REGION_DEGRADED if is_degraded(service, view) else "region"
                self._append_line(CLIENTS, f"clients in {describe_service(service)}", view.now_us, kind)

    def snapshot(self) -> BatchObservation:
        """Summarize the batch so far."""
        view = self._view
        counts = self._counts | {name: round(median(values)) for name, values in self._samples.items()}
        if view.ops is not None and self._counts_requests:
            counts[f"{CLIENTS} requests sent"] = view.ops.invoked - self._sent_before
            counts[f"{CLIENTS} requests ok"] = view.ops.ok - self._succeeded_before
        roles = {state.node: state.role for state in recent_node_states(view)}
        gaps_s = {name: gap_us / SECOND for name, gap_us in self._longest_gap_us.items()}
        processes = []
        for name, node in view.nodes.items():
            silent_s = 0.0 if node.state is None else (view.now_us - node.state.at_us) / SECOND
            is_up = node.process != "down"
            processes.append(
                ObservedProcess(name, is_up, node.pid, 1, gaps_s.get(name, 0.0), roles.get(name, ""), silent_s)
            )
        files = tuple(sorted({f"trace/{name}" for name in view.nodes} | {line.file for line in self._lines}))
        lines = tuple(sorted(self._lines, key=lambda line: line.at_ns))
        began_ns = self._began_us * _NS_PER_US
        signals = _client_signals(self._op_samples)
        return BatchObservation(
            began_ns, 0, lines, tuple(processes), dict(sorted(counts.items())), files, began_ns, signals=signals
        )


def _client_signals(samples: Sequence[OpsCounted]) -> tuple[Signal, ...]:
    """Compute traffic, errors and latency from periodic samples of the clients' request counters.

    The latency of the whole batch is the median of the samples' p99 latencies.
    """
    steps = [(before, after) for before, after in pairwise(samples) if after.at_us > before.at_us]
    if not steps:
        return ()
    whole = samples[0], samples[-1]
    # A p99 latency of 0 means that no request succeeded in the interval that it covers.
    latencies_ms = tuple(after.p99_us / MS or None for _, after in steps)
    measured_ms = [latency_ms for latency_ms in latencies_ms if latency_ms is not None]
    return (
        Signal(TRAFFIC, "/s", _responses_per_s(*whole), tuple(_responses_per_s(*step) for step in steps)),
        Signal(ERRORS, "%", _error_percent(*whole), tuple(_error_percent(*step) for step in steps)),
        Signal(LATENCY, " ms", median(measured_ms) if measured_ms else None, latencies_ms),
    )


def _count_completed(ops: OpsCounted) -> int:
    return ops.ok + ops.failed + ops.unknown


def _responses_per_s(before: OpsCounted, after: OpsCounted) -> float:
    return (_count_completed(after) - _count_completed(before)) * SECOND / (after.at_us - before.at_us)


def _error_percent(before: OpsCounted, after: OpsCounted) -> float | None:
    completed = _count_completed(after) - _count_completed(before)
    return 100 * (completed - (after.ok - before.ok)) / completed if completed else None


def _format_status(state: NodeState) -> str:
    role = f"follower leader={state.leader}" if state.leader and state.leader != state.node else state.role
    return f"{role} term={state.term} last={state.last_index} commit={state.commit}"
