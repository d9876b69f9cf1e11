"""Determines who leads and whether the cluster can commit writes, for each side of a network partition.

A *side* is a group of nodes that a partition separates from the others; a healthy network has one side. For example, if
five voters are split three to two, the larger side has the status `QUORUM` once it has a leader, and the smaller side
has `NO_QUORUM`. Every screen takes the leader and the quorum from here, so that its parts cannot disagree.

The input is the view. Injected faults are known exactly, whereas the leader and any stalls are taken from the nodes'
reports.
"""

from collections.abc import Collection
from typing import NamedTuple

import msgspec

from cluster.commands.roster import Pair, reachable_both_ways
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.node_settings import find_policy
from cluster.telemetry.queries.reachability import list_blocked_links
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.overload import disk_wait_us, has_injected_disk_delay
from cluster.telemetry.view import ClusterView, NodeView
from cluster.text.phrases import format_count

# The values of `QuorumStatus.status`.
QUORUM = "QUORUM"  # a majority of all voters reaches the leader, has working disks, and is not stalled
NO_WRITES = "NO WRITES"  # the side has the leader and a connected majority, but the leader cannot commit
NO_LEADER = "NO LEADER"  # a majority is connected, but the side has no running leader
NO_QUORUM = "NO QUORUM"  # the side has no connected majority of running voters
# A disk that has not completed a write for this long counts as hung, even without an injected fault.
_DISK_STUCK_US: Micros = 1_000 * MS
# Commits count as stalled after this long without progress, or after four heartbeats if that is longer.
_COMMIT_STALLED_US: Micros = 1_000 * MS


class Tally(NamedTuple):
    """A number of voters, out of `total`."""

    found: int
    total: int

    @property
    def needed(self) -> int:
        return self.total // 2 + 1

    @property
    def is_majority(self) -> bool:
        return self.found >= self.needed

    def __str__(self) -> str:
        return f"{self.found} of {self.total}"


class QuorumStatus(msgspec.Struct, frozen=True):
    """The write availability of one side.

    Attributes:
        status: `QUORUM`, `NO_WRITES`, `NO_LEADER` or `NO_QUORUM`.
        voters: The side's voters that can contribute to a majority. Each is running and connected. With `QUORUM` and
            `NO_WRITES`, that means connected to the leader. If a majority is, each also has a working disk.
        leader: The current leader if it is running on this side, even if it cannot commit.
        reason: Why a connected majority cannot commit or elect a leader, in a few words, or "".
    """

    status: str
    voters: Tally
    leader: NodeId = ""
    reason: str = ""


@memoize_last
def quorum_statuses(view: ClusterView) -> tuple[QuorumStatus, ...]:
    """Return the status of each side. Without a partition there is one side."""
    blocked = blocked_links(view)
    return tuple(_quorum_of_side(view, blocked, frozenset(side)) for side in view.sides or (tuple(view.nodes),))


@memoize_last
def cluster_status(view: ClusterView) -> QuorumStatus:
    """Return the status of the side that is closest to a quorum, with the running leader of any side."""
    sides = quorum_statuses(view)
    best = max(sides, key=lambda side: (side.status != NO_QUORUM, side.voters.found - side.voters.needed))
    return msgspec.structs.replace(best, leader=max(side.leader for side in sides))


def _quorum_of_side(view: ClusterView, blocked: dict[Pair, int], side: frozenset[NodeId]) -> QuorumStatus:
    """Return the status of one side, checking connectivity, the leader, disks and commit progress in that order."""
    state = current_leader(view)
    leader = state.node if state and state.node in side and is_running(view.nodes[state.node]) else ""
    connected = _largest_group_among(view, [voter for voter in running_voters(view) if voter in side], blocked)
    if not (voters := count_voters(view, connected)).is_majority:
        return QuorumStatus(NO_QUORUM, voters, leader)
    if state and leader:
        connected = reachable_voters(view, blocked, leader)
        if not has_quorum_contact(view, state):
            return QuorumStatus(NO_WRITES, count_voters(view, connected), leader, f"no majority responds to {leader}")
    # A vote, like an entry, counts once it is on disk.
    writable = [voter for voter in connected if has_working_disk(view, voter)]
    if not leader:  # the best-connected voter may be unable to campaign
        connected = [voter for voter in running_voters(view) if voter in side]
        writable = _largest_group_among(view, [voter for voter in connected if has_working_disk(view, voter)], blocked)
    if not (voters := count_voters(view, writable)).is_majority:
        reason = _describe_disk_failure(view, [voter for voter in connected if not has_working_disk(view, voter)])
        return QuorumStatus(NO_WRITES if leader else NO_LEADER, voters, leader, reason)
    if not leader:
        return QuorumStatus(NO_LEADER, voters)
    since_us = view.commit_progress.since_us
    waited_us = lab_us(view, view.now_us) - lab_us(view, since_us) if since_us else 0  # in lab time
    stalled_us = max(_COMMIT_STALLED_US, 4 * (view.lab.heartbeat_us if view.lab else 0))
    if waited_us >= stalled_us + view.zones.predict_commit_us(leader, voters_of(view)):
        return QuorumStatus(NO_WRITES, voters, leader, f"nothing committed for {waited_us // SECOND} s")
    return QuorumStatus(QUORUM, voters, leader)


def _largest_group_among(view: ClusterView, voters: list[NodeId], blocked: dict[Pair, int]) -> list[NodeId]:
    """Compute `largest_voter_group` for a subset of the voters."""
    if not blocked:
        return voters
    groups = (reachable_both_ways(voter, voters, blocked) for voter in voters)
    return max(groups, key=lambda group: (count_voters(view, group).is_majority, len(group)), default=[])


def has_quorum_contact(view: ClusterView, leader: NodeState) -> bool:
    """Return whether the leader is running and connected to a majority, which has responded recently."""
    # Check-quorum allows the longest election timeout.
    limit_us = find_policy(view, leader.node).raft.election_max_us if view.lab else 0
    return (
        is_running(view.nodes[leader.node])
        and (leader.quorum_age_us <= limit_us or _has_committed_within(view, leader, limit_us))
        and count_reachable_voters(view, leader.node).is_majority
    )


def _has_committed_within(view: ClusterView, leader: NodeState, limit_us: Micros) -> bool:
    """Under packet loss, one response can complete a majority whose other responses are much older."""
    progress = view.commit_progress
    if progress.term != leader.term or not progress.advanced_us:
        return False
    return lab_us(view, leader.at_us) - lab_us(view, progress.advanced_us) < limit_us


def has_working_disk(view: ClusterView, node: NodeId) -> bool:
    """Return whether the node's disk is neither faulted nor stalled."""
    return node not in faulty_disks(view) and disk_wait_us(view, node) < _DISK_STUCK_US


def faulty_disks(view: ClusterView) -> dict[NodeId, str]:
    """Map each node whose disk is made to hang or fail to the fault's mode, "hang" or "fail"."""
    return {fault.node: fault.disk for fault in view.plan.nodes if fault.disk in ("hang", "fail")}


def _describe_disk_failure(view: ClusterView, nodes: list[NodeId]) -> str:
    """Return a reason such as "2 disks hang". The disks "fail" if all of their injected faults cause errors."""
    if not any(has_injected_disk_delay(view, node) for node in nodes):
        return "this machine's disk is slow"
    modes = {mode for node, mode in faulty_disks(view).items() if node in nodes}
    verb = "fail" if modes == {"fail"} else "hang"
    return f"{format_count(len(nodes), 'disk')} {verb}{'s' if len(nodes) == 1 else ''}"


def voters_of(view: ClusterView) -> tuple[NodeId, ...]:
    return view.lab.voters if view.lab else ()


def quorum_size(view: ClusterView) -> int:
    """Return the size of a majority of all voters, reachable or not."""
    return len(voters_of(view)) // 2 + 1


def _voter_sets(view: ClusterView, nodes: Collection[NodeId]) -> tuple[tuple[NodeId, ...], ...]:
    """Return the sets of voters of the newest configuration that one of `nodes` has in its log."""
    group = view.group
    if group is None:
        return (voters_of(view),)
    if not group.is_committed and view.committed_group is not None and group.node not in nodes:
        states = (node.state for name, node in view.nodes.items() if name in nodes)
        if not any(state is not None and state.last_index >= group.index for state in states):
            return view.committed_group.membership.voter_sets
    return (voters_of(view), group.membership.outgoing) if group.membership.is_joint else (voters_of(view),)


def count_voters(view: ClusterView, nodes: Collection[NodeId]) -> Tally:
    """Count the voters among `nodes`. Joint consensus needs two majorities, so count the one that is harder to get."""
    tallies = (Tally(len({*voters}.intersection(nodes)), len(voters)) for voters in _voter_sets(view, nodes))
    return min(tallies, key=lambda tally: tally.found - tally.needed)


def running_voters(view: ClusterView) -> list[NodeId]:
    """Return the running nodes that vote in the newest configuration, or in the committed one."""
    voter_sets = (*_voter_sets(view, view.nodes), *_voter_sets(view, ()))
    voters = dict.fromkeys(voter for voters in voter_sets for voter in voters)
    return [voter for voter in voters if voter in view.nodes and is_running(view.nodes[voter])]


def is_running(node: NodeView) -> bool:
    return node.process == "up"


@memoize_last
def current_leader(view: ClusterView) -> NodeState | None:
    """Return the last reported state of the highest-term leader that is running or paused.

    Once a majority has moved to a later term, a leader is stale, even if its successor has crashed.
    """
    leading = [
        node.state
        for node in view.nodes.values()
        if node.state is not None and node.state.role == "leader" and node.process in ("up", "paused")
    ]
    leader = max(leading, key=lambda state: state.term, default=None)
    if leader is None:
        return None
    ahead = [name for name, node in view.nodes.items() if node.state is not None and node.state.term > leader.term]
    return None if count_voters(view, ahead).is_majority else leader


@memoize_last
def blocked_links(view: ClusterView) -> dict[Pair, int]:
    """Map each `(source, target)` link that delivers no message to the ID of its fault."""
    return {(link.source, link.target): link.fault_id for link in list_blocked_links(view)}


def reachable_voters(view: ClusterView, blocked: dict[Pair, int], node: NodeId) -> list[NodeId]:
    """Return the running voters that `node` reaches in both directions, including itself if it is one."""
    return reachable_both_ways(node, running_voters(view), blocked)


def count_reachable_voters(view: ClusterView, node: NodeId) -> Tally:
    return count_voters(view, reachable_voters(view, blocked_links(view), node))


def largest_voter_group(view: ClusterView, blocked: dict[Pair, int]) -> list[NodeId]:
    """Return the best-connected running voter, together with the running voters that it reaches in both directions.

    The other members need not reach each other, just as a leader's followers need not.
    """
    return _largest_group_among(view, running_voters(view), blocked)
