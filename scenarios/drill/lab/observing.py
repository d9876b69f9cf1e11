"""From what a cluster tells to what somebody on call sees of it: lines, processes and figures.

Law 1: what was done to the cluster is left out, and so is what only its supervisor knows: whether a suspicion is right, say.
"""

from __future__ import annotations

from collections import Counter
from statistics import median
from typing import Final

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.view import ClusterView, LogLine
from scenarios.drill.lab.alarms import entries_behind, recent_states
from scenarios.drill.seen import SeenBatch, SeenLine, SeenProcess

CLIENTS = "clients"
# What a node's own log would say of it.
_VERBS: Final = {
    "LEADER": "became leader",
    "ELECT": "election",
    "RESIGN": "stepped down",
    "VOTE": "vote",
    "SUSPECT": "peer suspected",
    "CLEAR": "peer recovered",
    "GAP": "pause detected",
    "STALL": "disk stall",
    "DOWN": "exited",
    "UP": "started",
    "READY": "ready",
    "WARN": "warning",
    "TRUNC": "log truncated",
    "SNAP": "snapshot",
}
_SLOWEST = f"{CLIENTS} p99 latency ms"
_US_NS = 1_000
_STANDS_EVERY_S = 5


class LabObserver:
    """`look(view)` after every news; `begin(view)` with every batch."""

    def __init__(self) -> None:
        self._began_us: Micros = 0
        self._told = self._asked = self._answered = 0
        self._looked_us: Micros = 0
        self._lines: list[SeenLine] = []
        self._counts = Counter[str]()
        self._silent_us: dict[NodeId, Micros] = {}
        self._figures: dict[str, list[int]] = {}  # one a second
        self._paused: set[NodeId] = set()
        self._view = ClusterView()

    def begin(self, view: ClusterView) -> None:
        """A batch begins: nothing of those before is in it."""
        self._began_us = self._looked_us = view.now_us
        self._told = view.log_total
        self._asked, self._answered = (view.ops.invoked, view.ops.ok) if view.ops is not None else (0, 0)
        self._lines = []
        self._counts = Counter()
        self._silent_us = {}
        self._figures = {}
        self._paused = {name for name, node in view.nodes.items() if node.process == "paused"}
        self._view = view

    def look(self, view: ClusterView) -> None:
        self._view = view
        for line in view.log[len(view.log) - (view.log_total - self._told) :] if view.log_total > self._told else ():
            self._say(line)
        self._told = view.log_total
        for name, node in view.nodes.items():
            if node.state is not None:
                self._silent_us[name] = max(
                    self._silent_us.get(name, 0), view.now_us - max(node.state.at_us, self._began_us)
                )
        if view.now_us - self._looked_us >= SECOND:
            self._looked_us = view.now_us
            self._measure(view)

    def write(self, process: str, text: str, at_us: Micros) -> None:
        """A line of somebody who is no node."""
        self._lines.append(SeenLine(at_us * _US_NS, f"trace/{process}", text))

    def _say(self, line: LogLine) -> None:
        resumed = line.kind == "UP" and line.node in self._paused
        if line.kind == "PAUSE":
            self._paused.add(line.node)
        elif line.kind in ("START", "UP", "DOWN"):
            self._paused.discard(line.node)
        verb = _VERBS.get(line.kind)
        if verb is None or not line.node or resumed:
            return
        # The text of a process change names the fault that caused it, which would give the answer away.
        text = f"pid {line.pid}" if line.kind in ("UP", "DOWN") else line.node_text or line.text
        self._lines.append(SeenLine(line.at_us * _US_NS, f"trace/{line.node}", f"{verb}: {text}"))
        self._counts[f"{line.node} {verb}"] += 1

    def _measure(self, view: ClusterView) -> None:
        """Once a second; every few seconds each node says where it stands, as servers do."""
        figures = {f"{node} replication lag": count for node, count in entries_behind(view).items()}
        for state in recent_states(view):
            disk_us = max(state.disk_busy_us, state.fsync_us)
            trip_us = sorted(us for _, us in state.rtt)[len(state.rtt) // 2] if state.rtt else 0
            figures |= {f"{state.node} disk latency ms": disk_us // MS, f"{state.node} peer RTT ms": trip_us // MS}
        if view.ops is not None:
            figures[_SLOWEST] = view.ops.p99_us // MS
        for name, value in figures.items():
            process, _, what = name.partition(" ")
            self._lines.append(SeenLine(view.now_us * _US_NS, f"trace/{process}", f"{what}={value}", steady=True))
            self._figures.setdefault(name, []).append(value)
        if len(self._figures.get(_SLOWEST, ())) % _STANDS_EVERY_S == 1:
            self._lines += [
                SeenLine(state.at_us * _US_NS, f"trace/{state.node}", _stands(state)) for state in recent_states(view)
            ]

    def seen(self, now_ns: int = 0) -> SeenBatch:
        """`now_ns` is not needed: the cluster tells the time itself."""
        view = self._view
        counts = self._counts | {name: round(median(values)) for name, values in self._figures.items()}
        if view.ops is not None:
            counts[f"{CLIENTS} requests sent"] = view.ops.invoked - self._asked
            counts[f"{CLIENTS} requests ok"] = view.ops.ok - self._answered
        processes = tuple(
            SeenProcess(name, node.process != "down", node.pid, 1, self._silent_us.get(name, 0) / SECOND)
            for name, node in view.nodes.items()
        )
        files = tuple(sorted({f"trace/{name}" for name in view.nodes} | {line.file for line in self._lines}))
        lines = tuple(sorted(self._lines, key=lambda line: line.at_ns))
        began_ns = self._began_us * _US_NS
        return SeenBatch(began_ns, 0, lines, processes, dict(sorted(counts.items())), files, began_ns)


def _stands(state: NodeState) -> str:
    does = f"follower leader={state.leader}" if state.leader and state.leader != state.node else state.role
    return f"{does} term={state.term} last={state.last_index} commit={state.commit}"
