"""Who led when, from what nodes announce."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import RoleTaken
from cluster.telemetry.view import LEADER_TERMS_MAX, ClusterView, LeaderTerm


def end_leader_terms(view: ClusterView, at_us: Micros, over: Callable[[LeaderTerm], bool]) -> ClusterView:
    """Those that are `over` ended at `at_us`, unless they had before."""
    reigns = tuple(replace(r, ended_us=at_us) if not r.ended_us and over(r) else r for r in view.reigns)
    return view if reigns == view.reigns else replace(view, reigns=reigns)


def resign(view: ClusterView, node: NodeId, at_us: Micros, why: str) -> ClusterView:
    """The node knows that it leads no more; the same view if it had known before, or never led."""
    place = next((place for place in range(len(view.reigns) - 1, -1, -1) if view.reigns[place].node == node), -1)
    if place < 0 or view.reigns[place].resigned_us or view.reigns[place].began_us > at_us:
        return view
    resigned = replace(view.reigns[place], resigned_us=at_us, why=why)
    return replace(view, reigns=(*view.reigns[:place], resigned, *view.reigns[place + 1 :]))


def was_paused(view: ClusterView, node: NodeId, at_us: Micros) -> bool:
    """Whether its process stood still then, as far as the log still tells."""
    known = ("START", "UP", "PAUSE", "DOWN")
    last = next(
        (line for line in reversed(view.log) if line.node == node and line.kind in known and line.at_us <= at_us), None
    )
    return last is not None and last.kind == "PAUSE"


def begin_leader_term(view: ClusterView, event: RoleTaken) -> ClusterView:
    """Reigns stand in the order in which they began, whichever node's news arrives first; each ends where the next begins."""
    at_us = event.at_us
    before = [
        replace(reign, ended_us=at_us) if not 0 < reign.ended_us <= at_us else reign
        for reign in view.reigns
        if reign.began_us <= at_us
    ]
    after = [reign for reign in view.reigns if reign.began_us > at_us]
    reign = LeaderTerm(node=event.node, term=event.term, began_us=at_us, ended_us=after[0].began_us if after else 0)
    return replace(
        view, reigns=(*before, reign, *after)[-LEADER_TERMS_MAX:], leader_terms_total=view.leader_terms_total + 1
    )
