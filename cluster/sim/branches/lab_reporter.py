"""`LabReporter`: emits the events of a simulated cluster as a live lab would, for the dashboard's panes.

The states that the simulator gives to its checkers cover only Raft members, and have no heartbeat reports. This module
builds complete ones. It takes the heartbeats from the trace, so a run without a `TurnRecorder` pays nothing for it.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.commands.tuning import Tuning
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import Event, NodeReady, NodeState
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.node_reports.heartbeat_log import HeartbeatLog
from cluster.telemetry.node_reports.node_state import build_node_state
from cluster.telemetry.report_interval import report_interval_us
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate

if TYPE_CHECKING:
    from cluster.sim.machines.host import Host
    from cluster.sim.world import World


class LabReporter:
    """Passes a run's events to `on_event`. Give it to the run's `TurnRecorder`. It does not change the run."""

    def __init__(self, on_event: Callable[[Event], None]) -> None:
        self._on_event = on_event
        self._unreported_updates: dict[NodeId, list[DetectorUpdate]] = {}
        self._write_times_us: dict[NodeId, dict[int, Micros]] = {}  # when each recent disk write began, by its token
        self._report_due_us: Micros = 0

    def forward(self, event: Event | HistoryLine) -> None:
        if isinstance(event, HistoryLine | NodeState):
            return
        if isinstance(event, NodeReady):
            self._unreported_updates.pop(event.node, None)  # those of the previous process
        self._on_event(event)

    def record_heartbeats(self, node: NodeId, update: DetectorUpdate) -> None:
        self._unreported_updates.setdefault(node, []).append(update)

    def record_write(self, node: NodeId, token: int, now: Micros) -> None:
        self._write_times_us.setdefault(node, {})[token] = now

    def _measure_disk_wait_us(self, host: Host, now: Micros) -> Micros:
        """Return the age of the oldest pending write as a live node measures it: unaffected by clock faults."""
        raft = host.replica.raft if host.replica is not None else None
        times_us = self._write_times_us.get(host.node, {})
        tokens = (write.token for write in raft.state.storage.writes) if raft is not None else ()
        pending_us = self._write_times_us[host.node] = {token: times_us.get(token, now) for token in tokens}
        return 0 if host.disk.idle else max(1, now - min(pending_us.values(), default=now))

    def report_states_if_due(self, world: World) -> None:
        if world.now < self._report_due_us:
            return
        self._report_due_us = world.now + report_interval_us(len(world.hosts))
        for host in world.hosts.values():
            if host.replica is None or host.paused:
                continue
            log = HeartbeatLog(Tuning.from_policy(world.places.policy_of(host.node, world.policy)))
            for update in self._unreported_updates.pop(host.node, ()):
                log.record(update.arrivals, update.now_us)
            now = host.node_time_us()
            heartbeats = log.take_report(host.replica.detector.inspect_all(now), now)
            disk_busy_us = self._measure_disk_wait_us(host, world.now)
            metrics = replace(host.metrics(now), heartbeats=heartbeats, disk_busy_us=disk_busy_us)
            self._on_event(build_node_state(host.replica, metrics, now, world.now))
