"""Monotonic commit index (Raft figure 2): the commit index never decreases while a process runs.

After a restart, the commit index may start lower, at the index known to be applied. Therefore only states with the same
epoch are compared.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import LeaderCommit, NodeState


class MonotonicCommit(Monitor):
    name = "commit never falls"
    needs_every_event = False

    def __init__(self) -> None:
        super().__init__()
        self._last_commit_reported: dict[NodeId, tuple[int, int, Micros]] = {}  # node -> epoch, commit, time
        self._last_commit_led: dict[NodeId, tuple[int, int, Micros]] = {}  # node -> term, commit, time

    def handlers(self) -> Mapping[type, Handler]:
        return {NodeState: self._on_node_state, LeaderCommit: self._on_leader_commit}

    def _on_node_state(self, event: NodeState) -> Violation | None:
        self.checked += 1
        epoch, commit, at_us = self._last_commit_reported.get(event.node, (event.epoch, 0, event.at_us))
        if event.epoch < epoch:
            return None
        self._last_commit_reported[event.node] = (event.epoch, event.commit, event.at_us)
        if len(self._last_commit_reported) > NODES_KEPT_MAX:
            forget_oldest(self._last_commit_reported, NODES_KEPT_MAX)
        if event.epoch > epoch or event.commit >= commit:
            return None
        return self._report_decrease(event.node, commit, at_us, event.commit, event.at_us)

    def _on_leader_commit(self, event: LeaderCommit) -> Violation | None:
        self.checked += 1
        term, commit, at_us = self._last_commit_led.get(event.node, (event.term, 0, event.at_us))
        if event.term < term:
            return None
        self._last_commit_led[event.node] = (event.term, event.index, event.at_us)
        if len(self._last_commit_led) > NODES_KEPT_MAX:
            forget_oldest(self._last_commit_led, NODES_KEPT_MAX)
        if event.term > term or event.index >= commit:
            return None
        return self._report_decrease(event.node, commit, at_us, event.index, event.at_us)

    def _report_decrease(
        self, node: NodeId, old_commit: int, old_at_us: Micros, new_commit: int, new_at_us: Micros
    ) -> Violation:
        evidence = f"the commit index of {node} decreased from {old_commit} to {new_commit}"
        return self._violated(
            new_at_us,
            evidence,
            Observation(node, old_at_us, f"commit {old_commit}"),
            Observation(node, new_at_us, f"commit {new_commit}"),
        )
