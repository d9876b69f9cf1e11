"""Monotonic term (Raft §5.1): a node's term never decreases while the node runs.

After a crash, a node may restart with a lower term, because its newest term may not have been on disk yet. That is
safe, because no peer has seen that term. However, a node must never restart below a term in which it was the leader.
Such a term was on disk, because a candidate's own vote counts only after it is persisted.
"""

from collections.abc import Mapping

from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId, Role
from cluster.telemetry.events import FaultBegan, NodeReady, NodeState, RoleReported


class MonotonicTerm(Monitor):
    name = "term never falls"
    needs_every_event = False

    def __init__(self) -> None:
        super().__init__()
        self._last_term_reported: dict[NodeId, tuple[int, int, Micros]] = {}  # node -> epoch, term, time
        self._highest_term_led: dict[NodeId, tuple[int, Micros]] = {}  # node -> term, time

    def handlers(self) -> Mapping[type, Handler]:
        return {
            NodeState: self._on_node_state,
            RoleReported: self._on_role_reported,
            NodeReady: self._on_node_ready,
            FaultBegan: self._on_fault_began,
        }

    def _on_node_state(self, event: NodeState) -> Violation | None:
        self.checked += 1
        epoch, term, at_us = self._last_term_reported.get(event.node, (event.epoch, event.term, event.at_us))
        if event.epoch < epoch:
            return None  # a late report from the previous process
        self._last_term_reported[event.node] = (event.epoch, event.term, event.at_us)
        if len(self._last_term_reported) > NODES_KEPT_MAX:
            forget_oldest(self._last_term_reported, NODES_KEPT_MAX)
        if event.epoch > epoch or event.term >= term:
            return None
        return self._report_decrease(event.node, term, at_us, event.term, event.at_us)

    def _on_role_reported(self, event: RoleReported) -> None:
        if event.role == Role.LEADER and event.term > self._highest_term_led.get(event.node, (0, 0))[0]:
            self._highest_term_led[event.node] = (event.term, event.at_us)
            forget_oldest(self._highest_term_led, NODES_KEPT_MAX)

    def _on_node_ready(self, event: NodeReady) -> Violation | None:
        self.checked += 1
        term, at_us = self._highest_term_led.get(event.node, (0, 0))
        return None if event.term >= term else self._report_decrease(event.node, term, at_us, event.term, event.at_us)

    def _on_fault_began(self, event: FaultBegan) -> None:
        if event.kind == "wipe":  # a wiped node starts as a new one
            for node in event.targets:
                self._highest_term_led.pop(node, None)

    def _report_decrease(
        self, node: NodeId, old_term: int, old_at_us: Micros, new_term: int, new_at_us: Micros
    ) -> Violation:
        evidence = f"the term of {node} decreased from {old_term} to {new_term}"
        return self._violated(
            new_at_us,
            evidence,
            Observation(node, old_at_us, f"term {old_term}"),
            Observation(node, new_at_us, f"term {new_term}"),
        )
