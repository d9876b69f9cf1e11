"""Detects elections that no fault explains, and an overloaded machine, which is their usual cause.

The evidence of overload is the *scheduling delay* of the supervisor: how late it wakes up from a sleep. The pauses that
nodes report do not suffice, because a node also blocks on a slow disk. Measuring a sleep works on every platform.
"""

from collections.abc import Collection

from msgspec.structs import replace

from cluster.core.raft.roles import RoleEvent
from cluster.core.types import MS, SECOND, Micros, NodeId, Role
from cluster.telemetry.events import RoleReported, SupervisorTick
from cluster.telemetry.queries.node_settings import are_timeouts_too_short, find_longest_election_timeout_us
from cluster.telemetry.queries.own_clock import mark_own_clock
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import LEADER_TERMS_MAX, ClusterView, SchedulingDelay, UnexplainedElection

# How long a delay or an election counts as recent.
RECENT_US: Micros = 20 * SECOND
DELAYS_MAX = 16
# An election up to this many election timeouts after a fault is attributed to the fault.
_AFTERMATH_TIMEOUTS = 6
# A commit needs several processes to run in turn, so delays much shorter than any timeout add up to one.
_NOTABLE_DELAY_US: Micros = 50 * MS
# One delay shorter than this also happens on an idle machine.
_CONCLUSIVE_DELAY_US: Micros = 150 * MS


def with_scheduling_delay(view: ClusterView, tick: SupervisorTick) -> ClusterView:
    """Record the tick's scheduling delay if it is long enough to disturb the nodes' timers."""
    if view.has_user_nodes or view.frozen or tick.delay_us * view.plan.pace <= _NOTABLE_DELAY_US:
        return view
    delays = (*view.scheduling_delays, SchedulingDelay(tick.at_us, tick.delay_us))
    return replace(view, scheduling_delays=delays[-DELAYS_MAX:])


def overload_delay_us(view: ClusterView) -> Micros:
    """Return the longest recent scheduling delay if the machine is overloaded, or else 0."""
    delays_us = [delay.delay_us for delay in view.scheduling_delays if view.now_us - delay.at_us < RECENT_US]
    longest_us = max(delays_us, default=0)
    return longest_us if len(delays_us) > 1 or longest_us >= _CONCLUSIVE_DELAY_US else 0


def disk_wait_us(view: ClusterView, node: NodeId) -> Micros:
    """Return the age of the node's oldest pending write, or 0 if the write is more likely waiting for a CPU."""
    state = view.nodes[node].state
    return 0 if state is None or is_starved(view, node) else state.disk_busy_us


def is_starved(view: ClusterView, node: NodeId) -> bool:
    """Return whether the node's late writes are explained by overload, and not by an injected disk fault."""
    return bool(overload_delay_us(view)) and not any(
        fault.node == node and fault.disk != "ok" for fault in view.plan.nodes
    )


def has_injected_disk_delay(view: ClusterView, node: NodeId) -> bool:
    """Return whether a disk fault can explain the node's oldest pending write. The write can outlast the fault."""
    if any(fault.node == node and fault.disk != "ok" for fault in view.plan.nodes):
        return True
    state = view.nodes[node].state
    return state is not None and _had_fault(view, node, ("disk",), lab_us(view, state.at_us) - state.disk_busy_us)


def _had_fault(view: ClusterView, node: NodeId, kinds: Collection[str], since_lab_us: Micros) -> bool:
    ended = (past for past in view.past_faults if past.fault.kind in kinds and node in past.fault.targets)
    return any(lab_us(view, past.ended_us) >= since_lab_us for past in ended)


def explain_resignation(view: ClusterView, event: RoleReported) -> str:
    """Return why a leader stepped down. The node itself cannot distinguish overload from a stalled disk."""
    if event.cause is not None and event.cause.code is RoleEvent.STORAGE_STALLED and is_starved(view, event.node):
        return "the overloaded machine delayed a write"
    if event.cause is not None and event.cause.code in (RoleEvent.QUORUM_LOST, RoleEvent.STORAGE_STALLED):
        return event.reason + mark_own_clock(view, event.node, event.at_us, event.cause.duration_ms * MS)
    return event.reason


def with_unexplained_election(view: ClusterView, event: RoleReported) -> ClusterView:
    """Record the election that `event` starts, unless it is a cluster's first, or a fault or a command caused it."""
    if event.role != Role.CANDIDATE or view.lab is None or not view.leader_terms:
        return view
    if event.cause is not None and event.cause.code is RoleEvent.LEADERSHIP_TRANSFER:
        return view
    elections = view.unexplained_elections
    # A reset starts again at term 1, and several candidates can share a term.
    if event.term <= view.leader_terms[-1].term or (elections and elections[-1].term == event.term):
        return view
    if is_disturbed(view) or _follows_disturbance(view):
        return view
    elections = (*elections, UnexplainedElection(event.at_us, event.term))
    return replace(view, unexplained_elections=elections[-LEADER_TERMS_MAX:])


def is_disturbed(view: ClusterView) -> bool:
    """Return whether a fault is active or has just ended, a node is paused or down, or the settings are to blame."""
    if are_timeouts_too_short(view) or _follows_change_of_places(view, view.now_us):
        return True
    if view.faults or any(node.process in ("paused", "down") for node in view.nodes.values()):
        return True
    return any(_is_aftermath(view, past.ended_us, view.now_us) for past in view.past_faults[-1:])


def _follows_change_of_places(view: ClusterView, at_us: Micros) -> bool:
    """A longer round trip opens a gap in the heartbeats once, even if the timeouts suit it afterwards."""
    changed_us = view.story.places_changed_us
    return bool(changed_us) and _is_aftermath(view, changed_us, at_us)


def _follows_disturbance(view: ClusterView) -> bool:
    """Return whether the last leader was lost to a fault, a command or a restart, however long its election takes."""
    lost_us = view.leader_terms[-1].ended_us or view.now_us
    if _follows_change_of_places(view, lost_us):
        return True
    ends_us = [past.ended_us for past in view.past_faults[-1:]]
    # A restarted process runs only some time after its fault has ended.
    ends_us += [node.since_us for node in view.nodes.values() if node.epoch > 1]
    return bool(view.story.election_cause) or any(_is_aftermath(view, end_us, lost_us) for end_us in ends_us)


def _is_aftermath(view: ClusterView, ended_us: Micros, at_us: Micros) -> bool:
    timeout_us = find_longest_election_timeout_us(view) // 2  # the start of its range
    return lab_us(view, at_us) - lab_us(view, ended_us) < _AFTERMATH_TIMEOUTS * timeout_us


def count_recent_elections(view: ClusterView) -> int:
    """Count the recent elections that no fault or command explains."""
    return sum(view.now_us - election.at_us < RECENT_US for election in view.unexplained_elections)
