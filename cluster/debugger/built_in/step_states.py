"""Brings a node's last periodic report up to one step of the trace, for the debugger's pictures.

The role, the log and the failure detector's state come from the same records as the output of `show`. Counters, rates
and gossip versions keep their reported values.
"""

from collections.abc import Sequence
from itertools import takewhile
from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.detect.events import SubjectSnapshot
from cluster.core.types import Micros, NodeId, Role
from cluster.debugger.detector.state import advance_snapshot, detector_at, is_suspected, silence_limit_us
from cluster.debugger.raft.log_replay import LogReplay
from cluster.debugger.raft.recorded_log import find_carried_entries
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of, take_until_process_start
from cluster.telemetry.event_types.reported_state import BLANK_NODE_STATE
from cluster.telemetry.events import NodeState, PeerStatus, TermRun
from cluster.telemetry.node_reports.heartbeat_log import HeartbeatLog
from cluster.telemetry.node_reports.node_state import TERM_RUNS_MAX, digest_membership
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.reducers.heartbeat_reports import with_heartbeat_report
from cluster.telemetry.reducers.log_entries import NAMED_ENTRIES_MAX, name_entry, names_by_index
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate
from cluster.telemetry.tracing.turns import Turn
from cluster.telemetry.view import ClusterView

_TRACED_FIELDS = ("role", "term", "vote", "leader", "commit", "applied", "last_index")


class NodeAtStep(NamedTuple):
    """A node at the end of `step`. It last reported before `report_step`. `times_us` is as in `StepViews`."""

    trace: RunTrace
    times_us: Sequence[Micros]
    node: NodeId
    step: int
    report_step: int

    def list_unreported_turns(self) -> list[Turn]:
        """Return the process's turns since its last report, oldest first."""
        turns = take_until_process_start(self.trace.turns_back_from(self.node, self.step))
        return list(takewhile(lambda turn: turn.step >= self.report_step, turns))[::-1]


def with_traced_state(view: ClusterView, at: NodeAtStep) -> ClusterView:
    """Replace a node's reported state. If the trace does not cover the node at this step, the report stays."""
    node = view.nodes[at.node]
    last_turn = next(at.trace.turns_back_from(at.node, at.step), None)
    if last_turn is None or at.trace.gap_at(at.node, at.step) is not None:
        return view
    last_turn_us = at.times_us[last_turn.step]
    if node.state is None and last_turn_us < node.since_us and node.process in ("starting", "up"):
        return view  # that turn belongs to the previous process
    trace_now_us = last_turn.at_us + lab_age_us(view, last_turn_us)
    reported = node.state or replace(BLANK_NODE_STATE, node=at.node, epoch=node.epoch)
    state = replace(_with_raft_state(reported, at, trace_now_us), at_us=view.now_us, heartbeats=b"")
    if node.process == "up":
        state = _with_detector_state(view, state, at, trace_now_us + last_turn.clock_offset_us)
        view = with_heartbeat_report(view, state)
        view = replace(view, commit_progress=view.commit_progress.updated_from(state))
    return replace(view, nodes={**view.nodes, at.node: replace(node, state=state)})


def _with_raft_state(reported: NodeState, at: NodeAtStep, trace_now_us: Micros) -> NodeState:
    fields = {field: at.trace.value(at.node, field, at.step) for field in _TRACED_FIELDS}
    # The dashboard corrects a follower's older report with its leader's `progress`. Here every log is exact, and a
    # leader with an injected bug can be wrong.
    state = replace(reported, **fields, log=_find_term_runs(reported, at), progress=(), election_in_us=-1)
    election_due_us = at.trace.value(at.node, "election_due_us", at.step)
    if state.role != Role.LEADER and isinstance(election_due_us, int):
        state = replace(state, election_in_us=max(0, election_due_us - trace_now_us))
    return replace(state, last_entries=_name_last_entries(reported, state, at))


def _find_term_runs(reported: NodeState, at: NodeAtStep) -> tuple[TermRun, ...]:
    traced = at.trace.protocol_index(LogReplay).state_at(at.node, at.step)
    known = [TermRun(first_index, term) for first_index, term in traced.term_runs if term]
    first_known = known[0].first_index if known else traced.last_index + 1
    # Only the report has the terms of the entries from before the trace.
    older = [run for run in reported.log if run.first_index < first_known]
    if older and known and older[-1].term == known[0].term:
        del known[0]
    return (*older, *known)[-TERM_RUNS_MAX:]


def _name_last_entries(reported: NodeState, state: NodeState, at: NodeAtStep) -> tuple[str, ...]:
    """Name the newest entries. One that is in no report and no message yet has the name ""."""
    names = {(index, _term_at(reported, index)): name for index, name in names_by_index(reported).items()}
    indexes = range(max(1, state.last_index - NAMED_ENTRIES_MAX + 1), state.last_index + 1)
    for turn in at.list_unreported_turns():
        for index, entry in find_carried_entries(turn).items():
            if index in indexes:
                names[index, entry.term] = name_entry(entry)
    return tuple(names.get((index, _term_at(state, index)), "") for index in indexes)


def _term_at(state: NodeState, index: int) -> int:
    return next((run.term for run in reversed(state.log) if run.first_index <= index), 0)


def _with_detector_state(view: ClusterView, state: NodeState, at: NodeAtStep, node_now_us: Micros) -> NodeState:
    detector = detector_at(at.trace, at.node, at.step)
    if detector is None:  # a recording from an earlier release
        return state
    elapsed_us = node_now_us - detector.now_us
    peers = [advance_snapshot(peer, elapsed_us) for name, peer in detector.subjects.items() if name in view.nodes]
    reported = {status.node: status for status in state.peer_statuses}
    statuses = tuple(_update_status(reported.get(peer.subject), peer) for peer in peers)
    state = replace(state, peer_statuses=statuses, membership_digest=digest_membership(at.node, statuses))
    # Without earlier reports, this one alone would suggest that no earlier heartbeat arrived.
    if view.tuning is None or (at.report_step and at.node not in view.heartbeat_reports):
        return state
    log = HeartbeatLog(view.tuning)
    for turn in at.list_unreported_turns():
        for update in reports_of(turn, DetectorUpdate):
            log.record(update.arrivals, update.now_us)
    return replace(state, heartbeats=log.take_report(peers, node_now_us))


def _update_status(reported: PeerStatus | None, peer: SubjectSnapshot) -> PeerStatus:
    status = reported or PeerStatus(peer.subject, -1, alive=True, generation=0, heartbeat=0, version=0, countdown_us=0)
    if is_suspected(peer):
        return replace(status, phi_tenths=peer.phi_tenths, alive=False, countdown_us=0)
    # A countdown of 0 means "suspected", which the peer is only once the observer's timer has fired.
    countdown_us = max(1, silence_limit_us(peer) - peer.silence_us + peer.grace_us, peer.suspended_us)
    return replace(status, phi_tenths=peer.phi_tenths, alive=True, countdown_us=countdown_us)
