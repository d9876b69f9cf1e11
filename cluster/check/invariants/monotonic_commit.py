"""Monotonic commit index (Raft figure 2): the commit index never decreases while a process runs.

After a restart, the commit index may start lower, at the index known to be applied. Therefore only states with the same
epoch are compared.
"""

from collections.abc import Mapping

from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import LeaderCommit, NodeState

_Sample = tuple[int, int, Micros]  # period (an epoch, or a leader's term), commit index, time


class MonotonicCommit(Monitor):
    name = "commit never falls"
    needs_every_event = False

    def __init__(self) -> None:
        super().__init__()
        self._last_commit_reported: dict[NodeId, _Sample] = {}
        self._last_commit_led: dict[NodeId, _Sample] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {NodeState: self._on_node_state, LeaderCommit: self._on_leader_commit}

    def _on_node_state(self, event: NodeState) -> Violation | None:
        return self._check(self._last_commit_reported, event.node, (event.epoch, event.commit, event.at_us))

    def _on_leader_commit(self, event: LeaderCommit) -> Violation | None:
        return self._check(self._last_commit_led, event.node, (event.term, event.index, event.at_us))

    def _check(self, latest: dict[NodeId, _Sample], node: NodeId, sample: _Sample) -> Violation | None:
        self.checked += 1
        new_period, new_commit, new_at_us = sample
        old_period, old_commit, old_at_us = latest.get(node, (new_period, 0, new_at_us))
        if new_period < old_period:
            return None
        latest[node] = sample
        if len(latest) > NODES_KEPT_MAX:
            forget_oldest(latest, NODES_KEPT_MAX)
        if new_period > old_period or new_commit >= old_commit:
            return None
        evidence = f"the commit index of {node} decreased from {old_commit} to {new_commit}"
        return self._violated(
            new_at_us,
            evidence,
            Observation(node, old_at_us, f"commit {old_commit}"),
            Observation(node, new_at_us, f"commit {new_commit}"),
        )
