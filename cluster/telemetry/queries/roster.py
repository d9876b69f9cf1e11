"""Builds the roster: the nodes, their roles and their faults, used to resolve command targets such as `leader`.

The supervisor uses it to run a command, and the dashboard to preview the command, so both select the same nodes.
`leader` is the running node with the highest term that claims leadership, never a paused or crashed one.
"""

from cluster.commands.roster import Roster
from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.telemetry.event_types.servers import FOLLOWER, LEADER
from cluster.telemetry.queries.quorum import faulty_disks
from cluster.telemetry.view import ClusterView

STATE_AGE_MAX_US: Micros = 2 * SECOND


def build_roster(view: ClusterView, draw: int = 0) -> Roster:
    """Build the roster from a view.

    `draw` is a random number that selects the node for the target `any`. The supervisor derives it from the lab's seed.
    """
    replicas = tuple(server.node for server in view.traffic.counts.nodes if server.role == FOLLOWER)
    return Roster(
        nodes=view.lab.nodes if view.lab else (),
        voters=view.lab.voters if view.lab else (),
        down=tuple(node for node, node_view in view.nodes.items() if node_view.process == "down"),
        paused=tuple(node for node, node_view in view.nodes.items() if node_view.process == "paused"),
        leader=find_running_leader(view),
        faults=tuple(view.faults),
        severed=tuple((link.source, link.target) for link in view.plan.links if link.cut),
        diskless=tuple(faulty_disks(view)),
        draw=draw,
        forgotten=view.forgotten,
        replicas=replicas if view.servers else None,
        stopped_followers=list_stopped_followers(view),
        zones=view.zones,
    )


def list_stopped_followers(view: ClusterView) -> tuple[NodeId, ...]:
    """Return the voters, or the servers with a role probe, that are down or paused and did not lead until then."""
    if view.servers:
        members = tuple(server.node for server in view.servers if server.has_role)
    else:
        members = view.lab.voters if view.lab else ()
    stopped = [node for node in members if node in view.nodes and view.nodes[node].process in ("down", "paused")]
    return tuple(node for node in stopped if not _has_stopped_as_leader(view, node))


def _has_stopped_as_leader(view: ClusterView, node: NodeId) -> bool:
    # `leader_terms` follows only the newest leader, but other shards have theirs.
    if any(each.node == node and each.shard and each.role != FOLLOWER for each in view.traffic.counts.nodes):
        return True
    stopped_us = view.nodes[node].since_us
    return any(term.node == node and not 0 < term.resigned_us < stopped_us for term in view.leader_terms)


def current_members(view: ClusterView) -> tuple[NodeId, ...]:
    """Return the Raft voters and learners, including those that a change in progress adds or removes."""
    if view.group is None:
        return view.lab.voters if view.lab else ()
    return (*view.group.membership.members, *view.group.membership.goal)


def find_running_leader(view: ClusterView) -> NodeId | None:
    """Return the running leader with the highest term.

    The nodes' periodic states are also consulted, in case the event that reported a role change was dropped.
    """
    running = {node for node, node_view in view.nodes.items() if node_view.process == "up"}
    claims = [
        (leader_term.term, leader_term.node)
        for leader_term in view.leader_terms
        if not leader_term.ended_us and leader_term.node in running
    ]
    # A node's last state may predate its report of stepping down.
    ended_at = {
        (leader_term.term, leader_term.node): leader_term.ended_us
        for leader_term in view.leader_terms
        if leader_term.ended_us
    }
    for node in sorted(running):
        state = view.nodes[node].state
        if state is not None and state.role == Role.LEADER and state.at_us > ended_at.get((state.term, node), -1):
            claims.append((state.term, node))
    if claims:
        return max(claims)[1]
    # `leader_terms` follows only the newest leader, but other shards keep theirs.
    return next((node for shard, node in find_shard_leaders(view).items() if shard and node in running), None)


def find_shard_leaders(view: ClusterView) -> dict[str, NodeId | None]:
    """Return the current leader of each shard, as the servers' role probes report it. Without shards, the key is ""."""
    counts = view.traffic.counts
    leaders = {
        server.shard: server.node
        for server in counts.nodes
        if server.role == LEADER and server.node not in counts.stale_leaders
    }
    shards = [server.shard for server in counts.nodes if server.shard] or [""]
    return {shard: leaders.get(shard) for shard in shards}


def current_observers(view: ClusterView) -> list[NodeId]:
    """Return the nodes whose failure detector state is current, for counting how many nodes suspect a peer.

    These are the running nodes that reported their state within the last `STATE_AGE_MAX_US`.
    """
    return [
        name
        for name, node in view.nodes.items()
        if node.process == "up" and node.state is not None and view.now_us - node.state.at_us <= STATE_AGE_MAX_US
    ]
