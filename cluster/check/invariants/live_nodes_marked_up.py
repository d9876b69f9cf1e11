"""Checks that live nodes are marked up: a new generation or heartbeat of a suspected node must clear the suspicion.

A separate check, `gossip_convergence`, verifies that gossip reaches every node. Together, the two checks show that
every node sees a restarted or reconnected node as up again.
"""

from collections.abc import Mapping

from cluster.check.invariants.gossip_sample import GossipSample
from cluster.check.invariants.monitor import NODES_KEPT_MAX, Handler, Monitor, forget_oldest
from cluster.check.violation import Violation
from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.gossip_invariants import MARKED_UP
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import SuspicionChanged, TelemetryLost


class LiveNodesMarkedUp(Monitor):
    """Compares each node's consecutive reports of its gossip state (`GossipSample`).

    `checked` counts the suspected nodes whose generation or heartbeat advanced.
    """

    name = MARKED_UP

    def __init__(self) -> None:
        super().__init__()
        self._previous: dict[NodeId, GossipSample] = {}
        self._cleared_us: dict[tuple[NodeId, NodeId], Micros] = {}  # by (observer, subject)

    def handlers(self) -> Mapping[type, Handler]:
        return {GossipSample: self._on_sample, SuspicionChanged: self._on_suspicion_changed}

    def on_telemetry_lost(self, lost: TelemetryLost) -> None:
        """Skip the next comparison, because a `SuspicionChanged` event may have been lost."""
        self._previous.pop(lost.node, None)

    def _on_suspicion_changed(self, event: SuspicionChanged) -> None:
        if not event.is_suspected:
            self._cleared_us[event.node, event.subject] = event.at_us
            forget_oldest(self._cleared_us, NODES_KEPT_MAX**2)

    def _on_sample(self, sample: GossipSample) -> Violation | None:
        previous = self._previous.get(sample.node)
        self._previous[sample.node] = sample
        forget_oldest(self._previous, NODES_KEPT_MAX)
        if previous is None or previous.epoch != sample.epoch:
            return None
        for subject, before in previous.views.items():
            after = sample.views.get(subject, before)
            # The first state that is received of a node is no evidence of life.
            if before.alive or not before.generation or after.liveness <= before.liveness:
                continue
            self.checked += 1
            # The node may have been cleared and convicted again between the two samples.
            if not after.alive and self._cleared_us.get((sample.node, subject), -1) < previous.at_us:
                return self._violated(
                    sample.at_us,
                    f"{sample.node} still suspects {subject}, "
                    f"although it has received generation {after.generation}, heartbeat {after.heartbeat}",
                    previous.cite_view(subject, ", and suspects it"),
                    sample.cite_view(subject, ", and still suspects it"),
                    detail=ViolationDetail((sample.node, subject), values=tuple(map(str, after.liveness))),
                )
        return None
