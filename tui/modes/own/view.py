"""Derives the state of user-supplied nodes and the verdict of their run from the cluster view."""

from __future__ import annotations

from cluster.core.types import NodeId
from cluster.telemetry.check_names import display_check
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.roster import find_running_leader
from cluster.telemetry.traffic import NodeTraffic
from cluster.telemetry.view import ClusterView

_PROCESS_STATES = {"down": "dead", "paused": "paused", "starting": "starting"}


def find_leader(view: ClusterView) -> NodeId | None:
    """Return the leader as inferred from the nodes' messages, or None.

    The leader must be running, unless the whole lab is frozen. A freeze pauses all processes without ending a term.
    """
    if not view.frozen:
        return find_running_leader(view)
    return next((term.node for term in reversed(view.leader_terms) if not term.ended_us), None)


def node_state(view: ClusterView, node: NodeId) -> str:
    """Return a key of `node_glyphs.NODE_GLYPHS`. A running node that is not known to lead is a "follower"."""
    process = view.nodes[node].process
    if process in _PROCESS_STATES and not (process == "paused" and view.frozen):
        return _PROCESS_STATES[process]
    if node == find_leader(view):
        return "leader"
    return "stale" if node in view.traffic.counts.stale_leaders else "follower"


def last_term_as_leader(view: ClusterView, node: NodeId) -> int:
    """Return the last term in which a node was seen to lead, or 0 if there is none or its messages have no terms."""
    terms = (term.term for term in reversed(view.leader_terms) if term.node == node)
    return view.traffic.counts.stale_leaders.get(node) or next(terms, 0)


def traffic_of(view: ClusterView, node: NodeId) -> NodeTraffic:
    return next((each for each in view.traffic.counts.nodes if each.node == node), NodeTraffic(node))


def first_violation(view: ClusterView) -> CheckStatusChanged | None:
    return next((check for check in view.checks.values() if check.state == "violated"), None)


def describe_verdict(view: ClusterView) -> tuple[str, str, str]:
    """Return the verdict, its reason and its style. The verdict is "" until a check fails or the final checks end."""
    if (violation := first_violation(view)) is not None:
        return "VIOLATION", f"{display_check(violation.check_name)}: {violation.evidence}", "bad"
    result = view.traffic.result
    if result is None:
        return "", "no violation so far", "good"
    if result.vacuous:
        return "VACUOUS", result.vacuous, "warn"
    for check in view.checks.values():
        if check.state == "unknown":
            return "UNKNOWN", f"{display_check(check.check_name)}: {check.evidence}", "warn"
    return "PASS", "all checks passed", "good"
