"""`LabReporter`: emits the events of a simulated cluster as a live lab would, for the dashboard's panes.

The states that the simulator gives to its checkers cover only Raft members, and have no heartbeat reports. This module
builds complete ones. It takes the heartbeats from the trace, so a run without a `TurnRecorder` pays nothing for it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.commands.tuning import Tuning
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import Event, NodeReady, NodeState
from cluster.telemetry.gossip_trace import DetectorUpdate
from cluster.telemetry.heartbeat_log import HeartbeatLog
from cluster.telemetry.history_line import HistoryLine
from cluster.telemetry.node_state import build_node_state
from cluster.telemetry.report_interval import report_interval_us

if TYPE_CHECKING:
    from cluster.sim.world import World


class LabReporter:
    """Passes a run's events to `on_event`. Give it to the run's `TurnRecorder`. It does not change the run."""

    def __init__(self, on_event: Callable[[Event], None]) -> None:
        self._on_event = on_event
        self._unreported_updates: dict[NodeId, list[DetectorUpdate]] = {}
        self._report_due_us: Micros = 0

    def forward(self, event: Event | HistoryLine) -> None:
        if isinstance(event, HistoryLine | NodeState):
            return
        if isinstance(event, NodeReady):
            self._unreported_updates.pop(event.node, None)  # those of the previous process
        self._on_event(event)

    def record_heartbeats(self, node: NodeId, update: DetectorUpdate) -> None:
        self._unreported_updates.setdefault(node, []).append(update)

    def report_states_if_due(self, world: World) -> None:
        if world.now < self._report_due_us:
            return
        self._report_due_us = world.now + report_interval_us(len(world.hosts))
        tuning = Tuning.from_policy(world.policy)
        for host in world.hosts.values():
            if host.replica is None or host.paused:
                continue
            log = HeartbeatLog(tuning)
            for update in self._unreported_updates.pop(host.node, ()):
                log.record(update.arrivals, update.now_us)
            now = host.node_time_us()
            heartbeats = log.take_report(host.replica.detector.inspect_all(now), now)
            metrics = replace(host.metrics(now), heartbeats=heartbeats)
            self._on_event(build_node_state(host.replica, metrics, now, world.now))
