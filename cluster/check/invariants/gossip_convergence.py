"""Gossip convergence: the state that each node has when all faults are healed must reach every other node.

The check must know which faults are active. After healing, the network must lose no messages, and the workload must
change no more keys. Only the simulator can guarantee this.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import ceil, log

from cluster.check.invariants.gossip_sample import EndpointView, GossipSample
from cluster.check.invariants.monitor import Handler, Monitor
from cluster.check.violation import Violation
from cluster.core.types import NodeId
from cluster.telemetry.gossip_invariants import CONVERGENCE
from cluster.telemetry.violations import ViolationDetail

# Peers are chosen at random, so even a correct node can exceed `stalled_rounds_max`. This is the accepted risk.
FALSE_ALARM_PROBABILITY = 1e-12


def stalled_rounds_max(node_count: int) -> int:
    """Return how many gossip rounds a correct node may go without receiving any of the state that it lacks.

    Let N be `node_count`. In each round, the node contacts any given peer with a probability of at least 1/N, even if
    it suspects that peer. Each contact delivers some of the peer's missing state, however small the MTU. The
    probability of k rounds without a contact is at most (1 − 1/N)^k < e^(−k/N). Relaying and a larger fanout only
    shorten the wait.
    """
    return ceil(node_count * -log(FALSE_ALARM_PROBABILITY))


class GossipConvergence(Monitor):
    """Reports a node that stops catching up. Call `begin` after healing, then feed samples until `is_converged`.

    `checked` counts the (node, peer) pairs in which the node has caught up with the peer's state.
    """

    name = CONVERGENCE

    def __init__(self) -> None:
        super().__init__()
        self._targets: dict[NodeId, GossipSample] = {}  # each node's sample at the time of healing
        self._lagging: dict[NodeId, list[NodeId]] = {}  # observer -> the nodes whose state it lacks
        self._last_progress: dict[NodeId, GossipSample] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {GossipSample: self._on_sample}

    @property
    def is_converged(self) -> bool:
        return not self._lagging

    def begin(self, samples: Sequence[GossipSample]) -> None:
        """Require each node's own state in `samples` to reach all the other nodes."""
        self._targets = {sample.node: sample for sample in samples}
        nodes = list(self._targets) if len(samples) > 1 else []
        self._lagging = {observer: [node for node in nodes if node != observer] for observer in nodes}

    def restart_measurement(self) -> None:
        """Reset the count of rounds without progress. Call this while a fault is active."""
        self._last_progress.clear()

    def _on_sample(self, sample: GossipSample) -> Violation | None:
        lagged = self._lagging.pop(sample.node, None)
        if lagged is None:
            return None
        lagging = [node for node in lagged if not _has_caught_up(sample.views[node], self._targets[node].views[node])]
        self.checked += len(lagged) - len(lagging)
        if not lagging:
            return None
        self._lagging[sample.node] = lagging
        last = self._last_progress.get(sample.node)
        if (
            last is None
            or last.epoch != sample.epoch
            or len(lagging) < len(lagged)
            or any(sample.views[node].key_progress > last.views[node].key_progress for node in sample.views)
        ):
            self._last_progress[sample.node] = sample
            return None
        rounds = sample.rounds - last.rounds
        return (
            self._report_stalled_node(sample, lagging[0], rounds)
            if rounds > stalled_rounds_max(len(self._targets))
            else None
        )

    def _report_stalled_node(self, sample: GossipSample, subject: NodeId, rounds: int) -> Violation:
        target = self._targets[subject]
        expected = target.views[subject]
        actual = sample.views[subject]
        key = min(set(expected.keys) ^ set(actual.keys), default="")
        difference = f" (key {key} differs)" if key else ""
        return self._violated(
            sample.at_us,
            f"after all faults were healed, {sample.node} made no progress for {rounds} rounds: it has {subject} at "
            f"{actual.describe()}, but {subject} had reached {expected.describe()}{difference}",
            target.cite_view(subject),
            sample.cite_view(subject),
            detail=ViolationDetail((sample.node, subject), key, (*expected.detail_values, *actual.detail_values)),
        )


def _has_caught_up(view: EndpointView, target: EndpointView) -> bool:
    if view.generation != target.generation:
        return view.generation > target.generation
    return view.heartbeat >= target.heartbeat and view.version >= target.version and view.keys == target.keys
