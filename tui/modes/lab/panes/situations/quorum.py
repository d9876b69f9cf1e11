"""The rules about a missing quorum, and a leader that is missing, stale or unable to commit."""

from cluster.telemetry.queries.node_settings import find_policy
from cluster.telemetry.queries.quorum import (
    NO_LEADER,
    NO_QUORUM,
    NO_WRITES,
    blocked_links,
    cluster_status,
    count_reachable_voters,
    count_voters,
    current_leader,
    faulty_disks,
    has_quorum_contact,
    running_voters,
)
from cluster.telemetry.reducers import overload
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.situations.phrases import DISK_STALLED_US, list_stale_leaders, require_leader
from tui.modes.lab.panes.situations.settings import describe_short_timeout
from tui.state import Span
from tui.widgets.drawing.spans import count


def narrate_too_few_voters(view: ClusterView) -> Span | None:
    running = count_voters(view, running_voters(view))
    if running.is_majority:
        return None
    missing = running.needed - running.found
    more = "1 more voter recovers" if missing == 1 else f"{missing} more voters recover"
    return Span(
        f"Quorum lost: {running} voters running, {running.needed} needed. Writes cannot commit until {more}.", "bad"
    )


def narrate_no_connected_majority(view: ClusterView) -> Span | None:
    quorum = cluster_status(view)
    if quorum.status != NO_QUORUM:
        return None
    outcome = f"Leader {quorum.leader} cannot commit, and no other" if quorum.leader else "No leader"
    return Span(
        f"Quorum lost: the largest connected group has {quorum.voters} voters, {quorum.voters.needed} needed. "
        f"{outcome} can be elected.",
        "bad",
    )


def narrate_leader_cut_off(view: ClusterView) -> Span | None:
    """Report a running leader that has lost its quorum, while a majority is connected."""
    leader = current_leader(view)
    if leader is None or not cluster_status(view).leader or has_quorum_contact(view, leader):
        return None
    reachable = count_reachable_voters(view, leader.node)
    problem = "gets no response from a majority" if reachable.is_majority else f"reaches only {reachable} voters"
    outlook = (
        "Without check-quorum, it does not step down."
        if not find_policy(view, leader.node).raft.check_quorum
        else "It steps down after one election timeout without a quorum."
    )
    return Span(f"Leader {leader.node} (term {leader.term}) {problem} and cannot commit. {outlook}", "warn")


def narrate_leaderless(view: ClusterView) -> Span | None:
    quorum = cluster_status(view)
    if quorum.status != NO_LEADER:
        return None
    if not quorum.voters.is_majority:
        reach = " and reach a candidate" if blocked_links(view) else ""
        return Span(
            f"No leader can be elected: {'only ' if quorum.voters.found else ''}{quorum.voters} voters can write "
            f"their vote to disk{reach}, {quorum.voters.needed} needed.",
            "bad",
        )
    if (paused := current_leader(view)) is not None:
        return Span(
            f"Leader {paused.node} (term {paused.term}) is paused. "
            "Without its heartbeats, the followers start an election.",
            "warn",
        )
    if view.leader_terms and (problem := describe_short_timeout(view, view.leader_terms[-1].node)):
        return Span(f"No leader. {problem}", "warn")
    return Span("No leader. The first voter whose election timeout expires starts an election.", "warn")


def narrate_no_write_commits(view: ClusterView) -> Span | None:
    """Report a leader that has quorum contact but cannot persist writes."""
    quorum = cluster_status(view)
    if quorum.status != NO_WRITES:
        return None
    leader = require_leader(view)
    text = f"Writes are stalled under leader {leader.node}: {quorum.reason}."
    if not quorum.voters.is_majority:
        text += f" {quorum.voters} voters can write to disk, {quorum.voters.needed} needed."
    if leader.last_index > leader.commit:
        text += f" {count(leader.last_index - leader.commit, 'write')} pending, none lost."
    return Span(text, "bad")


def narrate_stale_leader(view: ClusterView) -> Span | None:
    """Report a leader that has not yet seen the newer term."""
    stale = list_stale_leaders(view)
    if not stale:
        return None
    node = view.nodes[stale[0]]
    assert node.state is not None
    reachable = count_reachable_voters(view, node.node)
    cause = (
        "A majority is in a later term"
        if reachable.is_majority
        else f"It reaches {reachable} voters and needs {reachable.needed}"
    )
    return Span(
        f"{node.node} is a stale leader from term {node.state.term}. {cause}, so writes sent to it cannot commit.",
        "warn",
    )


def narrate_leader_disk_stalled(view: ClusterView) -> Span | None:
    """Report a late write of the leader. Only a write that cannot complete is certain to make it step down."""
    leader = require_leader(view).node
    if overload.disk_wait_us(view, leader) <= DISK_STALLED_US:
        return None
    if leader in faulty_disks(view):
        return Span(
            f"Leader {leader} has a stalled disk. Only its followers persist writes, and it will step down.", "warn"
        )
    if overload.has_injected_disk_delay(view, leader):
        return None  # a sentence would come and go with each slow write, and a later rule names the fault
    return Span(f"This machine's disk is slow, and delays the writes of leader {leader}. No fault causes that.", "warn")
