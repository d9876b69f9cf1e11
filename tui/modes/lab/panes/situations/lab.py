"""The rules about the lab as a whole: its checks, its phases, its machine and its clients."""

from cluster.core.types import SECOND, NodeId
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.violation_text import describe_check
from cluster.telemetry.queries.quorum import (
    NO_WRITES,
    cluster_status,
    current_leader,
    quorum_size,
    voters_of,
)
from cluster.telemetry.queries.zones import count_in_flight, find_commit_path
from cluster.telemetry.reducers import overload
from cluster.telemetry.view import ClusterView, SuspicionCause
from tui.modes.lab.key_commands import is_workload_stopped
from tui.modes.lab.panes.situations.phrases import DISK_STALLED_US, describe_leader, require_leader
from tui.modes.lab.panes.zone_sentences import describe_write
from tui.state import Span
from tui.widgets.drawing.spans import count, duration, join_names

CATCHING_UP_LAG_MIN = 10  # the smallest follower lag that is reported as catching up
VIOLATION_HEADLINES = {
    "linearizable": "The client history is not linearizable",
    "acked": "Data loss",
    "expectations": "Expectation failed",
}
CHURN_ELECTIONS_MIN = 2  # the number of recent unexplained elections that counts as unstable leadership
# The profile with the next longer timeouts.
SLOWER_PROFILE = {"demo": "lan", "lan": "wan"}


def narrate_violation(view: ClusterView) -> Span | None:
    """Report a violated check. If there are several, the check for lost writes takes priority."""
    violated = sorted(
        (check for check in view.checks.values() if check.state == "violated"),
        key=lambda check: check.check_name != "acked",
    )
    if not violated:
        return None
    headline = VIOLATION_HEADLINES.get(
        violated[0].check_name, f"Invariant violated ({display_check(violated[0].check_name)})"
    )
    return Span(f"{headline}: {describe_check(violated[0])}", "bad")


def narrate_lab_ended(view: ClusterView) -> Span | None:
    return Span(f"The lab has stopped: {view.closed}.", "dim") if view.closed else None


def narrate_lab_frozen(view: ClusterView) -> Span | None:
    return Span(f"The lab is frozen. {describe_leader(view)}", "warn") if view.frozen else None


def narrate_starting(view: ClusterView) -> Span | None:
    has_started = view.lab is not None and any(node.state for node in view.nodes.values())
    return None if has_started else Span("The nodes are starting.", "dim")


def narrate_overload(view: ClusterView) -> Span | None:
    """Report an overloaded machine if the cluster misbehaves although there is no fault."""
    delay_us = overload.overload_delay_us(view)
    if view.lab is None or not delay_us or overload.is_disturbed(view):
        return None
    if not (effect := _describe_overload_effect(view)):
        return None
    # A slower profile prevents elections, but writes still wait for a CPU.
    profile = SLOWER_PROFILE.get(view.lab.profile) if _has_lost_leader(view) else None
    remedy = f"--profile {profile}" if profile else "fewer nodes"
    return Span(
        f"This machine is overloaded: CPU waits of {duration(delay_us)} cause {effect}. "
        f"Stop other programs, or use {remedy}.",
        "warn",
    )


def _has_lost_leader(view: ClusterView) -> bool:
    return bool(overload.count_recent_elections(view) or (view.leader_terms and current_leader(view) is None))


def _describe_overload_effect(view: ClusterView) -> str:
    if _has_lost_leader(view):
        return "elections"
    leader = current_leader(view)
    is_write_late = leader is not None and leader.disk_busy_us > DISK_STALLED_US
    if is_write_late or cluster_status(view).status == NO_WRITES:
        return "stalled writes"
    since_us = max([view.now_us - overload.RECENT_US, *(past.ended_us for past in view.past_faults[-1:])])
    if any(verdict.cause is SuspicionCause.FALSE and verdict.at_us > since_us for verdict in view.verdicts):
        return "false suspicions"
    return ""


def narrate_unstable_leadership(view: ClusterView) -> Span | None:
    elections = overload.count_recent_elections(view)
    if elections < CHURN_ELECTIONS_MIN:
        return None
    return Span(
        f"Leadership is unstable: {elections} elections without a fault in the last {overload.RECENT_US // SECOND} s. "
        f"{describe_leader(view)}",
        "warn",
    )


def narrate_clients_stopped(view: ClusterView) -> Span | None:
    if not is_workload_stopped(view):
        return None
    return Span(f"Clients stopped: the cluster receives no requests. {describe_leader(view)}", "warn")


def narrate_catching_up(view: ClusterView) -> Span | None:
    """Report a follower that still lags after all faults have ended."""
    leader = require_leader(view)
    worst, lag = find_slowest_voter(view)
    # Reports can be a second old, so ignore a lag of less than one second of writes.
    commits_per_s = view.series[-1].commit_per_s if view.series else 0.0
    if lag < max(CATCHING_UP_LAG_MIN, commits_per_s) + count_in_flight(view, leader.node, worst):
        return None
    return Span(
        f"No active faults. {worst} is catching up: {lag:,} entries behind leader {leader.node} (term {leader.term}).",
        "good",
    )


def find_slowest_voter(view: ClusterView) -> tuple[NodeId, int]:
    """Return the voter with the lowest commit index, and its distance from the leader's."""
    commit = require_leader(view).commit
    lags = [
        (n.node, commit - n.state.commit)
        for n in view.nodes.values()
        if n.state is not None and n.node in voters_of(view)
    ]
    return max(lags, key=lambda lag: lag[1], default=("", 0))


def narrate_healthy(view: ClusterView) -> Span | None:
    leader = require_leader(view)
    if view.lab is not None and view.lab.injected_bugs:
        bugs = f"Injected bug{'s' if len(view.lab.injected_bugs) > 1 else ''}: {join_names(view.lab.injected_bugs)}"
        return Span(
            f"{leader.node} is the leader in term {leader.term}. {bugs}. Inject faults and watch the checks.", "warn"
        )
    if path := find_commit_path(view):
        return Span(
            f"Healthy: {leader.node} leads from {view.zones.zone_of(leader.node)}. {describe_write(view, path)}", "good"
        )
    durable = f"Every acknowledged write is on at least {count(quorum_size(view), 'disk')}."
    return Span(f"Healthy: {leader.node} is the leader in term {leader.term}. {durable}", "good")
