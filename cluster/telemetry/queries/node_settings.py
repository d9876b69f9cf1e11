"""Finds the settings that are in force on one node. `LabOpened` has only those that all nodes share."""

from functools import lru_cache

from cluster.commands.places import NO_PLACES, NodeSetting
from cluster.commands.settings import is_gossip_setting, with_own_settings
from cluster.core.policy import DetectPolicy, GossipPolicy, Policy, RaftPolicy
from cluster.core.types import NODES_MAX, Micros, NodeId
from cluster.telemetry.view import ClusterView


def find_policy(view: ClusterView, node: NodeId) -> Policy:
    """Return the node's policy. Of the shared settings, it has only those that `LabOpened` reports."""
    lab = view.lab
    if lab is None:
        return Policy()
    settings = view.places.settings_of(node)
    has_check_quorum = "check_quorum" not in lab.injected_bugs
    return _build_policy(
        lab.election_min_us,
        lab.heartbeat_us,
        has_check_quorum,
        lab.gossip_interval_us,
        lab.detector,
        lab.threshold,
        settings,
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
    has_check_quorum: bool,
    gossip_interval_us: Micros,
    detector: str,
    threshold: float,
    settings: tuple[NodeSetting, ...],
) -> Policy:
    shared = Policy(
        raft=RaftPolicy(
            election_min_us=election_min_us,
            election_max_us=2 * election_min_us,
            heartbeat_us=heartbeat_us,
            check_quorum=has_check_quorum,
        ),
        gossip=GossipPolicy(interval_us=gossip_interval_us),
        detect=DetectPolicy(decider=detector, threshold=threshold),
    )
    if not settings:
        return shared
    return with_own_settings(shared, [(each.setting, each.value) for each in settings])


def has_own_detector_settings(view: ClusterView) -> bool:
    """Return whether some node has settings of its own for gossip or its failure detector."""
    return any(is_gossip_setting(each.setting) for each in view.places.settings)


def find_impatient_voter(view: ClusterView, leader: NodeId) -> NodeId:
    """Return a follower whose election timeout can expire although every heartbeat arrives, or ""."""
    if view.lab is None or not view.places.settings:
        return ""
    heartbeat_us = find_policy(view, leader).raft.heartbeat_us
    for voter in view.lab.voters:
        if voter != leader and find_policy(view, voter).raft.election_min_us <= heartbeat_us:
            return voter
    return ""


def is_majority_too_far(view: ClusterView, leader: NodeId) -> bool:
    """Return whether the leader's election timeout can expire before a majority has responded to a heartbeat."""
    if view.lab is None or view.places == NO_PLACES:
        return False
    raft = find_policy(view, leader).raft
    return raft.election_min_us <= raft.heartbeat_us + view.zones.predict_commit_us(leader, view.lab.voters)


def are_timeouts_too_short(view: ClusterView) -> bool:
    """Return whether the distances or the nodes' own settings can unseat the latest leader without any fault."""
    if not view.leader_terms:
        return False
    leader = view.leader_terms[-1].node
    return bool(find_impatient_voter(view, leader)) or is_majority_too_far(view, leader)
