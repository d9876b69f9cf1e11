"""Finds the nodes that a monitor must not judge, because the user turned the monitored safeguard off at them.

Raft is safe without pre-vote and check-quorum, so `set pre_vote off at n3` is a choice and no bug. The node stays
exempt after an `undo`, since its reports from before can still arrive.
"""

from cluster.core.policy import Policy
from cluster.core.types import NodeId
from cluster.telemetry.events import PlacesChanged


def list_nodes_without(safeguard: str, event: PlacesChanged) -> set[NodeId]:
    nodes = {each.node for each in event.places.settings}
    return {node for node in nodes if not getattr(event.places.policy_of(node, Policy()).raft, safeguard)}
