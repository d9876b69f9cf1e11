"""Election safety (Raft §5.2): at most one leader can be elected in a term."""

from collections.abc import Mapping

from cluster.check.invariants.monitor import TERMS_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId, Role
from cluster.telemetry.events import NodeState, RoleReported


class ElectionSafety(Monitor):
    name = "election safety"
    reads_only_leaders = True

    def __init__(self) -> None:
        super().__init__()
        self._leaders: dict[int, tuple[NodeId, Micros]] = {}  # term -> first leader, time

    def handlers(self) -> Mapping[type, Handler]:
        return {RoleReported: self._on_role_reported, NodeState: self._on_role_reported}

    def _on_role_reported(self, event: RoleReported | NodeState) -> Violation | None:
        if event.role != Role.LEADER:
            return None  # `reads_only_leaders` does not filter `RoleReported`
        known = self._leaders.get(event.term)
        if known is None:
            self.checked += 1
            self._leaders[event.term] = (event.node, event.at_us)
            forget_oldest(self._leaders, TERMS_MAX)
            return None
        if known[0] == event.node:
            return None
        return self._violated(
            event.at_us,
            f"{known[0]} and {event.node} are both leader in term {event.term}",
            Observation(known[0], known[1], f"is leader in term {event.term}"),
            Observation(event.node, event.at_us, f"is leader in term {event.term}"),
        )
