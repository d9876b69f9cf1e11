"""`WatchedRoles`: shows the leaders that `--watch role` finds in a run's recording.

The run itself keeps inferring its leader from messages. The leader is the target of faults, and a watch must not change
the run.
"""

from collections.abc import Callable, Sequence

from cluster.core.types import NodeId
from cluster.telemetry.event_types.reported_state import ReportedState, StateReported
from cluster.telemetry.events import Event, RoleReported
from cluster.telemetry.history.history_line import HistoryLine
from cluster.user_systems.protocol.control import Telemetry
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.states.leader import LeaderTracker


class WatchedRoles:
    """Passes a run's events to `listener`, with the watched roles in place of the inferred ones."""

    def __init__(self, nodes: Sequence[NodeId], listener: Callable[[Event | HistoryLine], None]) -> None:
        self._listener = listener
        self._states = dict.fromkeys(nodes, ReportedState())
        self._clock = Clock()
        self._outbox = Outbox(self._clock)
        self._leaders = LeaderTracker(len(nodes), "", "", self._clock, self._outbox)

    def forward(self, event: Event | HistoryLine) -> None:
        if not (isinstance(event, RoleReported) and self._leaders.find_reported_role(event.node)):
            self._listener(event)
        if not isinstance(event, StateReported):
            return
        if event.epoch != self._states[event.node].epoch:
            self._leaders.end_claim(event.node)
        state = self._states[event.node] = self._states[event.node].updated(event)
        self._clock.machine_us = event.at_us
        if role := state.raft_role:
            self._leaders.report_role(event.node, role, state.value("term") or 0)
        for report in self._outbox.take():
            if isinstance(report, Telemetry):
                self._listener(report.event)
