"""Explains the selected row of the debugger's sequence diagram in plain sentences, for users who are learning Raft.

For example: "n1 sends a heartbeat to n2. Heartbeats reset election timers." The first sentence is a fact from the
trace. The second describes the protocol, and must be true of every run.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Final

from cluster.core.detect.events import VerdictChanged
from cluster.core.raft.messages import AppendEntriesResponse, InstallSnapshot, RequestVoteResponse, TimeoutNow
from cluster.core.raft.quorum import majority
from cluster.core.types import NodeId, sorted_by_number
from cluster.debugger.answers.descriptions import describe_effects, describe_input, describe_loss
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT, FOLD, HELD, LOCAL_EVENT, LOSS, DiagramRow
from cluster.debugger.raft.configurations import current_configuration
from cluster.debugger.raft.descriptions import describe_membership_change
from cluster.debugger.raft.rendering import format_entry_range
from cluster.debugger.raft.summaries import carried_entry_range
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.tracing.input_kinds import (
    APPEND,
    APPEND_RESPONSE,
    GOSSIP,
    HEARTBEAT,
    PRE_VOTE,
    PRE_VOTE_RESPONSE,
    REQUEST_VOTE,
    RESUMED,
    VOTE_RESPONSE,
)
from cluster.telemetry.tracing.turns import SentMessage
from cluster.text.event_phrases import format_election
from tui.modes.debugger.panes import fidelity, labels, selection
from tui.modes.debugger.panes.diagram import find_late_votes
from tui.modes.debugger.state import LOADING_NOTICE
from tui.modes.debugger.view import DebugView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import count, fit, join_names, wrap_to_rows

_INTRODUCTION: Final = " Each row is one event; press ↓ for the next. Symbols: ★ leader, ● follower, ▲ candidate."


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the explanation of the selected row, wrapped and truncated to fit."""
    if introduction := fidelity.render_introduction(view, ui, width):
        return fit(introduction, width, height, ascii=ui.ascii)
    row = selection.selected_row(view, ui)
    # A notice (feedback on the last key) or the text of a running command replaces the explanation.
    notice = selection.debugger_state(ui).notice
    if view.running_command:
        text = f"{ui.hide_secrets(view.running_command)} …{'  esc to cancel' * view.is_cancelable}"
    elif row is not None:
        text = explain_row(view.branch.trace, row)
    elif selection.debugger_state(ui).is_timeline_tab:
        text = LOADING_NOTICE
    else:
        text = "Starting the run."
    return fit(
        wrap_to_rows(notice or text, width - 2, "warn" if notice else "text", prefix=" ", lines_max=max(1, height)),
        width,
        height,
        ascii=ui.ascii,
    )


def explain_row(trace: RunTrace, row: DiagramRow) -> str:
    """Explain a row in one or two sentences."""
    if row.kind == EXTERNAL_EVENT:
        events = labels.describe_external_events(row.events)
        return f"{events}.{'' if row.step else _INTRODUCTION}"
    if row.kind == FOLD:
        return f"Routine traffic: {labels.fold_labels(row)[0]}. No roles or votes change. Press enter to expand."
    if row.kind == LOCAL_EVENT:
        return _explain_local_event(row)
    sent = [
        message_record.sent for number in row.messages if (message_record := trace.find_message(number)) is not None
    ]
    first = sent[0]
    if row.kind == HELD:
        who = f"{first.receiver} has not yet read this {first.kind} from {first.sender}"
        return f"{who}; the cluster is frozen. Press space to resume, d to drop the message, or : for a command."
    if row.kind == LOSS:
        lost = next(message for message in trace.losses if message.number == first.number)
        receivers = {message.receiver for message in sent}
        to = _format_node_names(receivers)
        summary = f"{first.kind} from {first.sender} to {to} is lost"
        if lost.cause == "down":
            return f"{summary}: {to} {'were' if len(receivers) > 1 else 'was'} down."
        return f"{summary}: {describe_loss(lost)}.{_describe_votes_still_needed(trace, row, first)}"
    if first.kind in (PRE_VOTE_RESPONSE, VOTE_RESPONSE):
        return _explain_vote_responses(trace, row, sent)
    return _EXPLANATIONS.get(first.kind, _explain_other_message)(row, sent)


@lru_cache(maxsize=64)
def _describe_votes_still_needed(trace: RunTrace, row: DiagramRow, sent: SentMessage) -> str:
    """Say how many votes a candidate has and needs after the message `sent`, a vote for it, was lost.

    Return "" for any other lost message, and during a membership change.
    """
    if not isinstance(sent.message, RequestVoteResponse) or not sent.message.granted:
        return ""
    configuration = current_configuration(trace, sent.receiver, row.last_step)
    if configuration is not None and configuration.membership.is_joint:  # a joint configuration needs two majorities
        return ""
    votes = _granting_voters(trace, sent, row.last_step)
    voters = {
        message.receiver
        for turn in trace.turns_of(sent.receiver, row.last_step)
        for message in turn.sent
        if _is_request_for(message, sent)
    }
    have = len(votes) + 1
    needed = majority(len(voters) + 1)
    if have >= needed:
        return f" {sent.receiver} has enough votes without this response."
    counted = f"{count(have, 'vote')}, including its own, and needs {needed}"
    return f" {sent.receiver} {'would have' if sent.kind == PRE_VOTE_RESPONSE else 'has'} {counted}."


def _granting_voters(trace: RunTrace, response: SentMessage, until_step: int) -> set[NodeId]:
    """Return the nodes whose granted votes have reached the candidate by `until_step`.

    `response` is any vote response of the election. It identifies the candidate, the term and the kind of vote.
    """
    received = [
        trace.find_message(turn.trigger)
        for turn in trace.turns_of(response.receiver, until_step)
        if turn.input_kind == response.kind
    ]
    return {
        record.sent.sender
        for record in received
        if record is not None and record.sent.term == response.term and _is_granted_vote(record.sent)
    }


def _is_request_for(message: SentMessage, response: SentMessage) -> bool:
    """Return whether `message` is a vote request in the same election or pre-vote as the vote response `response`."""
    request_kind = PRE_VOTE if response.kind == PRE_VOTE_RESPONSE else REQUEST_VOTE
    return message.term == response.term and message.kind == request_kind


def _is_granted_vote(sent: SentMessage) -> bool:
    return isinstance(sent.message, RequestVoteResponse) and sent.message.granted


def _format_node_names(nodes: Iterable[NodeId]) -> str:
    return join_names(sorted_by_number({*nodes}))


def _explain_local_event(row: DiagramRow) -> str:
    """Explain a state change that no message triggered, such as an election timeout."""
    turn = row.turns[0]
    role = turn.change("role")
    if turn.input_kind == RESUMED:
        return f"{describe_input(PROTOCOLS, turn)}. Its timers may have expired during the pause."
    text = f"{turn.node}: {labels.state_change_labels(turn)[0]}."
    if role is None and any(verdict.convicted for verdict in reports_of(turn, VerdictChanged)):
        suspicion = labels.gossip_event_labels(turn)[0]
        return f"{turn.node} {suspicion}: no new heartbeat arrived in time. Press w for φ and the causes."
    if role is not None and role.after == "precandidate":
        began = f"{turn.node}'s election timer expires ({labels.describe_role_change_reason(turn)})."
        return f"{began} It starts with a pre-vote, which keeps nodes that cannot win from disrupting the cluster."
    if role is not None and role.before == "leader":
        return f"{turn.node} {describe_effects(PROTOCOLS, turn)}. A leader cannot commit without a majority."
    return text


def _explain_vote_request(row: DiagramRow, sent: Sequence[SentMessage]) -> str:
    candidate = sent[0].sender
    term = sent[0].term
    voters = _format_node_names(message.receiver for message in sent)
    if sent[0].kind == PRE_VOTE:
        return (
            f"{candidate} asks {voters} whether it could win term {term}. "
            "A pre-vote is not binding and does not start a new term."
        )
    votes = "their votes" if len(sent) > 1 else "its vote"
    return (
        f"{candidate} asks {voters} for {votes} in term {term}. "
        "A node votes once per term, and only if the candidate's log is up to date."
    )


@lru_cache(maxsize=64)
def _describe_earlier_votes(trace: RunTrace, row: DiagramRow, decisive_step: int, response: SentMessage) -> str:
    """Name the candidate's voters whose votes are not shown in `row`, or return "" if there are none.

    The candidate is the receiver of `response`. Votes after `decisive_step`, when it reached a majority, are ignored.
    """
    row_voters = {record.sent.sender for number in row.messages if (record := trace.find_message(number)) is not None}
    others = _granting_voters(trace, response, decisive_step) - row_voters
    return _format_node_names(others) if others else ""


def _explain_vote_responses(trace: RunTrace, row: DiagramRow, sent: Sequence[SentMessage]) -> str:
    """Describe a row of vote responses and whether they decide the election."""
    if not _is_granted_vote(sent[0]):
        return _explain_rejections(trace, sent)
    late = find_late_votes(row)
    candidate = sent[0].receiver
    term = sent[0].term
    is_pre_vote = sent[0].kind == PRE_VOTE_RESPONSE
    in_time = [message for message in sent if message.number not in late]
    voters = _format_node_names(message.sender for message in in_time)
    several = len({message.sender for message in in_time}) > 1
    verb = f"would vote for {candidate}" if is_pre_vote else f"{'vote' if several else 'votes'} for {candidate}"
    decisive = next((turn for turn in row.turns if turn.change("role") is not None), None)
    if decisive is None:
        return f"{voters} {verb}."
    after = f"starts an election for term {term}" if is_pre_vote else format_election(term)
    others = {message.sender for message in sent if message.number in late} - {message.sender for message in in_time}
    noun = "responses" if len(others) > 1 else "response"
    rest = (
        f" The later {noun} from {_format_node_names(others)} {'are' if len(others) > 1 else 'is'} not needed."
        if others
        else ""
    )
    before = _describe_earlier_votes(trace, row, decisive.step, sent[0])
    counted = f"its own vote and earlier support from {before}" if before else "its own vote"
    return f"{voters} {verb}. Including {counted}, {candidate} has a majority and {after}.{rest}"


def _explain_rejections(trace: RunTrace, sent: Sequence[SentMessage]) -> str:
    """Describe which nodes rejected a vote request, grouped by reason."""
    # A voter that rejected several requests is listed once, with its first reason.
    reason_of = {message.sender: labels.describe_vote_reason(trace, message) for message in reversed(sent)}
    voters_by_reason: dict[str, list[NodeId]] = {}
    for voter in sorted_by_number({*reason_of}):
        voters_by_reason.setdefault(reason_of[voter], []).append(voter)
    would = "would" if sent[0].kind == PRE_VOTE_RESPONSE else "do" if len(reason_of) > 1 else "does"
    text = [
        f"“{reason}”{f' ({join_names(voters)})' * (len(voters_by_reason) > 1)}"
        for reason, voters in voters_by_reason.items()
    ]
    return f"{_format_node_names(reason_of)} {would} not vote for {sent[0].receiver}: {', '.join(text)}."


def _explain_append(row: DiagramRow, sent: Sequence[SentMessage]) -> str:
    """Explain an append or heartbeat by its main effect: log truncation, a new leader, or replication."""
    leader = sent[0].sender
    receivers = _format_node_names(message.receiver for message in sent)
    truncation = next((turn for turn in row.turns if turn.truncated_range is not None), None)
    if truncation is not None and truncation.truncated_range is not None:
        first, last = truncation.truncated_range
        entries_text = (
            f"{truncation.node} has {format_entry_range(first, last)} from another term, "
            f"in conflict with {leader}'s log"
        )
        pronoun = "it" if first == last else "them"
        return f"{entries_text}. {truncation.node} truncates {pronoun} and appends {leader}'s entries."
    follows = [
        turn.node for turn in row.turns if (change := turn.change("leader")) is not None and change.after == leader
    ]
    if follows:
        who = "they" if len(follows) == len(sent) > 1 else _format_node_names(follows)
        followers = f"{who} follow{'s' * (len(follows) == 1)} it"
        return f"{leader} sends {sent[0].kind} to {receivers} as leader of term {sent[0].term}: {followers}."
    if sent[0].kind == HEARTBEAT:
        return f"{leader} sends a heartbeat to {receivers}. Heartbeats reset election timers."
    carried = carried_entry_range(sent[0])
    entries_text = format_entry_range(*carried) if carried is not None else "no entries"
    if changes := [f"{turn.node} {text}" for turn in row.turns if (text := describe_membership_change(turn))]:
        return f"{leader} sends {entries_text} to {receivers}: {'; '.join(changes)}."
    return (
        f"{leader} sends {entries_text} to {receivers}. "
        "An entry from the leader's term is committed once a majority has it on disk."
    )


def _explain_other_message(row: DiagramRow, sent: Sequence[SentMessage]) -> str:
    senders = _format_node_names(message.sender for message in sent)
    receivers = _format_node_names(message.receiver for message in sent)
    several = len({message.sender for message in sent}) > 1
    match sent[0].message:
        case AppendEntriesResponse(accepted=False):
            lacks = "their logs lack" if several else "its log lacks"
            text = (
                f"{senders} reject{'s' * (not several)} the append: {lacks} the preceding entry. "
                f"{receivers} will send earlier entries"
            )
        case AppendEntriesResponse(match_index=index) if sent[0].kind == APPEND_RESPONSE:
            text = f"{senders} {'acknowledge' if several else 'acknowledges'} entries up to {index} to {receivers}"
        case AppendEntriesResponse():
            text = (
                f"{senders} respond{'s' * (not several)} to {receivers}'s heartbeat. "
                "A leader steps down unless a majority responds"
            )
        case TimeoutNow():
            text = f"{senders} transfers leadership to {receivers}, which need not wait for its election timeout"
        case InstallSnapshot():
            text = f"{senders} sends a snapshot to {receivers}: the missing entries were compacted from {senders}'s log"
        case _ if events := [
            f"{turn.node} {texts[0]}" for turn in row.turns if (texts := labels.gossip_event_labels(turn))
        ]:
            text = f"{senders} gossips to {receivers}: {'; '.join(events)}"
        case _ if sent[0].kind == GOSSIP:
            text = f"{senders} gossips its membership view to {receivers}. Elections do not depend on gossip"
        case _:
            text = f"{senders} to {receivers}: {labels.arrow_labels(sent[0])[0]}"
    changes = [f"{turn.node} {change}" for turn in row.turns if (change := describe_effects(PROTOCOLS, turn))]
    return ". ".join([text, *(["; ".join(changes)] if changes else [])]) + "."


_EXPLANATIONS: dict[str, Callable[[DiagramRow, Sequence[SentMessage]], str]] = {
    PRE_VOTE: _explain_vote_request,
    REQUEST_VOTE: _explain_vote_request,
    APPEND: _explain_append,
    HEARTBEAT: _explain_append,
}
