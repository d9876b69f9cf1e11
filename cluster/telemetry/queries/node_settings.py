"""Finds the settings that are in force on one node. `LabOpened` has only those that all nodes share."""

from functools import lru_cache

from cluster.commands.places import NodeSetting
from cluster.commands.settings import with_own_settings
from cluster.core.policy import DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.types import NODES_MAX, Micros, NodeId
from cluster.telemetry.view import ClusterView


def find_policy(view: ClusterView, node: NodeId) -> Policy:
    """Return the node's policy. Of the shared settings, it has only those that `LabOpened` reports."""
    lab = view.lab
    if lab is None:
        return Policy()
    settings = view.places.settings_of(node)
    return _build_policy(
        lab.election_min_us, lab.heartbeat_us, lab.gossip_interval_us, lab.detector, lab.threshold, settings
    )


def find_longest_election_timeout_us(view: ClusterView) -> Micros:
    """Return the longest time for which any node waits for its leader, or 0 before the lab has opened."""
    if view.lab is None:
        return 0
    nodes = {"", *(each.node for each in view.places.settings)}  # "" has no settings of its own
    return max(find_policy(view, node).raft.election_max_us for node in nodes)


@lru_cache(maxsize=NODES_MAX)  # the panes ask for every node in every frame
def _build_policy(
    election_min_us: Micros,
    heartbeat_us: Micros,
    gossip_interval_us: Micros,
    detector: str,
    threshold: float,
    settings: tuple[NodeSetting, ...],
) -> Policy:
    shared = Policy(
        raft=RaftPolicy(
            election_min_us=election_min_us, election_max_us=2 * election_min_us, heartbeat_us=heartbeat_us
        ),
        gossip=GossipPolicy(interval_us=gossip_interval_us),
        detect=DetectPolicy(decider=detector, threshold=threshold),
    )
    return with_own_settings(shared, [(each.setting, each.value) for each in settings])
