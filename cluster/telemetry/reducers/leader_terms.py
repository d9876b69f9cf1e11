"""Maintains the history of leader terms (`ClusterView.leader_terms`) from the role changes that nodes report.

A leader term has two end times, which differ for a partitioned leader that has not yet noticed its successor:
- It has *ended* once a successor is elected, or the leader steps down or exits.
- The leader has *resigned* only once it steps down or exits.
"""

from collections.abc import Callable

from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import RoleReported
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.report_interval import report_interval_us
from cluster.telemetry.view import LEADER_TERMS_MAX, ClusterView, LeaderTerm


def end_leader_terms(view: ClusterView, at_us: Micros, should_end: Callable[[LeaderTerm], bool]) -> ClusterView:
    """End, at `at_us`, every leader term that has not ended yet and for which `should_end` is true."""
    leader_terms = tuple(
        replace(term, ended_us=at_us) if not term.ended_us and should_end(term) else term for term in view.leader_terms
    )
    return view if leader_terms == view.leader_terms else replace(view, leader_terms=leader_terms)


def record_resignation(view: ClusterView, node: NodeId, at_us: Micros, reason: str) -> ClusterView:
    """Record that the node stepped down. Return the same view if it has already resigned or was never a leader."""
    index = next(
        (index for index in range(len(view.leader_terms) - 1, -1, -1) if view.leader_terms[index].node == node), -1
    )
    if index < 0 or view.leader_terms[index].resigned_us or view.leader_terms[index].began_us > at_us:
        return view
    resigned = replace(
        view.leader_terms[index], resigned_us=at_us, reason=reason, stalled_us=_measure_stall_us(view, node, at_us)
    )
    return replace(view, leader_terms=(*view.leader_terms[:index], resigned, *view.leader_terms[index + 1 :]))


def _measure_stall_us(view: ClusterView, node: NodeId, at_us: Micros) -> Micros:
    """Return for how long a leader has had no quorum contact or no commit, or 0 if that is within the usual delays."""
    state = view.nodes[node].state if node in view.nodes else None
    if view.lab is None or state is None or state.quorum_age_us < 0:
        return 0
    stalled_us = state.quorum_age_us + lab_duration_us(view, state.at_us, at_us)
    if view.commit_progress.since_us and view.commit_progress.term == state.term:
        stalled_us = max(stalled_us, lab_duration_us(view, view.commit_progress.since_us, at_us))
    # The last report of a healthy leader is up to one interval old, and its last contact up to one heartbeat older.
    return stalled_us if stalled_us > report_interval_us(len(view.nodes)) + view.lab.election_min_us else 0


def was_paused(view: ClusterView, node: NodeId, at_us: Micros) -> bool:
    """Return whether the node's process was paused at `at_us`, according to the event lines in `view.log`."""
    process_kinds = ("START", "UP", "PAUSE", "DOWN")
    last = next(
        (
            line
            for line in reversed(view.log)
            if line.node == node and line.kind in process_kinds and line.at_us <= at_us
        ),
        None,
    )
    return last is not None and last.kind == "PAUSE"


def begin_leader_term(view: ClusterView, event: RoleReported) -> ClusterView:
    """Add the leader term that `event` starts.

    Events can arrive out of order, so the term is inserted by its start time. Each term ends at the latest when the
    next one starts.
    """
    at_us = event.at_us
    before = [
        replace(leader_term, ended_us=at_us) if not 0 < leader_term.ended_us <= at_us else leader_term
        for leader_term in view.leader_terms
        if leader_term.began_us <= at_us
    ]
    after = [leader_term for leader_term in view.leader_terms if leader_term.began_us > at_us]
    leader_term = LeaderTerm(
        node=event.node, term=event.term, began_us=at_us, ended_us=after[0].began_us if after else 0
    )
    return replace(
        view,
        leader_terms=(*before, leader_term, *after)[-LEADER_TERMS_MAX:],
        leader_terms_total=view.leader_terms_total + 1,
    )
