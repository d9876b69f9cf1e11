"""Reads what a picture shows of each node from the trace: its role, timer, votes and log, or its gossip state."""

from itertools import chain, takewhile

import msgspec

from cluster.core.detect.events import SubjectSnapshot
from cluster.core.raft.ready import RoleChanged, VoteDecided, VoteResponseReceived
from cluster.core.types import Micros, NodeId
from cluster.debugger.detector.state import advance_snapshot
from cluster.debugger.picture.focus import Label, label_rejection
from cluster.debugger.picture.notes import times_out
from cluster.debugger.picture.observed import read_log, read_suspects
from cluster.debugger.raft.log_replay import LogReplay, LogState
from cluster.debugger.traces.participants import is_node
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of, take_until_process_start
from cluster.debugger.user_systems.states import state_at
from cluster.telemetry.tracing.gossip_trace import DetectorUpdate
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn


class PicturedNode(msgspec.Struct, frozen=True):
    """A node at one moment. Only the fields that the picture's focus needs are set.

    Attributes:
        process: "up", "paused", "down" or "starting"; "unknown" in a gap of the trace.
        role, term, log: Empty or None if unknown.
        timer_us: What remains of the election timeout, if the timer is running.
        responses: The voters whose responses the node has counted in its campaign, and whether each granted its vote.
        first_index: The first entry that no snapshot has replaced.
        rejection: Why the node rejected a vote request, until it grants one or hears from a leader.
        detector: The state of the node's failure detector for the monitored peer.
        informant: The node that first delivered the rumor: "" at the root of its tree, or None if none has.
    """

    node: NodeId
    process: str
    role: str = ""
    term: int | None = None
    vote: NodeId = ""
    timer_us: Micros | None = None
    responses: tuple[tuple[NodeId, bool], ...] = ()
    log: LogState | None = None
    commit: int = 0
    has_rumour: bool | None = None
    detector: SubjectSnapshot | None = None
    suspects: tuple[NodeId, ...] = ()
    first_index: int = 1
    rejection: Label | None = None
    informant: NodeId | None = None


def read_process(trace: RunTrace, node: NodeId, step: int) -> str:
    process = trace.process_state(node, step)
    if process in ("down", "paused"):
        return process
    if trace.protocols.has_user_nodes:
        return "up"  # their turns do not show when they started
    if trace.gap_at(node, step) is not None:
        return "unknown"
    return "up" if next(trace.turns_back_from(node, step), None) else "starting"


def read_raft_state(trace: RunTrace, node: NodeId, step: int, at_us: Micros) -> PicturedNode:
    """Return a node's Raft state at the time `at_us`, which lies between `step` and the next step."""
    process = read_process(trace, node, step)
    if trace.gap_at(node, step) is not None:
        return PicturedNode(node, process)
    role = str(trace.value(node, "role", step))
    has_timer = process == "up" and role in ("follower", "precandidate", "candidate")
    return PicturedNode(
        node,
        process,
        role,
        term=trace.int_value(node, "term", step),
        vote=str(trace.value(node, "vote", step) or ""),
        timer_us=_read_timer(trace, node, step, at_us) if has_timer else None,
        responses=read_vote_responses(trace, node, step),
        log=trace.protocol_index(LogReplay).state_at(node, step),
        commit=trace.int_value(node, "commit", step),
        first_index=trace.int_value(node, "first_index", step),
    )


def read_rejection(trace: RunTrace, node: NodeId, step: int) -> Label | None:
    for turn in take_until_process_start(trace.turns_back_from(node, step)):
        if reports_of(turn, VoteDecided) or turn.change("leader_heard_us") or turn.change("role"):
            return label_rejection(turn)
    return None


def read_observed_state(trace: RunTrace, node: NodeId, step: int) -> PicturedNode:
    """Return what a user-supplied node has reported. Without a report, its messages may show that it leads."""
    state = state_at(trace, node, step)
    role, term = trace.value(node, "role", step), trace.value(node, "term", step)
    commit, vote = state.value("commit"), state.value("voted_for")
    return PicturedNode(
        node,
        read_process(trace, node, step),
        role=str(role) if "role" in state.fields or role == "leader" else "",
        term=term if isinstance(term, int) else None,
        vote=vote if isinstance(vote, str) and is_node(vote) else "",
        log=read_log(state),
        commit=commit if isinstance(commit, int) else 0,
        suspects=read_suspects(state),
    )


def read_vote_responses(trace: RunTrace, node: NodeId, step: int) -> tuple[tuple[NodeId, bool], ...]:
    """Return the responses that a candidate has counted so far, or with which a leader was elected."""
    role = trace.value(node, "role", step)
    changed = trace.last_change(node, "role", step)
    if role not in ("precandidate", "candidate", "leader") or changed is None or changed.input_kind == TRACE_STARTED:
        return ()
    turns = chain([changed], trace.turns_before(changed)) if role == "leader" else trace.turns_back_from(node, step)
    responses: dict[NodeId, bool] = {}
    for turn in takewhile(lambda turn: not _starts_campaign(turn), turns):
        for response in reports_of(turn, VoteResponseReceived):
            if response.term >= trace.int_value(node, "term", step):  # an outdated rejection is not counted
                responses.setdefault(response.voter, response.granted)
    return tuple(reversed(responses.items()))


def _starts_campaign(turn: Turn) -> bool:
    return times_out(turn) or any(report.role != "leader" for report in reports_of(turn, RoleChanged))


def read_detector(trace: RunTrace, node: NodeId, peer: NodeId, step: int, at_us: Micros) -> SubjectSnapshot | None:
    """Return the state of `node`'s failure detector for `peer` at the time `at_us`, or None if it is not known."""
    if node == peer or read_process(trace, node, step) != "up":
        return None
    for turn in take_until_process_start(trace.turns_back_from(node, step)):
        for update in reports_of(turn, DetectorUpdate):
            snapshot = next((snapshot for snapshot in update.subjects if snapshot.subject == peer), None)
            if snapshot is not None and trace.find_gap(node, turn.step, step) is None:
                return advance_snapshot(snapshot, max(0, _read_clock(trace, node, step, at_us) - update.now_us))
            if update.is_complete:
                return None
    return None


def _read_timer(trace: RunTrace, node: NodeId, step: int, at_us: Micros) -> Micros | None:
    started = trace.last_change(node, "election_due_us", step)
    if started is None:
        return None
    due_us = trace.int_value(node, "election_due_us", step) + started.clock_offset_us
    return max(0, due_us - _read_clock(trace, node, step, at_us))


def _read_clock(trace: RunTrace, node: NodeId, step: int, at_us: Micros) -> Micros:
    """Interpolate a node's own clock between its turns. With `pace` or `drift`, it differs from the trace's clock."""
    before = next(trace.turns_back_from(node, step))
    after = trace.next_turn_of(node, step)
    if after is None or after.at_us == before.at_us:
        return before.at_us + before.clock_offset_us
    share = (at_us - before.at_us) / (after.at_us - before.at_us)
    return at_us + before.clock_offset_us + round(share * (after.clock_offset_us - before.clock_offset_us))
