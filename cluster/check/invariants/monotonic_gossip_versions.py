"""Monotonic gossip versions: checks that gossip state never moves backwards.

The input is *samples*: each is one node's report of its own gossip state and of its copies of its peers' states.

There are two rules:
- A peer's copy of a node's gossip state never gets older. The exception is a reset, which lowers the version, but
  raises `gc_version`.
- Every restart raises the node's generation. Otherwise peers would ignore the node's updates, because its heartbeat and
  version start from zero again.

Restarts are detected by the sample's `epoch`, which is independent of the generation.
"""

from collections.abc import Mapping

from cluster.check.invariants.gossip_sample import GossipSample
from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Violation
from cluster.core.types import NodeId
from cluster.telemetry.event_types.gossip_invariants import MONOTONIC_VERSIONS
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import NodeForgotten


class MonotonicGossipVersions(Monitor):
    """Compares each node's consecutive gossip samples. `checked` counts the comparisons."""

    name = MONOTONIC_VERSIONS
    needs_every_event = False

    def __init__(self) -> None:
        super().__init__()
        self._previous: dict[NodeId, GossipSample] = {}
        self._forgotten: set[NodeId] = set()  # including the nodes that were added again

    def handlers(self) -> Mapping[type, Handler]:
        return {GossipSample: self._on_sample, NodeForgotten: self._on_node_forgotten}

    def _on_node_forgotten(self, event: NodeForgotten) -> None:
        self._forgotten.add(event.node)

    def _on_sample(self, sample: GossipSample) -> Violation | None:
        node = sample.node
        previous = self._previous.get(node)
        if previous is not None and sample.epoch < previous.epoch:
            return None  # a late report from the previous process
        self._previous[node] = sample
        if previous is None:
            forget_oldest(self._previous, NODES_KEPT_MAX)
            return None
        self.checked += 1
        if sample.epoch > previous.epoch:
            before = previous.views[node]
            after = sample.views[node]
            if after.generation > before.generation:
                return None
            evidence = (
                f"{node} restarted without raising its generation: from {before.describe()} to {after.describe()}"
            )
            return self._report_regression(previous, sample, node, evidence)
        for subject, after in sample.views.items():
            before = previous.views.get(subject, after)
            if not after.generation and subject in self._forgotten:
                continue  # the observer forgot the node, and learned that it was added again, between the two samples
            if after.liveness < before.liveness or after.key_progress < before.key_progress:
                evidence = f"the state of {subject} on {node} regressed from {before.describe()} to {after.describe()}"
                return self._report_regression(previous, sample, subject, evidence)
        return None

    def _report_regression(
        self, previous: GossipSample, sample: GossipSample, subject: NodeId, evidence: str
    ) -> Violation:
        values = (*previous.views[subject].detail_values, *sample.views[subject].detail_values)
        detail = ViolationDetail((sample.node, subject), values=values)
        return self._violated(
            sample.at_us, evidence, previous.cite_view(subject), sample.cite_view(subject), detail=detail
        )
