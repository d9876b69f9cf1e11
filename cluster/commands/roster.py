"""Resolves target expressions such as `leader` or `minority` to nodes, using a `Roster`: a snapshot of the cluster.

The meaning of `leader` changes as the cluster does, but the same roster always gives the same result. That includes the
random target `any`, whose random number is part of the roster (`Roster.draw`).
"""

from collections.abc import Container, Iterable

import msgspec

from cluster.commands.targets import Targets, find_zone_name, is_client_or_port, without_port
from cluster.commands.words import did_you_mean
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.errors import UsageError
from cluster.core.types import NodeId, node_number, sorted_by_number

Pair = tuple[NodeId, NodeId]  # a directed link: (source, target)


class Roster(msgspec.Struct, frozen=True, kw_only=True):
    """A snapshot of the cluster's nodes, roles and faults.

    Attributes:
        faults: The IDs of the active faults.
        severed: The directed links that a partition blocks.
        diskless: The nodes that cannot write to disk, because a fault makes the disk hang or fail.
        draw: A random number that selects the node for `any`: `running[draw % len(running)]`.
        forgotten: The former nodes that the `forget` command removed from `nodes`.
        replicas: The servers whose role probe reports a follower, or None if the nodes are not servers.
        stopped_followers: The nodes that were followers when they went down or were paused.
    """

    nodes: tuple[NodeId, ...]
    voters: tuple[NodeId, ...]
    down: tuple[NodeId, ...] = ()
    paused: tuple[NodeId, ...] = ()
    leader: NodeId | None = None
    faults: tuple[int, ...] = ()
    severed: tuple[Pair, ...] = ()
    diskless: tuple[NodeId, ...] = ()
    draw: int = 0
    forgotten: tuple[NodeId, ...] = ()
    replicas: tuple[NodeId, ...] | None = None
    stopped_followers: tuple[NodeId, ...] = ()
    zones: Zones = NO_ZONES

    @property
    def running(self) -> tuple[NodeId, ...]:
        """The nodes that are neither down nor paused."""
        return tuple(node for node in self.nodes if node not in self.down and node not in self.paused)

    @property
    def next_node(self) -> NodeId:
        """The name that the next new node would get."""
        return f"n{max(map(node_number, self.nodes), default=0) + 1}"

    @property
    def quorum(self) -> int:
        return len(self.voters) // 2 + 1


def reachable_both_ways(node: NodeId, others: Iterable[NodeId], blocked: Container[Pair]) -> list[NodeId]:
    """Return the nodes in `others` that `node` reaches in both directions, including `node` if it is listed."""
    return [
        other for other in others if other == node or ((node, other) not in blocked and (other, node) not in blocked)
    ]


def resolve(targets: Targets, roster: Roster, named: Iterable[NodeId] = ()) -> tuple[NodeId, ...]:
    """Return the nodes that `targets` name, in order and without duplicates.

    `named` holds the nodes that appear elsewhere in the same command. The target `rest` means all nodes that are in
    neither `targets` nor `named`. Raise `UsageError` for an unknown node or a role that is currently empty.
    """
    found: list[NodeId] = []
    for atom in targets:
        if atom != "rest":
            found += [node for node in _resolve_target(atom, roster) if node not in found]
    if "rest" not in targets:
        return tuple(found)
    taken = set(map(without_port, (*found, *named)))
    if not taken:
        raise UsageError("'rest' means all other nodes: specify at least one other target")
    rest = [node for node in roster.nodes if node not in taken]
    if not rest and not found:
        raise UsageError("'rest' is empty: every node is already named")
    return tuple(found + rest)


def resolve_one(target: str, roster: Roster) -> NodeId:
    """Return the node that `target` names. For a zone, that is its first running voter, if it has one."""
    nodes = resolve((target,), roster)
    if find_zone_name(target):
        return min(nodes, key=lambda node: (node not in roster.running, node not in roster.voters))
    if len(nodes) > 1:
        raise UsageError(f"expected one node, but '{target}' means {len(nodes)}")
    return nodes[0]


def _resolve_target(target: str, roster: Roster) -> tuple[NodeId, ...]:
    if is_client_or_port(target):  # the parser has checked that the lab has it
        return (target,)
    if zone := find_zone_name(target):
        nodes = tuple(node for node in roster.zones.nodes_in(zone) if node in roster.nodes)
        return _require_nodes(nodes, f"every node in {zone} was forgotten")
    word, plus, offset = target.partition("+")
    if plus:
        return (_resolve_leader_offset(int(offset), roster),)
    word, dot, position = target.partition(".")
    if dot:
        return (_resolve_nth_follower(int(position), roster),)
    match word:
        case "leader":
            return (_resolve_leader(roster),)
        case "followers":
            return _require_nodes(list_running_followers(roster), "no follower is running")
        case "any":
            running = _require_nodes(roster.running, "no node is running")
            return (running[roster.draw % len(running)],)
        case "minority":
            return _require_nodes(
                _resolve_minority(roster),
                f"'minority' is empty: it needs at least 3 voters, but the cluster has {len(roster.voters)}",
            )
        case "majority":
            minority = _resolve_minority(roster)
            return tuple(node for node in roster.voters if node not in minority)
        case "all":
            return roster.nodes
    return (_require_node(target, roster),)


def _require_node(target: str, roster: Roster) -> NodeId:
    if target in roster.forgotten:
        raise UsageError(f"{target} was forgotten: run 'add {target}' to start it again")
    if target not in roster.nodes:
        raise UsageError(
            f"unknown node {target}{did_you_mean(target, roster.nodes)}: {_describe_existing_nodes(roster.nodes)}"
        )
    return target


def _describe_existing_nodes(nodes: tuple[NodeId, ...]) -> str:
    if not nodes:
        return "the lab has no nodes"
    ordered = sorted_by_number(nodes)
    return f"the nodes are {ordered[0]} to {ordered[-1]}" if len(ordered) > 3 else f"the nodes are {', '.join(ordered)}"


def _require_nodes(nodes: tuple[NodeId, ...], error_message: str) -> tuple[NodeId, ...]:
    if not nodes:
        raise UsageError(error_message)
    return nodes


def _resolve_leader(roster: Roster) -> NodeId:
    if roster.leader is None:
        raise UsageError("there is no leader: name a node, or wait for an election")
    return roster.leader


def list_running_followers(roster: Roster) -> tuple[NodeId, ...]:
    running = roster.running
    candidates = roster.voters if roster.replicas is None else roster.replicas
    return tuple(node for node in candidates if node in running and node != roster.leader)


def _resolve_nth_follower(position: int, roster: Roster) -> NodeId:
    followers = _require_nodes(list_running_followers(roster), "no follower is running")
    if position > len(followers):
        raise UsageError(f"no node matches 'followers.{position}' (running followers: {', '.join(followers)})")
    return followers[position - 1]


def _resolve_leader_offset(offset: int, roster: Roster) -> NodeId:
    """Return the node for the target `leader+OFFSET`: the voter that many places after the leader."""
    leader = _resolve_leader(roster)
    if leader not in roster.voters:
        raise UsageError(f"leader {leader} is not a voter: name a node instead")
    return roster.voters[(roster.voters.index(leader) + offset) % len(roster.voters)]


def _resolve_minority(roster: Roster) -> tuple[NodeId, ...]:
    """Return the largest set of voters that can fail without losing quorum.

    The set starts with the leader, because the leader's failure is the most interesting case.
    """
    first = roster.voters.index(roster.leader) if roster.leader in roster.voters else 0
    ring = roster.voters[first:] + roster.voters[:first]
    return ring[: len(roster.voters) - roster.quorum]
