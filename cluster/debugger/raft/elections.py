"""Finds the causes of Raft's role changes and delayed messages, for the debugger's `why` command.

For example, `why role leader` lists the votes that the new leader received, and then the election timeout that started
its campaign.
"""

from cluster.core.effects import OperatorCommand
from cluster.core.raft.messages import (
    AppendEntries,
    AppendEntriesResponse,
    RequestVote,
    RequestVoteResponse,
    TimeoutNow,
)
from cluster.core.raft.ready import VoteResponseReceived
from cluster.core.types import NodeId
from cluster.debugger.answers.claim_builders import build_gap_claim, build_turn_claim
from cluster.debugger.answers.why import follow_causes
from cluster.debugger.claims import Claim, MessageInput
from cluster.debugger.explainer import Causes
from cluster.debugger.raft.election_claims import RepeatedElectionTimeouts, TimerReset, VoteReceived
from cluster.debugger.raft.silence import (
    explain_missing_votes,
    explain_silence,
    explain_silent_peers,
    find_silencing_step_down,
)
from cluster.debugger.raft.summaries import build_raft_effects, is_election_timeout
from cluster.debugger.traces.trace import Gap, RunTrace
from cluster.telemetry.tracing.input_kinds import DISK, PRE_VOTE_RESPONSE, START, TIMER, TRACE_STARTED
from cluster.telemetry.tracing.turns import SentMessage, Turn


def explain_role_change(trace: RunTrace, turn: Turn) -> Causes | None:
    """Find the direct causes of a won election or pre-vote, a step-down or an election timeout, or return None."""
    role = build_raft_effects(turn).role
    if role is not None and role.after == "leader":
        began = None if turn.change("term") is not None else trace.change_before(turn, "term")
        return Causes(_earlier_votes(trace, turn, began, is_pre_vote=False), began)
    if role is not None and turn.input_kind == PRE_VOTE_RESPONSE and role.after == "candidate":
        began = trace.change_before(turn, "election_due_us")  # nothing resets the timer during a pre-vote
        return Causes(_earlier_votes(trace, turn, began, is_pre_vote=True), began)
    if role is not None and role.before == "leader" and not turn.sender:
        return Causes(list(explain_silent_peers(trace, turn, trace.change_before(turn, "role"))))
    if is_election_timeout(turn):
        return _explain_timeout(trace, turn)
    return None


def find_turn_that_deferred(trace: RunTrace, sent: SentMessage, sending_turn: Turn) -> Turn | None:
    """Find the turn in which a node decided to send a delayed message. The message left the node in `sending_turn`.

    A vote request, vote or acknowledgement can be delayed by a disk write. A TimeoutNow can be sent some time after the
    operator's `transfer` command, which requests a leadership transfer. Return None for all other messages.
    """
    if isinstance(sent.message, TimeoutNow):
        return _find_transfer_command(trace, sent, sending_turn) or sending_turn
    if sending_turn.input_kind != DISK:
        return None
    if isinstance(sent.message, RequestVoteResponse | AppendEntriesResponse):
        requests = (turn for turn in trace.turns_before(sending_turn) if turn.sender == sent.receiver)
        return next((turn for turn in requests if _is_response(sent, trace, turn)), None)
    if isinstance(sent.message, RequestVote) and not sent.message.pre:
        began = trace.change_before(sending_turn, "term")
        return began if isinstance(began, Turn) else sending_turn
    return None


def _find_transfer_command(trace: RunTrace, sent: SentMessage, sending_turn: Turn) -> Turn | None:
    """Find the turn that handled the `transfer` command for which a leader sent this TimeoutNow.

    Return None if there is none, as when the leader hands over because it left the cluster.
    """
    if sending_turn.change("role") is not None:
        return None
    for turn in (sending_turn, *trace.turns_before(sending_turn)):
        if turn.input == OperatorCommand("transfer", sent.receiver):
            return turn
        if turn.change("role") is not None:
            break
    return None


def _is_response(sent: SentMessage, trace: RunTrace, turn: Turn) -> bool:
    """Check whether `sent` responds to the request that `turn` received, by comparing fields such as the term."""
    delivery = trace.find_message(turn.trigger)
    request = None if delivery is None else delivery.sent.message
    match sent.message, request:
        case RequestVoteResponse(pre=pre, term=term, granted=granted), RequestVote() as original:
            return pre == original.pre and (term == original.term or not granted)
        case AppendEntriesResponse(
            term=term, seq=seq, match_index=index, accepted=accepted
        ), AppendEntries() as original:
            same_round = seq == original.seq and (term == original.term or not accepted)
            return same_round and index in (original.prev_index, original.prev_index + len(original.entries))
    return False


def _earlier_votes(
    trace: RunTrace, winning_turn: Turn, starting_turn: Turn | Gap | None, *, is_pre_vote: bool
) -> list[Claim]:
    """List the votes or pre-votes that were granted before the deciding one, newest first, marking duplicates.

    `starting_turn` started the election, and `winning_turn` received the deciding vote.
    """
    if not isinstance(starting_turn, Turn):
        return []
    votes: list[Claim] = []
    counted: dict[NodeId, int] = {}  # voter -> the message that carried its vote
    for turn in trace.turns_between(starting_turn, winning_turn):
        vote = next(
            (
                report
                for report in turn.reports
                if isinstance(report, VoteResponseReceived) and report.is_pre_vote == is_pre_vote
            ),
            None,
        )
        if vote is None:
            continue
        if not vote.granted:
            if vote.term >= trace.int_value(
                turn.node, "term", starting_turn.step
            ):  # rejections from older terms are ignored
                counted.pop(vote.voter, None)
            continue
        received = build_turn_claim(trace, turn).input
        assert isinstance(received, MessageInput), "a vote arrives in a message"
        votes.append(VoteReceived(turn.step, received.message, counted.get(vote.voter)))
        counted.setdefault(vote.voter, received.message.id)
    return votes[::-1]


def _find_process_start(trace: RunTrace, reset: Turn) -> Turn | None:
    """Return the start of the process if `reset` only set its first election timer.

    A live node reports its start in a turn of its own, and sets the timer at its first tick.
    """
    if reset.input_kind != TIMER or trace.value_before(reset, "election_due_us") is not None:
        return None
    first = next((turn for turn in trace.turns_before(reset) if turn.input_kind in (START, TRACE_STARTED)), None)
    return first if first is not None and first.input_kind == START else None


def _explain_timeout(trace: RunTrace, timeout_turn: Turn) -> Causes:
    """Explain an election timeout: what last reset the timer, and what happened to the leader's messages since."""
    node = timeout_turn.node
    first = timeout_turn
    count = 0
    reset = trace.change_before(timeout_turn, "election_due_us")
    while isinstance(reset, Turn) and is_election_timeout(reset):
        first = reset
        count += 1
        reset = trace.change_before(reset, "election_due_us")
    found: list[Claim] = []
    if count:
        found.append(RepeatedElectionTimeouts(first.step, node, count, timeout_turn.step))
        found += explain_missing_votes(trace, node, first.step, timeout_turn.step)
    if reset is None:
        return Causes(found)
    if isinstance(reset, Gap):
        return Causes([*found, build_gap_claim(reset, timeout_turn.step)])
    reset = _find_process_start(trace, reset) or reset
    found.append(TimerReset(reset.step, build_turn_claim(trace, reset), first.step, first.at_us - reset.at_us))
    leader = trace.value(node, "leader", reset.step)
    awaited = leader or trace.value(node, "vote", reset.step)
    if reset.input_kind == TIMER:  # the node was leader and stepped down
        found += list(follow_causes(trace, reset))[1:]
    elif isinstance(awaited, str) and awaited != node:
        found += explain_silence(trace, node, awaited, reset, first)
    if reset.sender == leader:
        return Causes(found, find_silencing_step_down(trace, reset, first.step))
    # Without a leader, only an earlier election sends messages that reset the timer. Its cause is the real one.
    return Causes(found, reset if reset.sender and not leader else None)
