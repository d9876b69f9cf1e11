"""Monotonic gossip versions: no copy of a node's state moves backwards, and every restart raises the generation.

Peers accept only newer state. A node that restarts in the same generation counts its heartbeats and versions from zero
again, so they ignore it. A copy may lose versions only in a reset, which raises its `gc_version`.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.check.invariants.gossip_sample import GossipSample
from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Violation
from cluster.core.types import NodeId
from cluster.telemetry.gossip_invariants import MONOTONIC_VERSIONS
from cluster.telemetry.violations import ViolationDetail


class MonotonicGossipVersions(Monitor):
    """`checked` counts the samples that were compared with an earlier one."""

    name = MONOTONIC_VERSIONS
    needs_every_event = False

    def __init__(self) -> None:
        super().__init__()
        self._previous: dict[NodeId, GossipSample] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {GossipSample: self._on_sample}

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
            return self._report(previous, sample, node, evidence)
        for subject, after in sample.views.items():
            before = previous.views.get(subject, after)
            if after.liveness < before.liveness or after.key_progress < before.key_progress:
                evidence = f"the state of {subject} on {node} regressed from {before.describe()} to {after.describe()}"
                return self._report(previous, sample, subject, evidence)
        return None

    def _report(self, previous: GossipSample, sample: GossipSample, subject: NodeId, evidence: str) -> Violation:
        values = (*previous.views[subject].detail_values, *sample.views[subject].detail_values)
        detail = ViolationDetail((sample.node, subject), values=values)
        return self._violated(sample.at_us, evidence, previous.observe(subject), sample.observe(subject), detail=detail)
