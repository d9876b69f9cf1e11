"""The input of the gossip and failure detector monitors: all gossip state that one node holds at one moment.

A *view* is a node's copy of a peer's gossip state. The node that holds a view is the *observer*, and the node that the
view describes is the *subject*.
"""

from collections.abc import Iterable
from typing import NamedTuple

import msgspec

from cluster.check.violation import Observation
from cluster.core.gossip.status import DetectorSettings, GossipStatus, WorkloadKeys
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import PeerStatus

_NO_KEYS = WorkloadKeys("", 0, ())


class EndpointView(NamedTuple):
    """An observer's view of one subject.

    Attributes:
        generation: Increases each time the subject restarts. 0 if the subject is unknown.
        version: The highest version of the subject's keys that the view has.
        gc_version: The version up to which tombstones have been purged.
        keys: The subject's keys in this view. Only keys that the test workload has set are listed.
        alive: False if the observer suspects the subject.
    """

    generation: int
    heartbeat: int
    version: int
    gc_version: int = 0
    keys: tuple[str, ...] = ()
    alive: bool = True

    @property
    def liveness(self) -> tuple[int, int]:
        """The generation and heartbeat. Only an advance of this pair shows that the node is alive."""
        return self.generation, self.heartbeat

    @property
    def key_progress(self) -> tuple[int, int, int]:
        """A tuple that increases as the view's keys become more up to date.

        `gc_version` comes before `version`, because a reset lowers `version` but raises `gc_version`.
        """
        return self.generation, self.gc_version, self.version

    @property
    def detail_values(self) -> tuple[str, ...]:
        """The generation, heartbeat and version, for `ViolationDetail.values`."""
        return str(self.generation), str(self.heartbeat), str(self.version)

    def describe(self) -> str:
        return f"generation {self.generation}, heartbeat {self.heartbeat}, version {self.version}"


class GossipSample(msgspec.Struct, frozen=True):
    """One node's gossip state after `rounds` gossip rounds.

    `epoch` increases each time the node's process restarts. `views` covers each known node, including this one.
    """

    node: NodeId
    at_us: Micros
    epoch: int
    rounds: int
    settings: DetectorSettings
    views: dict[NodeId, EndpointView]

    def cite_view(self, subject: NodeId, note: str = "") -> Observation:
        owner = "its own state" if subject == self.node else subject
        return Observation(self.node, self.at_us, f"has {owner} at {self.views[subject].describe()}{note}")


def build_gossip_sample(
    node: NodeId, at_us: Micros, epoch: int, rounds: int, status: GossipStatus, beliefs: Iterable[PeerStatus]
) -> GossipSample:
    """Build a sample from a node's periodic report.

    `status` is the node's own gossip state, and `beliefs` are its views of its peers.
    """
    workload = {keys.node: keys for keys in status.workload_keys}
    own = workload.get(node, _NO_KEYS)
    views = {node: EndpointView(status.generation, status.heartbeat, status.version, own.gc_version, own.keys)}
    for belief in beliefs:
        held = workload.get(belief.node, _NO_KEYS)
        views[belief.node] = EndpointView(
            belief.generation, belief.heartbeat, belief.version, held.gc_version, held.keys, belief.alive
        )
    return GossipSample(node, at_us, epoch, rounds, status.settings, views)
