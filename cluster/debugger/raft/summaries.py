"""Summarizes Raft messages, client operations, effects and node states for the debugger's explanations."""

from msgspec.structs import replace

from cluster.core.effects import ClientBatch, FromClient
from cluster.core.kv.ops import Cas, Delete, Get, InSession, Put
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    InstallSnapshot,
    RaftMessage,
    RequestVote,
    RequestVoteResponse,
)
from cluster.core.raft.ready import RoleChanged, VoteDecided
from cluster.core.types import NodeId
from cluster.debugger.answers.claim_builders import build_gap_claim
from cluster.debugger.claims import (
    ClientInput,
    InputHandled,
    MessageInput,
    MessageSummary,
    Operation,
    TimerInput,
    TraceIncomplete,
)
from cluster.debugger.raft.claims import (
    NodeStatus,
    RaftEffects,
    RaftMessageSummary,
    RaftTimerInput,
    RoleChange,
    VoteCast,
)
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.input_kinds import START, TIMER, TRACE_STARTED
from cluster.telemetry.tracing.turns import SentMessage, Turn


def carried_entry_range(sent: SentMessage) -> tuple[int, int] | None:
    """Return the first and last index of the entries in a message, or None if it has none."""
    return _entry_range_of_payload(sent.message)


def _entry_range_of_payload(message: object) -> tuple[int, int] | None:
    if not isinstance(message, AppendEntries) or not message.entries:
        return None
    return message.prev_index + 1, message.prev_index + len(message.entries)


def summarize_raft_message(base: MessageSummary, message: RaftMessage) -> RaftMessageSummary:
    """Add the term and the other important fields of a Raft message to its summary."""
    summary = RaftMessageSummary(base.id, base.kind, base.sender, base.receiver, message.term)
    match message:
        case RequestVote():
            return replace(summary, candidate_log=(message.last_index, message.last_term))
        case RequestVoteResponse():
            return replace(summary, granted=message.granted)
        case AppendEntries():
            return replace(summary, entries=_entry_range_of_payload(message), commit=message.commit)
        case AppendEntriesResponse():
            return replace(summary, accepted=message.accepted, match_index=message.match_index)
        case InstallSnapshot():
            return replace(summary, snapshot_index=message.index)
    return summary


def client_requests(turn: Turn) -> tuple[FromClient, ...]:
    inputs = turn.input.requests if isinstance(turn.input, ClientBatch) else (turn.input,)
    return tuple([request for request in inputs if isinstance(request, FromClient)])


def unwrap_operation(request: FromClient) -> object:
    """Return a request's operation without the `InSession` wrapper that identifies the client's session."""
    return request.operation.write if isinstance(request.operation, InSession) else request.operation


def summarize_operation(operation: object) -> Operation:
    """Return an operation's name, key and value."""
    inner = operation.write if isinstance(operation, InSession) else operation
    key = inner.key if isinstance(inner, Put | Get | Cas | Delete) else None
    value = inner.value if isinstance(inner, Put | Cas) else None
    return Operation(type(inner).__name__, key, value)


def is_election_timeout(turn: Turn) -> bool:
    role = turn.change("role")
    timer = turn.change("election_due_us")
    # An expiry is a timer input that changes the election deadline. A new process and a leader that steps down also set
    # a deadline, but their election timer was not running.
    return (
        turn.input_kind == TIMER
        and timer is not None
        and timer.before is not None
        and (role is None or role.before != "leader")
    )


def build_raft_effects(turn: Turn) -> RaftEffects:
    """Return a turn's role change, new leader, votes, log truncation and new commit index."""
    if turn.input_kind in (START, TRACE_STARTED):  # these turns only report the existing state
        return RaftEffects()
    leader = turn.change("leader")
    commit = turn.change("commit")
    votes = [report for report in turn.reports if isinstance(report, VoteDecided)]
    follows = None
    if leader is not None and isinstance(leader.after, str) and leader.after != turn.node:
        follows = leader.after
    return RaftEffects(
        role=_role_change(turn),
        follows=follows,
        votes=tuple([VoteCast(vote.candidate, vote.is_pre_vote, vote.granted, vote.cause) for vote in votes]),
        truncated=turn.truncated_range,
        commit=commit.after if commit is not None and isinstance(commit.after, int) else None,
    )


def _role_change(turn: Turn) -> RoleChange | None:
    role = turn.change("role")
    if role is None:
        return None
    report = next((report for report in reversed(turn.reports) if isinstance(report, RoleChanged)), None)
    if report is None:
        return RoleChange(str(role.before), str(role.after), 0, None)
    return RoleChange(str(role.before), str(role.after), report.term, report.cause)


def add_raft_details(handled: InputHandled, turn: Turn) -> InputHandled:
    """Add Raft's details to `handled`, the protocol-independent summary of `turn`.

    The details are the turn's effects and one fact about its input:
    - For a message, whether the node rejected it.
    - For a timer, whether it was the election timer.
    - For client requests, the first operation.
    """
    input = handled.input
    if isinstance(input, MessageInput):
        responses = (sent.message for sent in turn.sent if sent.receiver == turn.sender)
        is_rejected = any(
            isinstance(response, AppendEntriesResponse) and not response.accepted for response in responses
        )
        input = replace(input, rejected=is_rejected)
    elif isinstance(input, TimerInput):
        input = RaftTimerInput(is_election_timeout(turn))
    elif isinstance(input, ClientInput) and (requests := client_requests(turn)):
        input = replace(input, first=summarize_operation(requests[0].operation))
    return replace(handled, input=input, effects=build_raft_effects(turn))


def build_node_status(trace: RunTrace, node: NodeId, step: int) -> NodeStatus | TraceIncomplete:
    """Summarize a node's state as of `step`. Return `TraceIncomplete` if that part of the trace is missing."""
    gap = trace.gap_at(node, step)
    if gap is not None:
        return build_gap_claim(gap, step)
    vote = trace.value(node, "vote", step)
    leader = trace.value(node, "leader", step)
    process = trace.process_state(node, step)
    return NodeStatus(
        step=step,
        node=node,
        process_state="up" if process == "starting" else process,
        role=str(trace.value(node, "role", step)),
        term=trace.int_value(node, "term", step),
        vote=vote if isinstance(vote, str) else None,
        leader=leader if isinstance(leader, str) else None,
        last_index=trace.int_value(node, "last_index", step),
        last_term=trace.int_value(node, "last_term", step),
        durable_index=trace.int_value(node, "durable_index", step),
        commit=trace.int_value(node, "commit", step),
    )
