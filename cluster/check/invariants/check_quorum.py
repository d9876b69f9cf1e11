"""Check-quorum (Raft dissertation §6.2): a leader steps down if it loses contact with a majority.

Otherwise a partitioned leader stays leader indefinitely, and its clients wait for requests that cannot commit.
"""

from collections.abc import Mapping

from cluster.check.invariants.exemptions import list_nodes_without
from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import LabOpened, NodeState, PlacesChanged

# The deadline for stepping down, as a multiple of the minimum election timeout. In every timing profile (`--profile`),
# the deadline equals twice the maximum election timeout.
STEP_DOWN_TIMEOUTS = 4
# A node whose own timers are longer gets half as much again as they need. In no profile does that exceed the above.
_OWN_TIMERS_PERCENT = 150


class CheckQuorum(Monitor):
    """Reports a node that is still leader after `STEP_DOWN_TIMEOUTS` election timeouts without a quorum."""

    name = "leaders are heard"  # the stored name; displayed as "check-quorum"
    needs_every_event = False
    reads_only_leaders = True

    def __init__(self) -> None:
        super().__init__()
        self._limit_us: Micros = 0  # 0 until `LabOpened`
        # Each leader's first overdue report. One is not enough: a paused process sends one before it checks its timers.
        self._overdue: dict[NodeId, NodeState] = {}
        self._exempt: set[NodeId] = set()

    def handlers(self) -> Mapping[type, Handler]:
        return {LabOpened: self._on_lab_opened, NodeState: self._on_node_state, PlacesChanged: self._on_places_changed}

    def _on_places_changed(self, event: PlacesChanged) -> None:
        self._exempt |= list_nodes_without("check_quorum", event)

    def _on_lab_opened(self, event: LabOpened) -> None:
        self._limit_us = STEP_DOWN_TIMEOUTS * event.election_min_us

    def _on_node_state(self, event: NodeState) -> Violation | None:
        if not self._limit_us or event.node in self._exempt:
            return None
        limit_us = max(self._limit_us, event.step_down_us * _OWN_TIMERS_PERCENT // 100)
        self.checked += 1
        first = self._overdue.get(event.node)
        if event.quorum_age_us < limit_us:
            self._overdue.pop(event.node, None)
            return None
        if (
            first is None
            or (first.epoch, first.term) != (event.epoch, event.term)
            or event.quorum_age_us <= first.quorum_age_us
        ):
            self._overdue[event.node] = event
            forget_oldest(self._overdue, NODES_KEPT_MAX)
            return None
        if event.at_us - first.at_us < limit_us // STEP_DOWN_TIMEOUTS:
            return None
        return self._violated(
            event.at_us,
            f"{event.node} is still leader in term {event.term} "
            f"after {event.quorum_age_us // 1_000} ms without contact with a quorum",
            Observation(
                first.node,
                first.at_us,
                f"is leader in term {first.term}, quorum confirmed {first.quorum_age_us // 1_000} ms ago",
            ),
            Observation(
                event.node,
                event.at_us,
                f"is leader in term {event.term}, quorum confirmed {event.quorum_age_us // 1_000} ms ago",
            ),
        )
