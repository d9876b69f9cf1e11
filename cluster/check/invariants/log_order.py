"""Checks that each Raft node has applied index ≤ commit index ≤ last log index (Raft paper, figure 2).

This order must hold because an entry is first appended, then committed, then applied.
"""

from collections.abc import Mapping

from cluster.check.invariants.monitor import Handler, Monitor
from cluster.check.violation import Observation, Violation
from cluster.telemetry.events import NodeState


class LogOrder(Monitor):
    name = "applied ≤ commit ≤ last"
    needs_every_event = False

    def handlers(self) -> Mapping[type, Handler]:
        return {NodeState: self._on_node_state}

    def _on_node_state(self, event: NodeState) -> Violation | None:
        self.checked += 1
        if event.applied <= event.commit <= event.last_index:
            return None
        indexes = self._describe_indexes(event)
        return self._violated(
            event.at_us,
            f"{event.node} has log indexes out of order: {indexes}",
            Observation(event.node, event.at_us, indexes),
        )

    def _describe_indexes(self, event: NodeState) -> str:
        return f"applied {event.applied}, commit {event.commit}, last {event.last_index}"
