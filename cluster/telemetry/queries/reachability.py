"""Decides which nodes can receive each other's heartbeats. Reports, charts and the story all use this one rule.

A link carries heartbeats only if it is open in both directions. Built-in gossip sends state only in response to the
peer's digests, so a one-way partition silences both sides. Any running built-in node relays heartbeats. A user's
detector may have no relays, so it needs the direct link.

For example, if n1 cannot send to n2, the two still reach each other through n3, until n3 is paused.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence

from cluster.commands.targets import without_port
from cluster.core.types import NodeId
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.view import ClusterView

BlockedPeers = dict[NodeId, frozenset[NodeId]]  # for each node, the peers whose link is blocked in either direction


def list_blocked_links(view: ClusterView) -> list[LinkFault]:
    """Return the links that deliver no message, because of a partition or of total loss."""
    return _list_cuts(view.plan) if view.servers else _list_cuts_and_total_losses(view.plan)


def loses_everything(view: ClusterView, link: LinkFault) -> bool:
    """TCP retransmits what a server's link loses, so there even total loss only delays it."""
    return link.loss >= 1 and not view.servers


@memoize_last
def _list_cuts(plan: FaultPlan) -> list[LinkFault]:
    return [link for link in plan.links if link.cut]


@memoize_last
def _list_cuts_and_total_losses(plan: FaultPlan) -> list[LinkFault]:
    return [link for link in plan.links if link.cut or link.loss >= 1]


@memoize_last  # crashing half of 100 partitioned nodes would otherwise read the same 5,000 links 50 times
def find_blocked_peers(blocked_links: Iterable[LinkFault]) -> BlockedPeers:
    blocked = defaultdict(set)
    for link in blocked_links:
        blocked[without_port(link.source)].add(without_port(link.target))
        blocked[without_port(link.target)].add(without_port(link.source))
    shared = {peers: peers for peers in map(frozenset, blocked.values())}  # identical objects compare fastest
    return {node: shared[frozenset(peers)] for node, peers in blocked.items()}


def find_unreachable(
    view: ClusterView, node: NodeId, cuts: Sequence[BlockedPeers], stopped: Collection[NodeId]
) -> frozenset[NodeId]:
    """Return the peers that `cuts` separate from `node`. Being `stopped` only prevents a node from relaying."""
    unreached = frozenset(view.nodes) - {node} if cuts else frozenset()
    relays = {node}
    while relays and unreached:
        # Halving 100 nodes causes 5,000 suspicions, so the relays that have the same blocked peers are tried once.
        kinds = dict.fromkeys(zip(*[[cut.get(relay, ()) for relay in relays] for cut in cuts], strict=True))
        reached = set().union(*[unreached.difference(*blocked) for blocked in kinds])
        unreached -= reached
        relays = set() if view.has_user_nodes else reached.difference(stopped)
    return unreached
