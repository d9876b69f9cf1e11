"""Explains why a user-supplied node became a candidate or the leader.

The router presumes that a node's last input caused its next message. A campaign is started by a timer, so that chain
would lead to an unrelated message, such as a client's read. The chain therefore ends at the start of the campaign, and
the answer continues with what had happened to the previous leader's messages.
"""

from collections.abc import Callable, Sequence
from itertools import takewhile
from typing import Final

from cluster.commands.targets import is_client_name
from cluster.core.types import MS, Micros
from cluster.debugger.answers.claim_builders import build_turn_claim, build_turn_or_gap_claim
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.answers.silence import relevant_fault_claims
from cluster.debugger.blockers import Blocker, Cause, describe_blockers, find_blockers
from cluster.debugger.claims import Claim, InputHandled
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.claims import LeaderSilent
from cluster.telemetry.tracing.input_kinds import TIMER, TRACE_STARTED
from cluster.telemetry.tracing.observed import Delivered, Emitted, RoleInferred
from cluster.telemetry.tracing.turns import Turn

_LEADER_BURST_US: Final[Micros] = 100 * MS  # the time allowed for a new leader to send a message to every peer
_CAMPAIGN_TURNS_MAX: Final = 4
_CAMPAIGN_ROLES: Final = ("precandidate", "candidate")


def is_election(turn: Turn) -> bool:
    """Return whether the node became a candidate or the leader in `turn`."""
    role = turn.change("role")
    return role is not None and role.after in (*_CAMPAIGN_ROLES, "leader") and turn.input_kind != TRACE_STARTED


def explain_election(trace: RunTrace, turn: Turn, find_cause: Callable[[Turn], Turn | None]) -> list[Claim]:
    """List the last vote, the start of the campaign, and the previous leader's silence, newest first."""
    role = turn.change("role")
    assert role is not None, "the turn is an election"
    campaign = _follow_last_vote(trace, turn, find_cause) if role.after == "leader" else []
    start = next((each for each in campaign if each.node == turn.node and each.sent and not each.is_edit), turn)
    candidacy = trace.change_before(turn, "role")
    if role.before in _CAMPAIGN_ROLES and isinstance(candidacy, Turn):
        start = candidacy
        campaign = [*(each for each in campaign if each.step > start.step and not each.sent), start]
    return [*(build_turn_or_gap_claim(trace, each) for each in campaign), *_explain_silence(trace, turn, start)]


def _follow_last_vote(trace: RunTrace, election: Turn, find_cause: Callable[[Turn], Turn | None]) -> list[Turn]:
    """Follow the message that presumably decided an election back to the new leader's request."""
    output = _find_first_leader_output(trace, election) if isinstance(election.input, RoleInferred) else None
    if election.sender or election.input_kind == TIMER:
        current = find_cause(election)
    elif output is not None and not _involves_client(cause := find_cause(output) or output):
        current = cause
    else:
        inputs = (each for each in trace.turns_before(output or election) if each.sender)
        current = next((each for each in inputs if not _involves_client(each)), None)
    chain: list[Turn] = []
    while current is not None and not _involves_client(current) and len(chain) < _CAMPAIGN_TURNS_MAX:
        if current.node == election.node or not current.sent or current.is_edit:  # a voter's send adds nothing
            chain.append(current)
        if current.node == election.node and current.sent and not current.is_edit:
            break
        current = find_cause(current)
    return chain


def _involves_client(turn: Turn) -> bool:
    """Return whether a turn sends or receives a client's message, even one that a node forwarded."""
    record = turn.input.message.record if isinstance(turn.input, Delivered | Emitted) else None
    return record is not None and (is_client_name(record.src) or is_client_name(record.dest))


def _find_first_leader_output(trace: RunTrace, role_turn: Turn) -> Turn | None:
    """Find the turn in which a node sent its first message as leader.

    The router infers leadership from such messages, so it reports the new role slightly later, in `role_turn`.
    """
    recent = takewhile(lambda turn: role_turn.at_us - turn.at_us <= _LEADER_BURST_US, trace.turns_before(role_turn))
    # The router inferred the role from the last type of message that the node sent. Find its earliest recent use.
    outputs = [turn for turn in recent if turn.sent]
    return next((turn for turn in reversed(outputs) if turn.sent[0].kind == outputs[0].sent[0].kind), None)


def _find_previous_leader(trace: RunTrace, step: int) -> Turn | None:
    earlier = (turn for turn in trace.changes_on_all_nodes("role") if turn.step < step)
    elections = (turn for turn in earlier if trace.value(turn.node, "role", turn.step) == "leader")
    return max(elections, key=lambda turn: turn.step, default=None)


def _explain_silence(trace: RunTrace, election: Turn, start: Turn) -> list[Claim]:
    """Describe what the node received from the previous leader before `start`, the first turn of its campaign."""
    node = election.node
    previous = _find_previous_leader(trace, election.step)
    if previous is None or previous.node == node:
        return []
    leader = previous.node
    contact = next((turn for turn in trace.turns_back_from(node, start.step) if turn.sender == leader), None)
    since = previous if contact is None else trace.sending_turn(contact.trigger) or contact
    if since.step >= start.step:
        return []
    conditions = Conditions(trace, since.at_us, start.at_us, start.step)
    wait = conditions.build_timed_wait(node, conditions.list_one_way(leader, node, since.at_us))
    blocker = max(find_blockers([wait]).causes, key=lambda each: wait.share_of({each.origin}), default=Blocker(""))
    silent_us = start.at_us - (contact or since).at_us
    stopped = [blocker.node] if blocker.node else []
    return [
        LeaderSilent(start.step, node, leader, silent_us, blocker.cause, blocker.node, blocker.fault),
        *relevant_fault_claims(trace, stopped, since.step, start.step, {blocker.fault}),
        *([] if contact is None else [build_turn_claim(trace, contact)]),
    ]


def conclude_election(trace: RunTrace, chain: Sequence[Claim]) -> Cause:
    """Return the opening sentence of an answer about an election, or none for any other answer."""
    first = chain[0]
    if not isinstance(first, InputHandled) or not any(map(is_election, trace.turns_at(first.step))):
        return Cause()
    term = trace.int_value(first.node, "term", first.step)
    text = f"{first.node} became {trace.value(first.node, 'role', first.step)}" + (f" in term {term}" if term else "")
    silence = next((claim for claim in chain if isinstance(claim, LeaderSilent)), None)
    if silence is None:
        is_first = _find_previous_leader(trace, first.step) is None
        return Cause(f"{text}; the trace {'shows no earlier leader' if is_first else 'does not show why'}")
    duration = f"{silence.silent_us // MS:,} ms"
    if not silence.cause:
        return Cause(f"{text} after it had received nothing from the previous leader, {silence.leader}, for {duration}")
    blocker = Blocker(silence.cause, silence.stopped_node, silence.fault)
    cause = describe_blockers([blocker], f"the messages of leader {silence.leader}")
    silent = f"{first.node} had received nothing from {silence.leader} for {duration}"
    return cause.within(f"{text} after ", f", and {silent}")
