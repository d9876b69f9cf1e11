"""Converts single trace records (turns, messages, losses, faults and gaps) to claims.

A claim is one checkable statement of a `why` answer (see `claims`). A turn is one node's handling of one input, and
`Turn.input_kind` is the kind of that input. A gap is a period that is missing from a node's trace.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from cluster.causes import claims
from cluster.causes.claims import (
    Claim,
    Effects,
    Handled,
    Losses,
    MessageInput,
    MessageSummary,
    Operation,
    TraceIncomplete,
)
from cluster.causes.trace import Gap, RunTrace
from cluster.core.effects import FromClient, FromClients, FromGossip, FromPeer, Met, Order
from cluster.core.gossip.messages import GossipMessage
from cluster.core.kv.ops import Cas, Delete, Get, InSession, Put
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    InstallSnapshot,
    RaftMessage,
    RequestVote,
    RequestVoteResponse,
)
from cluster.core.raft.ready import Froze, Persisted, RoleChanged, Tick, VoteDecided
from cluster.core.types import NodeId
from cluster.telemetry.events import FaultBegan, FaultEnded, LightChanged
from cluster.telemetry.turns import DISK, GOSSIP, RECORD, START, TIMER, ExternalEvent, LostMessage, SentMessage, Turn

# ---- messages --------------------------------------------------------------------------------------------------------


def entries_carried(sent: SentMessage) -> tuple[int, int] | None:
    """Return the first and last index of the entries in a message, or None if it has none."""
    return _entry_range(sent.message)


def _entry_range(message: RaftMessage | GossipMessage) -> tuple[int, int] | None:
    if not isinstance(message, AppendEntries) or not message.entries:
        return None
    return message.prev_index + 1, message.prev_index + len(message.entries)


def summarize(sent: SentMessage) -> MessageSummary:
    """Describe a message without its payload."""
    return _summarize(sent.number, sent.kind, sent.sender, sent.receiver, sent.message)


def _summarize(
    number: int, kind: str, sender: NodeId, receiver: NodeId, message: RaftMessage | GossipMessage
) -> MessageSummary:
    summary = MessageSummary(number, kind, sender, receiver, getattr(message, "term", 0))
    match message:
        case RequestVote():
            return replace(summary, candidate_log=(message.last_index, message.last_term))
        case RequestVoteResponse():
            return replace(summary, granted=message.granted)
        case AppendEntries():
            return replace(summary, entries=_entry_range(message), commit=message.commit)
        case AppendEntriesResponse():
            return replace(summary, accepted=message.accepted, match_index=message.match_index)
        case InstallSnapshot():
            return replace(summary, snapshot_index=message.index)
    return summary


def sent_claims(turn: Turn) -> list[claims.MessagesSent]:
    """List the Raft messages that a turn sent, with equal messages to different receivers in one claim."""
    groups: dict[MessageSummary, list[MessageSummary]] = {}
    for sent in turn.sent:
        if sent.kind != GOSSIP:
            summary = summarize(sent)
            groups.setdefault(replace(summary, id=0, receiver=""), []).append(summary)
    return [
        claims.MessagesSent(turn.step, tuple(group), after_write=turn.input_kind == DISK) for group in groups.values()
    ]


def responsible_fault(trace: RunTrace, lost: LostMessage) -> int:
    """Return the id of the fault that caused a loss, or 0 if the trace does not identify it.

    On a link with several faults, the loss record names the fault that is most likely to drop messages. If a throttled
    link overflowed, that id is used only if it belongs to a throttle fault.
    """
    if lost.why != "throttle":
        return lost.fault
    throttles = (
        record.event.id
        for record in trace.events
        if isinstance(record.event, FaultBegan) and record.event.kind == "throttle"
    )
    return lost.fault if lost.fault in throttles else 0


def group_losses(trace: RunTrace, losses: Iterable[LostMessage]) -> list[tuple[int, Losses]]:
    """Group losses by cause. Return each group with the step of its first loss."""
    groups: dict[tuple[str, int], list[LostMessage]] = {}
    for lost in sorted(losses, key=lambda lost: lost.step):
        groups.setdefault((lost.why, responsible_fault(trace, lost)), []).append(lost)
    return [(group[0].step, Losses(tuple([lost.number for lost in group]), *key)) for key, group in groups.items()]


# ---- client requests -------------------------------------------------------------------------------------------------


def requests_of(turn: Turn) -> tuple[FromClient, ...]:
    """Return the client requests that a turn handled."""
    inputs = turn.input.requests if isinstance(turn.input, FromClients) else (turn.input,)
    return tuple([request for request in inputs if isinstance(request, FromClient)])


def operation_of(request: FromClient) -> object:
    """Return a request's operation without its session wrapper."""
    return request.operation.write if isinstance(request.operation, InSession) else request.operation


def summarize_operation(operation: object) -> Operation:
    """Describe an operation by its name, key and value."""
    inner = operation.write if isinstance(operation, InSession) else operation
    key = inner.key if isinstance(inner, Put | Get | Cas | Delete) else None
    value = inner.value if isinstance(inner, Put | Cas) else None
    return Operation(type(inner).__name__, key, value)


# ---- turns -----------------------------------------------------------------------------------------------------------


def is_election_timeout(turn: Turn) -> bool:
    """Check whether the election timer expired in a turn.

    A change of the election deadline is not enough: a new process and a leader that steps down also set a deadline,
    although no election timer was running before.
    """
    role = turn.change("role")
    timer = turn.change("election_due_us")
    return (
        turn.input_kind == TIMER
        and timer is not None
        and timer.before is not None
        and (role is None or role.before != "leader")
    )


def effects_of(turn: Turn) -> Effects:
    """Return the changes that a turn caused.

    START (a process starts) and RECORD (tracing starts) turns have no effects: they only report the existing state.
    """
    if turn.input_kind in (START, RECORD):
        return Effects()
    leader = turn.change("leader")
    commit = turn.change("commit")
    votes = [report for report in turn.reports if isinstance(report, VoteDecided)]
    follows = None
    if leader is not None and isinstance(leader.after, str) and leader.after != turn.node:
        follows = leader.after
    return Effects(
        role=_role_change(turn),
        follows=follows,
        votes=tuple([claims.VoteCast(vote.candidate, vote.pre, vote.granted, vote.cause) for vote in votes]),
        truncated=turn.truncated,
        commit=commit.after if commit is not None and isinstance(commit.after, int) else None,
    )


def _role_change(turn: Turn) -> claims.RoleChange | None:
    role = turn.change("role")
    if role is None:
        return None
    report = next((report for report in reversed(turn.reports) if isinstance(report, RoleChanged)), None)
    if report is None:
        return claims.RoleChange(str(role.before), str(role.after), 0, None)
    return claims.RoleChange(str(role.before), str(role.after), report.term, report.cause)


def input_of(turn: Turn, sent: SentMessage | None) -> claims.Input:
    """Describe the input of a turn. `sent` is the message that it received, if the trace contains the sending."""
    if turn.input_kind == START:
        return claims.StartInput()
    match turn.input:
        case FromPeer() | FromGossip():
            summary = _summarize(
                0 if sent is None else sent.number, turn.input_kind, turn.sender, turn.node, turn.input.message
            )
            responses = (outgoing.message for outgoing in turn.sent if outgoing.receiver == turn.sender)
            return MessageInput(
                summary,
                rejected=any(
                    isinstance(outgoing, AppendEntriesResponse) and not outgoing.accepted for outgoing in responses
                ),
            )
        case Tick():
            return claims.TimerInput(is_election_timeout(turn))
        case Persisted():
            return claims.DiskInput()
        case Froze(gap_us=gap_us):
            return claims.ResumeInput(gap_us)
        case Order(verb=verb, argument=argument):
            return claims.OperatorInput(verb, argument)
        case Met(nodes=nodes):
            return claims.PeersInput(nodes)
    requests = requests_of(turn)
    return claims.ClientInput(summarize_operation(requests[0].operation) if requests else None, len(requests))


def describe_handled(trace: RunTrace, turn: Turn) -> Handled:
    """Describe a turn that handled an input."""
    delivery = trace.message(turn.trigger)
    input = input_of(turn, None if delivery is None else delivery.sent)
    if delivery is not None and isinstance(input, MessageInput):
        input = replace(input, duplicate_of=_earlier_copy(trace, turn, delivery.sent))
    return Handled(
        turn.step, turn.node, input, effects_of(turn) if trace.gap_at(turn.node, turn.step) is None else None
    )


def _earlier_copy(trace: RunTrace, turn: Turn, sent: SentMessage) -> int:
    """Return the id of an identical message from the same turn that the node had already received, or 0."""
    sender = trace.sender_of(sent.number)
    assert sender is not None, "a traced message has a sender"
    for copy in sender.sent:
        if copy is not sent and copy.receiver == sent.receiver and copy.message == sent.message:
            received = trace.handler_of(copy.number)
            if received is not None and trace.position(received) < trace.position(turn):
                return copy.number
    return 0


def claim_of_turn(trace: RunTrace, turn: Turn) -> Claim:
    """Return the claim for a turn. A RECORD turn (tracing starts) has no input, so report the gap before it."""
    if turn.input_kind != RECORD:
        return describe_handled(trace, turn)
    return gap_claim(trace.gap_before(turn), turn.step)


def gap_claim(gap: Gap, step: int) -> TraceIncomplete:
    """Return a claim that part of the trace is missing, placed at `step` or at the gap's end if that is earlier."""
    return TraceIncomplete(
        step if gap.until is None else min(step, gap.until), gap.node, gap.cause, gap.after, gap.until
    )


# ---- nodes, faults and processes -------------------------------------------------------------------------------------


def node_status(trace: RunTrace, node: NodeId, step: int) -> claims.NodeStatus | TraceIncomplete:
    """Describe a node's state after `step`, or the gap that hides it."""
    gap = trace.gap_at(node, step)
    if gap is not None:
        return gap_claim(gap, step)
    vote = trace.value(node, "vote", step)
    leader = trace.value(node, "leader", step)
    process = trace.process_state(node, step)
    return claims.NodeStatus(
        step=step,
        node=node,
        process="up" if process == "starting" else process,
        role=str(trace.value(node, "role", step)),
        term=trace.int_value(node, "term", step),
        vote=vote if isinstance(vote, str) else None,
        leader=leader if isinstance(leader, str) else None,
        last_index=trace.int_value(node, "last_index", step),
        last_term=trace.int_value(node, "last_term", step),
        durable_index=trace.int_value(node, "durable_index", step),
        commit=trace.int_value(node, "commit", step),
    )


def claim_of_external_event(external_event: ExternalEvent) -> Claim:
    """Return the claim for an external event: a fault, a process state change or an invariant violation."""
    event = external_event.event
    if isinstance(event, FaultBegan):
        return claims.FaultStarted(external_event.step, event.id, event.text, None)
    if isinstance(event, FaultEnded):
        return claims.FaultStopped(external_event.step, event.id, event.why)
    if isinstance(event, LightChanged):
        return claims.InvariantViolated(external_event.step, event.light, event.evidence)
    return claims.ProcessStateChanged(external_event.step, event.node, event.state, event.why)
