"""Builds the text labels of the debugger's sequence diagram, using the terms of the Raft paper.

Each `*_labels` function returns alternative wordings of one label, longest first, such as "Append 4–6" and "AE 4–6".
The diagram shows the first one that fits.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from functools import lru_cache

from cluster.commands import display_command
from cluster.core.detect.events import VerdictChanged
from cluster.core.gossip.ready import RumourReceived
from cluster.core.raft.descriptions import describe_role_change, describe_vote
from cluster.core.raft.messages import AppendEntries, AppendEntriesResponse, RequestVoteResponse
from cluster.core.raft.ready import RoleChanged
from cluster.core.types import MS, NodeId, sorted_by_number
from cluster.debugger.answers.descriptions import describe_effects, describe_external_event
from cluster.debugger.answers.rendering import describe_effect_list, format_violation
from cluster.debugger.answers.why import find_deciding_turn
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.diagrams.diagram_rows import DiagramRow, count_messages
from cluster.debugger.raft.summaries import build_raft_effects, carried_entry_range
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.debugger.user_systems.rendering import find_leadership_change, format_field_change, list_log_phrases
from cluster.debugger.user_systems.states import build_state_effects, find_state_change
from cluster.telemetry.events import CheckStatusChanged, FaultBegan, FaultEnded, PlacesChanged, ProcessChanged
from cluster.telemetry.tracing.input_kinds import (
    APPEND,
    APPEND_RESPONSE,
    GOSSIP,
    HEARTBEAT,
    HEARTBEAT_RESPONSE,
    PRE_VOTE,
    REQUEST_VOTE,
    SNAPSHOT,
)
from cluster.telemetry.tracing.observed import ObservedMessage
from cluster.telemetry.tracing.turns import ExternalEvent, SentMessage, Turn
from cluster.text.event_phrases import format_election, format_predicate
from cluster.text.phrases import format_count
from tui.widgets.drawing.spans import count, duration, join_names

# The short label for each kind of message.
_SHORT_LABELS = {
    REQUEST_VOTE: "vote?",
    PRE_VOTE: "pre?",
    SNAPSHOT: "snapshot",
    HEARTBEAT: "HB",
    HEARTBEAT_RESPONSE: "ok",
    GOSSIP: "gossip",
}
_EVENT_BY_PROCESS_STATE = {"down": "down", "paused": "pause"}


def first_fitting(texts: Iterable[str], max_width: int) -> str:
    """Return the first text that fits in `max_width` cells, or ""."""
    return next((text for text in texts if len(text) <= max_width), "")


def arrow_labels(sent: SentMessage, *, is_late: bool = False) -> tuple[str, ...]:
    """Return the labels for a message's arrow. Set `is_late` for a vote that arrived after the election was decided."""
    kind = sent.kind
    short = _SHORT_LABELS.get(sent.kind, sent.kind)
    match sent.message:
        case ObservedMessage() as message:
            plain = _user_node_message_labels(kind, message)
            return (*(f"altered {text}" for text in plain), "altered", "alt") if message.record.alteration else plain
        case RequestVoteResponse(granted=granted, pre=True):
            texts: tuple[str, ...] = (
                ("pre-vote: yes", "pre: yes", "yes") if granted else ("pre-vote: no", "pre: no", "no")
            )
            return (f"{texts[0]}, late", f"{texts[1]}, late", *texts) if is_late else texts
        case RequestVoteResponse(granted=granted):
            texts = ("vote: yes", "yes") if granted else ("vote: no", "no")
            return (f"{texts[0]}, late", f"{texts[1]}, late", *texts) if is_late else texts
        case AppendEntries(prev_index=last, entries=entries) if entries:
            carried = carried_entry_range(sent)
            assert carried is not None, "it has entries"
            index_range = str(carried[0]) if len(entries) == 1 else f"{carried[0]}–{last + len(entries)}"
            return f"{APPEND} {index_range}", f"Append {index_range}", f"AE {index_range}"
        case AppendEntriesResponse(accepted=accepted, match_index=index) if kind == APPEND_RESPONSE:
            return (f"ack up to {index}", f"ack {index}", "ack") if accepted else (f"reject {index}", "nack")
    with_term = (f"{kind} term {sent.term}", f"{kind} t{sent.term}") if kind in (REQUEST_VOTE, PRE_VOTE) else ()
    return *with_term, kind, short


def _user_node_message_labels(kind: str, message: ObservedMessage) -> tuple[str, ...]:
    """Return the labels for a message of type `kind` from a user-supplied node, such as `write key=1` and `write 1`."""
    # To shorten the label, drop one field at a time, then show only the values, then only the type, and finally
    # abbreviate the type.
    fields = message.field_labels()
    with_fields = [" ".join([kind, *fields[:kept]]) for kept in range(len(fields), 0, -1)]
    values = [field.partition("=")[2] for field in fields]
    with_values = [" ".join([kind, *values])] if values else []
    shortened = [f"{kind[:kept]}…{kind[-2:]}" for kept in range(len(kind) - 4, 0, -1)]  # keeps the "ok" of a response
    return *with_fields, *with_values, kind, *shortened


@lru_cache(maxsize=256)
def fold_labels(row: DiagramRow, *, has_user_nodes: bool = False) -> tuple[str, ...]:
    """Return the labels for a fold, such as `68 heartbeats in 840 ms`.

    The messages of user-supplied nodes (`has_user_nodes`) are counted under their own type names.
    """
    kinds, lost = count_messages(row)
    has_notes = "log" in kinds and not all(each.messages for each in row.folded_rows)  # or else it is a message type
    amounts = (
        [
            format_count(number, "log line") if kind == "log" and has_notes else f"{number:,} {kind}"
            for kind, number in kinds.most_common()
        ]
        if has_user_nodes
        else _format_message_counts(kinds)
    )
    span_us = row.folded_rows[-1].at_us - (row.folded_rows[0].at_us if kinds.keys() == {GOSSIP} else row.at_us)
    span = f" in {duration(span_us)}" if span_us >= MS else ""
    lost_text = f", {lost:,} lost" if lost else ""
    most_frequent = range(len(amounts) - 1, 0, -1) if has_user_nodes else ()
    return (
        f"{', '.join(amounts)}{lost_text}{span}",
        *(f"{kinds.total():,} messages{lost_text}{span}: {', '.join(amounts[:kept])}, …" for kept in most_frequent),
        f"{kinds.total():,} messages{lost_text}{span}",
        f"{kinds.total():,} messages",
    )


def _format_message_counts(count_by_kind: Counter[str]) -> list[str]:
    named_kinds = ((HEARTBEAT, "heartbeat"), (APPEND, APPEND), (GOSSIP, GOSSIP.lower()))
    amounts = [
        f"{count_by_kind[kind]:,} {name}{'s' * (name == 'heartbeat' and count_by_kind[kind] > 1)}"
        for kind, name in named_kinds
        if count_by_kind[kind]
    ]
    others = count_by_kind.total() - sum(count_by_kind[kind] for kind, _ in named_kinds)
    responses = sum(number for kind, number in count_by_kind.items() if kind.endswith("Response"))
    amounts += [format_count(responses, "response")] if responses else []
    return amounts + ([f"{others - responses} others"] if others > responses else [])


def describe_external_events(external_events: Sequence[ExternalEvent]) -> str:
    """Describe the faults, violations and process changes of one row, as in `#1 crash n3 for 1s: n3 is down`."""
    faults = []
    processes: dict[str, dict[NodeId, None]] = {}
    for external_event in external_events:
        match external_event.event:
            case FaultBegan(id=number, text=text):
                faults.append(f"#{number} {display_command(text)}")
            case FaultEnded(id=number, reason=why):
                faults.append(f"#{number} ended ({why})")
            case CheckStatusChanged(check_name=check_name, evidence=evidence):
                faults.append(f"✖ {format_violation(check_name, evidence)}")
            case PlacesChanged():
                faults.append(describe_external_event(external_event))
            case ProcessChanged(node=node) if external_event.ending:
                faults.append(f"{node} {external_event.ending}")
            case ProcessChanged(node=node, state=state):
                is_resumed = state == "up" and external_event.previous_state == "paused"
                event = "resume" if is_resumed else _EVENT_BY_PROCESS_STATE.get(state, "start")
                processes.setdefault(event, {})[node] = None
    changes = [f"{join_names(list(nodes))} {format_predicate(event, len(nodes))}" for event, nodes in processes.items()]
    return ": ".join(part for part in ("; ".join(faults), "; ".join(changes)) if part)


def outcome_labels(turn: Turn) -> tuple[str, ...]:
    """Return the labels for what a message changed in its receiver, such as "becomes leader"."""
    if turn.is_observed:
        return _user_node_change_labels(turn)
    role = build_raft_effects(turn).role
    if role is not None and role.after == "leader":
        state = f"leads term {role.term}"  # fits between two lifelines at 80 columns
        return describe_effects(PROTOCOLS, turn), format_election(role.term), format_election(), state
    return gossip_event_labels(turn) or (describe_effects(PROTOCOLS, turn),)


def _user_node_change_labels(turn: Turn) -> tuple[str, ...]:
    """Return the labels for a change of the role, term, vote or log, or else of any other reported field."""
    change = find_state_change(turn)
    if change is None:
        return (describe_effect_list(find_leadership_change(turn)),)
    effects = build_state_effects(change)
    fields = {name: format_field_change(name, before, after) for name, before, after in effects.fields}
    if (role := turn.change("role")) is not None:
        fields["role"] = str(role.after)
    notable = [fields.pop(name) for name in ("role", "term", "voted_for") if name in fields]
    parts = [*notable, *list_log_phrases(effects), *fields.values()] or [""]
    return tuple(", ".join(parts[:kept]) for kept in range(len(parts), 0, -1))


def gossip_event_labels(turn: Turn) -> tuple[str, ...]:
    """Return the labels for the suspicions and gossip rumors in `turn`, such as "suspects n3", or () if it has none."""
    verdicts = reports_of(turn, VerdictChanged)
    suspected = sorted_by_number([verdict.subject for verdict in verdicts if verdict.convicted])
    cleared = sorted_by_number([verdict.subject for verdict in verdicts if not verdict.convicted])
    rumour = [f"{'learns' if turn.sender else 'starts'} a rumor"] if reports_of(turn, RumourReceived) else []
    groups = [(verb, nodes) for verb, nodes in (("suspects", suspected), ("stops suspecting", cleared)) if nodes]
    named = [*(f"{verb} {join_names(nodes)}" for verb, nodes in groups), *rumour]
    counted = [*(f"{verb} {count(len(nodes), 'node')}" for verb, nodes in groups), *rumour]
    return ("; ".join(named), "; ".join(counted), counted[0]) if named else ()


def state_change_labels(turn: Turn) -> tuple[str, ...]:
    """Return the labels for a state change that no message triggered. The longer label adds the reason, if known."""
    if turn.is_observed:
        return _user_node_change_labels(turn)
    change = describe_effects(PROTOCOLS, turn)
    if not change:
        return gossip_event_labels(turn) or (format_predicate("resume"),)
    role = turn.change("role")
    steps_down = role is not None and role.before == "leader"  # that text already has the reason
    reason = describe_role_change_reason(turn)
    return (f"{reason}: {change}", change) if reason and not steps_down else (change,)


def describe_role_change_reason(turn: Turn) -> str:
    """Describe why a node changed its role or leader in `turn`, or return "" if it did not."""
    reports = [report for report in turn.reports if isinstance(report, RoleChanged)]
    return "; ".join(
        [report.cause_text if report.cause is None else describe_role_change(report.cause) for report in reports]
    )


def describe_vote_reason(trace: RunTrace, sent: SentMessage) -> str:
    """Describe the rule by which the sender of a vote response granted or rejected the request."""
    assert isinstance(sent.message, RequestVoteResponse), "only a vote response has a vote reason"
    sender = trace.sending_turn(sent.number)
    votes = () if sender is None else build_raft_effects(find_deciding_turn(trace, sent, sender)).votes
    causes = (vote.cause for vote in votes if vote.candidate == sent.receiver and vote.granted == sent.message.granted)
    return next((describe_vote(cause) for cause in causes if cause is not None), "reason not traced")
