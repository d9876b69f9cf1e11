"""Gossip convergence: once all faults are healed, each node's state must reach every other node.

The check has no deadline. It reports a node that is still behind and has made no progress for too many gossip rounds.
A lack of progress indicates a bug only if, after healing, no messages are lost and no node changes its state. The check
therefore runs only in the simulator.
"""

from collections.abc import Mapping, Sequence
from math import ceil, log

from cluster.check.invariants.gossip_sample import EndpointView, GossipSample
from cluster.check.invariants.monitor import Handler, Monitor
from cluster.check.violation import Violation
from cluster.core.types import NodeId
from cluster.telemetry.event_types.gossip_invariants import CONVERGENCE
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import NodeForgotten

# Peers are chosen at random, so even a correct node can exceed `stalled_rounds_max`. This is the accepted
# probability of such a false alarm.
FALSE_ALARM_PROBABILITY = 1e-12


def stalled_rounds_max(node_count: int) -> int:
    """Return how many gossip rounds a correct node may go without receiving any of the state that it lacks."""
    # With N nodes, a node contacts any given peer in a round with a probability of at least 1/N, even if it suspects
    # that peer. Each contact delivers some of the missing state, however small the MTU. The probability of k rounds
    # without a contact is at most (1 − 1/N)^k < e^(−k/N). Relaying and a larger fanout only shorten the wait.
    return ceil(node_count * -log(FALSE_ALARM_PROBABILITY))


class GossipConvergence(Monitor):
    """Reports a node that stops catching up.

    Call `begin` after healing. Then feed `GossipSample` events, each a snapshot of one node's gossip state, until
    `is_converged`.

    `checked` counts the (node, peer) pairs in which the node has caught up with the peer's state.
    """

    name = CONVERGENCE

    def __init__(self) -> None:
        super().__init__()
        self._samples_at_healing: dict[NodeId, GossipSample] = {}
        self._missing_peers: dict[NodeId, list[NodeId]] = {}  # for each node, the peers whose state it lacks
        self._sample_at_last_progress: dict[NodeId, GossipSample] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {GossipSample: self._on_sample, NodeForgotten: self._on_node_forgotten}

    @property
    def is_converged(self) -> bool:
        return not self._missing_peers

    def begin(self, samples: Sequence[GossipSample]) -> None:
        """Start the check, given a sample of every node. The state in those samples must reach all other nodes."""
        self._samples_at_healing = {sample.node: sample for sample in samples}
        nodes = list(self._samples_at_healing) if len(samples) > 1 else []
        self._missing_peers = {observer: [node for node in nodes if node != observer] for observer in nodes}

    def restart_measurement(self) -> None:
        """Reset the count of rounds without progress, so that a fault active after `begin` causes no false alarm."""
        self._sample_at_last_progress.clear()

    def _on_node_forgotten(self, event: NodeForgotten) -> None:
        self._missing_peers = {
            observer: [peer for peer in peers if peer != event.node]
            for observer, peers in self._missing_peers.items()
            if observer != event.node
        }

    def _on_sample(self, sample: GossipSample) -> Violation | None:
        missing_before = self._missing_peers.pop(sample.node, None)
        if missing_before is None:
            return None
        missing = [
            node
            for node in missing_before
            if not _has_caught_up(sample.views[node], self._samples_at_healing[node].views[node])
        ]
        self.checked += len(missing_before) - len(missing)
        if not missing:
            return None
        self._missing_peers[sample.node] = missing
        last = self._sample_at_last_progress.get(sample.node)
        if (
            last is None
            or last.epoch != sample.epoch
            or len(missing) < len(missing_before)
            or any(view.key_progress > last.views.get(node, view).key_progress for node, view in sample.views.items())
        ):
            self._sample_at_last_progress[sample.node] = sample
            return None
        rounds = sample.rounds - last.rounds
        return (
            self._report_stalled_node(sample, missing[0], rounds)
            if rounds > stalled_rounds_max(len(self._samples_at_healing))
            else None
        )

    def _report_stalled_node(self, sample: GossipSample, peer: NodeId, rounds: int) -> Violation:
        target = self._samples_at_healing[peer]
        expected = target.views[peer]
        actual = sample.views[peer]
        key = min(set(expected.keys) ^ set(actual.keys), default="")
        difference = f" (key {key} differs)" if key else ""
        return self._violated(
            sample.at_us,
            f"after all faults were healed, {sample.node} made no progress for {rounds} rounds: it has {peer} at "
            f"{actual.describe()}, but {peer} had reached {expected.describe()}{difference}",
            target.cite_view(peer),
            sample.cite_view(peer),
            detail=ViolationDetail((sample.node, peer), key, (*expected.detail_values, *actual.detail_values)),
        )


def _has_caught_up(view: EndpointView, target: EndpointView) -> bool:
    if view.generation != target.generation:
        return view.generation > target.generation
    return view.heartbeat >= target.heartbeat and view.version >= target.version and view.keys == target.keys
