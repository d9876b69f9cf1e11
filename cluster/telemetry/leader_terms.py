"""Maintains the leadership history (`ClusterView.reigns`) from the role changes that nodes report."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import RoleTaken
from cluster.telemetry.view import LEADER_TERMS_MAX, ClusterView, LeaderTerm


def end_leader_terms(view: ClusterView, at_us: Micros, over: Callable[[LeaderTerm], bool]) -> ClusterView:
    """End, at `at_us`, every open leader term for which `over` is true."""
    reigns = tuple(replace(r, ended_us=at_us) if not r.ended_us and over(r) else r for r in view.reigns)
    return view if reigns == view.reigns else replace(view, reigns=reigns)


def resign(view: ClusterView, node: NodeId, at_us: Micros, why: str) -> ClusterView:
    """Record that the node stepped down. Return the same view if it already had, or never led."""
    place = next((place for place in range(len(view.reigns) - 1, -1, -1) if view.reigns[place].node == node), -1)
    if place < 0 or view.reigns[place].resigned_us or view.reigns[place].began_us > at_us:
        return view
    resigned = replace(view.reigns[place], resigned_us=at_us, why=why)
    return replace(view, reigns=(*view.reigns[:place], resigned, *view.reigns[place + 1 :]))


def was_paused(view: ClusterView, node: NodeId, at_us: Micros) -> bool:
    """Return whether the node's process was paused at `at_us`, according to the retained log."""
    known = ("START", "UP", "PAUSE", "DOWN")
    last = next(
        (line for line in reversed(view.log) if line.node == node and line.kind in known and line.at_us <= at_us), None
    )
    return last is not None and last.kind == "PAUSE"


def begin_leader_term(view: ClusterView, event: RoleTaken) -> ClusterView:
    """Insert a leader term in order of start time, whatever the arrival order. Each term ends when the next starts."""
    at_us = event.at_us
    before = [
        replace(leader_term, ended_us=at_us) if not 0 < leader_term.ended_us <= at_us else leader_term
        for leader_term in view.reigns
        if leader_term.began_us <= at_us
    ]
    after = [leader_term for leader_term in view.reigns if leader_term.began_us > at_us]
    leader_term = LeaderTerm(
        node=event.node, term=event.term, began_us=at_us, ended_us=after[0].began_us if after else 0
    )
    return replace(
        view, reigns=(*before, leader_term, *after)[-LEADER_TERMS_MAX:], leader_terms_total=view.leader_terms_total + 1
    )
