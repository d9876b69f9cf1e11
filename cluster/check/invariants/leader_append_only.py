"""Leader append-only (Raft §5.3): a leader never overwrites or deletes entries in its own log."""

from collections.abc import Mapping

from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId, Role
from cluster.telemetry.events import LogTruncated, NodeReady, NodeState, RoleReported


class LeaderAppendOnly(Monitor):
    """Reports a leader that truncates its log, or whose last index decreases within one term and one process.

    A node's `epoch` increases at each restart, and so identifies the process.
    """

    name = "leader append-only"
    reads_only_leaders = True
    truncation_verb = "overwrites"  # a built-in node truncates its log only to replace entries

    def __init__(self) -> None:
        super().__init__()
        self._leads: dict[NodeId, tuple[int, Micros]] = {}  # leader -> term, start time
        self._last_log_end: dict[NodeId, tuple[int, int, int, Micros]] = {}  # leader -> epoch, term, last index, time

    def handlers(self) -> Mapping[type, Handler]:
        return {
            RoleReported: self._on_role_reported,
            NodeReady: self._on_node_ready,
            LogTruncated: self._on_log_truncated,
            NodeState: self._on_node_state,
        }

    def _on_role_reported(self, event: RoleReported) -> None:
        if event.role == Role.LEADER:
            self._leads[event.node] = (event.term, event.at_us)
            forget_oldest(self._leads, NODES_KEPT_MAX)
        else:
            self._leads.pop(event.node, None)

    def _on_node_ready(self, event: NodeReady) -> None:
        self._leads.pop(event.node, None)

    def _on_log_truncated(self, event: LogTruncated) -> Violation | None:
        self.checked += 1
        term, since_us = self._leads.get(event.node, (0, 0))
        if term != event.term or since_us > event.at_us:
            return None
        entries = f"entries {event.from_index}–{event.to_index}"
        return self._violated(
            event.at_us,
            f"{event.node}, leader in term {term}, {self.truncation_verb} its own {entries}",
            Observation(event.node, since_us, f"is leader in term {term}"),
            Observation(event.node, event.at_us, f"{self.truncation_verb} {entries}"),
        )

    def _on_node_state(self, event: NodeState) -> Violation | None:
        self.checked += 1
        epoch, term, last, at_us = self._last_log_end.get(event.node, (event.epoch, event.term, 0, event.at_us))
        if (event.epoch, event.term) < (epoch, term) or event.at_us < at_us:
            return None
        self._last_log_end[event.node] = (event.epoch, event.term, event.last_index, event.at_us)
        if len(self._last_log_end) > NODES_KEPT_MAX:
            forget_oldest(self._last_log_end, NODES_KEPT_MAX)
        if (event.epoch, event.term) != (epoch, term) or event.last_index >= last:
            return None
        return self._violated(
            event.at_us,
            f"the log of {event.node}, leader in term {term}, shrinks from {last} to {event.last_index}",
            Observation(event.node, at_us, f"log ends at {last}"),
            Observation(event.node, event.at_us, f"log ends at {event.last_index}"),
        )
