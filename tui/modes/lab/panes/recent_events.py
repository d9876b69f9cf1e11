"""Describes a recent leader change for the lab screens: a gap without a leader, or an overlap of two leaders.

Both are too brief to see live, so the description stays on screen for a few seconds.
"""

from itertools import pairwise
from typing import NamedTuple

from cluster.core.types import SECOND, Micros
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.reducers.leader_terms import was_paused
from cluster.telemetry.view import ClusterView, LeaderTerm, ProcessChange
from cluster.text.event_phrases import format_election
from tui.widgets.drawing.spans import duration

SHOWN_FOR_US: Micros = 5 * SECOND


class _LeaderChange(NamedTuple):
    """A gap or overlap that ended at `ended_us`. `outcome` says how it ended, such as by an election."""

    ended_us: Micros
    description: str
    outcome: str


def describe_recent_leader_change(view: ClusterView, *, brief: bool = False) -> str:
    """Describe a recent gap or overlap of leaders, or return "". `brief` omits how it ended.

    Example: `n4 and n5 were both leader for 160 ms; n5 stepped down: no majority answered for 300 ms`.
    """
    if view.closed:
        return ""
    incidents = [
        incident
        for old, new in pairwise(view.leader_terms[-8:])
        for incident in _describe_gap_or_overlap(view, old, new)
    ]
    at_us, event, ending = max(incidents, default=(0, "", ""))
    if not (event and 0 <= view.now_us - at_us < SHOWN_FOR_US):
        return ""
    return event if brief else f"{event}; {ending}"


def _describe_gap_or_overlap(view: ClusterView, old: LeaderTerm, new: LeaderTerm) -> list[_LeaderChange]:
    """Describe the gap or overlap between two consecutive leader terms. Return [] if there was neither."""
    if old.ended_us < new.began_us:
        return [_LeaderChange(new.began_us, _describe_gap(view, old, new), f"{new.node} {format_election(new.term)}")]
    # A busy supervisor notices an exit late, so that the leader may have been dead before its successor's election.
    has_exited = ProcessChange(old.resigned_us, old.node, "down") in view.process_changes
    if old.resigned_us > new.began_us and old.node != new.node and not has_exited:
        if was_paused(view, old.node, new.began_us):
            return [
                _LeaderChange(
                    old.resigned_us,
                    f"{old.node} was paused while {new.node} took over",
                    f"{old.node} resumed and stepped down: {old.reason}",
                )
            ]
        overlap = _format_lab_duration(view, lab_duration_us(view, new.began_us, old.resigned_us))
        return [
            _LeaderChange(
                old.resigned_us,
                f"{new.node} and {old.node} were both leader for {overlap}",
                f"{old.node} stepped down: {old.reason}",
            )
        ]
    return []


def _describe_gap(view: ClusterView, old: LeaderTerm, new: LeaderTerm) -> str:
    """Describe the whole failover that `new` ended, which can be much longer than the time without any leader."""
    # A leader that is cut off keeps its role for an election timeout.
    kind = "working leader" if old.stalled_us else "leader"
    timeout_us = 2 * view.lab.election_min_us if view.lab else 0
    for earlier in reversed(view.leader_terms[: view.leader_terms.index(old)]):
        # A leader that worked for less than an election timeout did not end the failover before it.
        if lab_duration_us(view, old.began_us, old.ended_us) - old.stalled_us >= timeout_us:
            break
        old = earlier
        kind = "stable leader"
    failover_us = old.stalled_us + lab_duration_us(view, old.ended_us, new.began_us)
    return f"no {kind} for {_format_lab_duration(view, failover_us)}"


def _format_lab_duration(view: ClusterView, duration_us: Micros) -> str:
    return duration(duration_us) + (" of lab time" if view.plan.pace < 1 else "")
