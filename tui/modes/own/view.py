"""Derives each node's role and the run's verdict for `faultline own`, which runs the user's programs as nodes.

The input is a `ClusterView`, the dashboard's snapshot of the cluster's state.
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.core.types import NodeId
from cluster.telemetry.check_names import display_check
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.roster import find_running_leader
from cluster.telemetry.traffic import NodeTraffic
from cluster.telemetry.view import ClusterView

_DISPLAY_STATE_BY_PROCESS_STATE = {"down": "dead", "paused": "paused", "starting": "starting"}


class VerdictText(NamedTuple):
    """A verdict for display. `label`, such as "PASS", is "" until a check fails or the final checks end."""

    label: str
    reason: str
    style: str


def find_leader(view: ClusterView) -> NodeId | None:
    """Return the leader as inferred from the nodes' messages, or None. A paused or crashed node does not count."""
    if not view.frozen:
        return find_running_leader(view)
    # A freeze pauses every process, but the node that led before it still counts as the leader.
    return next((term.node for term in reversed(view.leader_terms) if not term.ended_us), None)


def display_state(view: ClusterView, node: NodeId) -> str:
    """Return how to show a node: "dead", "paused", "starting", "leader", "stale" (a deposed leader) or "follower"."""
    process = view.nodes[node].process
    if process in _DISPLAY_STATE_BY_PROCESS_STATE and not (process == "paused" and view.frozen):
        return _DISPLAY_STATE_BY_PROCESS_STATE[process]
    if node == find_leader(view):
        return "leader"
    # A running node that is not known to lead is shown as a follower.
    return "stale" if node in view.traffic.counts.stale_leaders else "follower"


def last_term_as_leader(view: ClusterView, node: NodeId) -> int:
    """Return the last term in which a node was seen to lead, or 0 if there is none or its messages have no terms."""
    terms = (term.term for term in reversed(view.leader_terms) if term.node == node)
    return view.traffic.counts.stale_leaders.get(node) or next(terms, 0)


def traffic_of(view: ClusterView, node: NodeId) -> NodeTraffic:
    return next((each for each in view.traffic.counts.nodes if each.node == node), NodeTraffic(node))


def first_violation(view: ClusterView) -> CheckStatusChanged | None:
    return next((check for check in view.checks.values() if check.state == "violated"), None)


def describe_verdict(view: ClusterView) -> VerdictText:
    """Describe the result of the checks so far."""
    if (violation := first_violation(view)) is not None:
        return VerdictText("VIOLATION", f"{display_check(violation.check_name)}: {violation.evidence}", "bad")
    result = view.traffic.result
    if result is None:
        return VerdictText("", "no violation so far", "good")
    if result.vacuous_reason:
        return VerdictText("VACUOUS", result.vacuous_reason, "warn")
    for check in view.checks.values():
        if check.state == "unknown":
            return VerdictText("UNKNOWN", f"{display_check(check.check_name)}: {check.evidence}", "warn")
    return VerdictText("PASS", "all checks passed", "good")
