"""Determines whether the cluster can commit writes, separately for each side of a network partition.

A *side* is a group of nodes that a partition separates from the others; a healthy network has one side. For example, if
five voters are split three to two, the larger side has the status `QUORUM` once it has a leader, and the smaller side
has `NO_QUORUM`. All screens use this result.

The input is the view. Injected faults are known exactly, whereas the leader and any stalls are taken from the nodes'
reports.
"""

from __future__ import annotations

import msgspec

from cluster.commands.roster import Pair, reachable_both_ways
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.memoize import memoize_last
from cluster.telemetry.overload import disk_wait_us
from cluster.telemetry.view import ClusterView, NodeView
from cluster.text.phrases import format_count

# The values of `QuorumStatus.status`.
QUORUM = "QUORUM"  # a majority of all voters reaches the leader, has working disks, and is not stalled
NO_WRITES = "NO WRITES"  # a majority reaches the leader, but too few disks work or commits have stalled
NO_LEADER = "NO LEADER"  # a majority is connected, but no leader reaches a majority
NO_QUORUM = "NO QUORUM"  # the side has no connected majority of running voters
# A disk that has not completed a write for this long counts as hung, even without an injected fault.
_DISK_STUCK_US: Micros = 1_000 * MS
# Commits count as stalled after this long without progress, or after four heartbeats if that is longer.
_COMMIT_STALLED_US: Micros = 1_000 * MS


class QuorumStatus(msgspec.Struct, frozen=True):
    """The write availability of one side.

    Attributes:
        status: `QUORUM`, `NO_WRITES`, `NO_LEADER` or `NO_QUORUM`.
        usable_voter_count: The number of the side's voters that can contribute to a majority. Each must be running and
            connected (to the leader, if `leader` is set). Except with `NO_QUORUM`, each also needs a working disk.
        reason: A short reason for `NO_WRITES`; otherwise "".
    """

    status: str
    usable_voter_count: int
    leader: NodeId = ""
    reason: str = ""


@memoize_last
def quorum_statuses(view: ClusterView) -> tuple[QuorumStatus, ...]:
    """Return the status of each side. Without a partition there is one side."""
    blocked = blocked_links(view)
    return tuple(_quorum_of_side(view, blocked, frozenset(side)) for side in view.sides or (tuple(view.nodes),))


def _quorum_of_side(view: ClusterView, blocked: dict[Pair, int], side: frozenset[NodeId]) -> QuorumStatus:
    """Return the status of one side, checking connectivity, the leader, disks and commit progress in that order."""
    needed = quorum_size(view)
    running_voters = [voter for voter in voters_of(view) if voter in side and is_running(view.nodes[voter])]
    connected = _largest_group_among(running_voters, blocked)
    if len(connected) < needed:
        return QuorumStatus(NO_QUORUM, len(connected))
    leader = _find_leader_among(view, side)
    reachable = reachable_both_ways(leader.node, running_voters, blocked) if leader is not None else []
    if leader is None or len(reachable) < needed:
        # A vote counts once it is on disk.
        return QuorumStatus(NO_LEADER, sum(has_working_disk(view, voter) for voter in connected))
    writable = [voter for voter in reachable if has_working_disk(view, voter)]
    if len(writable) < needed:
        stuck = len(reachable) - len(writable)
        return QuorumStatus(
            NO_WRITES,
            len(writable),
            leader.node,
            f"{format_count(stuck, 'disk')} {_describe_disk_failure(view, reachable)}",
        )
    since_us = view.commit_progress.since_us
    waited_us = lab_us(view, view.now_us) - lab_us(view, since_us) if since_us else 0  # in lab time
    if waited_us >= max(_COMMIT_STALLED_US, 4 * (view.lab.heartbeat_us if view.lab else 0)):
        return QuorumStatus(NO_WRITES, len(writable), leader.node, f"nothing committed for {waited_us // SECOND} s")
    return QuorumStatus(QUORUM, len(writable), leader.node)


def _largest_group_among(voters: list[NodeId], blocked: dict[Pair, int]) -> list[NodeId]:
    """Compute `largest_voter_group` for a subset of the voters."""
    if not blocked:
        return voters
    return max((reachable_both_ways(voter, voters, blocked) for voter in voters), key=len, default=[])


def _find_leader_among(view: ClusterView, side: frozenset[NodeId]) -> NodeState | None:
    leading = [
        state
        for name in side
        if is_running(node := view.nodes[name]) and (state := node.state) is not None and state.role == "leader"
    ]
    return max(leading, key=lambda state: state.term, default=None)


def has_working_disk(view: ClusterView, node: NodeId) -> bool:
    """Return whether the node's disk is neither faulted nor stalled."""
    return node not in faulty_disks(view) and disk_wait_us(view, node) < _DISK_STUCK_US


def faulty_disks(view: ClusterView) -> dict[NodeId, str]:
    """Map each node whose disk is made to hang or fail to the fault's mode, "hang" or "fail"."""
    return {fault.node: fault.disk for fault in view.plan.nodes if fault.disk in ("hang", "fail")}


def _describe_disk_failure(view: ClusterView, nodes: list[NodeId]) -> str:
    """Return the verb for a reason such as "2 disks fail" or "2 disks hang".

    The verb is "fail" if `nodes` have injected disk faults and all of them cause errors. Otherwise it is "hang".
    """
    modes = {mode for node, mode in faulty_disks(view).items() if node in nodes}
    return "fail" if modes == {"fail"} else "hang"


def voters_of(view: ClusterView) -> tuple[NodeId, ...]:
    return view.lab.voters if view.lab else ()


def quorum_size(view: ClusterView) -> int:
    """Return the size of a majority of all voters, reachable or not."""
    return len(voters_of(view)) // 2 + 1


def is_running(node: NodeView) -> bool:
    return node.process == "up"


@memoize_last
def current_leader(view: ClusterView) -> NodeState | None:
    """Return the last reported state of the highest-term leader that is running or paused."""
    leading = [
        node.state
        for node in view.nodes.values()
        if node.state is not None and node.state.role == "leader" and node.process in ("up", "paused")
    ]
    return max(leading, key=lambda state: state.term, default=None)


def leader_of_side(view: ClusterView, side_index: int) -> NodeState | None:
    """Return the last reported state of one side's highest-term leader, even if another side has a newer leader."""
    leading = [
        node.state
        for node in view.nodes.values()
        if node.side == side_index and node.state is not None and node.state.role == "leader" and node.process != "down"
    ]
    return max(leading, key=lambda state: state.term, default=None)


def blocked_links(view: ClusterView) -> dict[Pair, int]:
    """Map each blocked `(source, target)` link to the ID of its fault."""
    return {(link.source, link.target): link.fault_id for link in view.plan.links if link.cut}


def reachable_voters(view: ClusterView, blocked: dict[Pair, int], node: NodeId) -> list[NodeId]:
    """Return the running voters that `node` reaches in both directions, including itself if it is one."""
    return reachable_both_ways(node, [voter for voter in voters_of(view) if is_running(view.nodes[voter])], blocked)


def largest_voter_group(view: ClusterView, blocked: dict[Pair, int]) -> list[NodeId]:
    """Return the best-connected running voter, together with the running voters that it reaches in both directions.

    The other members need not reach each other, just as a leader's followers need not.
    """
    return _largest_group_among([voter for voter in voters_of(view) if is_running(view.nodes[voter])], blocked)
