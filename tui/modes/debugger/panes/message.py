"""The debugger's MESSAGE pane, which shows the details of the selected row of the sequence diagram.

- For a message: its content, its delivery, and the state changes at its receiver.
- For an event within one node, such as a timeout: the state changes.
- For a row that summarizes many repetitive messages, such as heartbeats: message counts by kind.
"""

from collections.abc import Iterator

from cluster.core.raft.messages import RequestVoteResponse
from cluster.core.types import MS
from cluster.debugger.answers.descriptions import (
    describe_external_event,
    describe_input,
    describe_loss,
    describe_message_fields,
    describe_sent_messages,
    format_seconds,
)
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT, FOLD, count_messages
from cluster.debugger.raft.descriptions import describe_match_changes
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.telemetry.tracing.input_kinds import DISK
from cluster.telemetry.tracing.turns import FIELDS, FieldChange, Turn, Value
from tui.modes.debugger.panes import causality, labels, question_state, selection
from tui.modes.debugger.view import DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows

_LABEL_WIDTH = 10  # in terminal columns
# Display names of a node's state fields.
_FIELD_DISPLAY_NAMES = {
    "last_index": "last index",
    "last_term": "last term",
    "durable_index": "synced",
    "commit": "commit index",
    "first_index": "first index",
    "election_due_us": "timer",
    "leader_heard_us": "heard",
}


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the pane, with the most important lines first because the rest may not fit."""
    return fit([*_render_message_rows(view, ui, width)], width, height, ascii=ui.ascii)


def _render_message_rows(view: DebugView, ui: UiState, width: int) -> Iterator[Row]:
    row = selection.selected_row(view, ui)
    trace = view.branch.trace
    if row is None:
        return
    step = selection.selected_step(view, ui)
    chain = [reason for reason in causality.causal_chain(view, ui) if reason.step == step]
    # An answer begins with a summary or the event. Its state applies until the user selects another step.
    is_at_answer = any(reason.step == step for reason in view.reasons[:2])
    state = question_state.list_state(view.reasons if is_at_answer else chain)
    for label, value in state:
        yield from wrap_to_rows(value, width, "title", label.ljust(_LABEL_WIDTH))
    if row.kind == EXTERNAL_EVENT:
        for external_event in row.events:
            yield from wrap_to_rows(
                trace.protocols.name_servers(describe_external_event(external_event)),
                width,
                "text",
            )
        return
    if row.kind == FOLD:
        kinds, lost = count_messages(row)
        yield from wrap_to_rows(
            f"expands these {len(row.folded_rows):,} rows; esc collapses them", width, "dim", "enter ", "key"
        )
        yield from [(Span(f"{number:>8,}  ", "text"), Span(kind, "dim")) for kind, number in kinds.most_common()]
        yield from [(Span(f"{lost:>8,}  ", "bad"), Span("lost", "dim"))] if lost else []
        return
    number = selection.selected_message(view, ui)
    message_record = trace.find_message(number)
    turn = selection.main_turn(row, number)
    if message_record is not None:
        yield from _render_delivery_rows(trace, message_record, width)
    elif turn is not None:
        yield (Span(describe_input(PROTOCOLS, turn), "title"),)
    if turn is not None:
        yield from _render_receiver_changes(turn, width, has_other_state=bool(state))
        yield from _render_unchanged_fields(trace, turn)


def _render_delivery_rows(trace: RunTrace, message_record: TracedMessage, width: int) -> Iterator[Row]:
    sent = message_record.sent
    sending_turn = trace.sending_turn(sent.number)
    yield (
        Span(f"{sent.kind} ", "title"),
        Span(f"m{sent.number}  ", "dim"),
        Span(f"{sent.sender} → {sent.receiver}", "accent"),
    )
    reason = f": “{labels.describe_vote_reason(trace, sent)}”" if isinstance(sent.message, RequestVoteResponse) else ""
    yield from wrap_to_rows(describe_message_fields(PROTOCOLS, sent) + reason, width, "text", lines_max=3)
    disk_note = "  after a disk write" if sending_turn is not None and sending_turn.input_kind == DISK else ""
    yield from wrap_to_rows(
        f"{format_seconds(sent.at_us)}  step {sent.step}{disk_note}", width, "text", "sent".ljust(_LABEL_WIDTH)
    )
    if (received := message_record.received) is not None:
        latency_ms = (received.at_us - sent.at_us) / MS
        text = f"{format_seconds(received.at_us)}  step {received.step}  {latency_ms:.2f} ms later"
        yield from wrap_to_rows(text, width, "text", "received".ljust(_LABEL_WIDTH))
    elif message_record.lost is not None:
        yield from wrap_to_rows(
            f"{format_seconds(message_record.lost.at_us)}  {describe_loss(message_record.lost)}",
            width,
            "bad",
            "lost".ljust(_LABEL_WIDTH),
        )
    else:
        yield from wrap_to_rows(
            f"{sent.receiver} has not read this message yet", width, "warn", "unread".ljust(_LABEL_WIDTH)
        )


def _render_receiver_changes(turn: Turn, width: int, *, has_other_state: bool) -> Iterator[Row]:
    """Yield the receiver's state changes and the messages that it sent in response."""
    changes = [changed for changed in turn.changed if not changed.field.endswith("_us")]
    for text in describe_match_changes(turn):
        yield from wrap_to_rows(text, width, "title")
    if not (changes or turn.match_changes or has_other_state or PROTOCOLS.describe_events(turn)):
        yield (Span(""), Span(f"{turn.node}: no state change", "dim"))
    for changed in changes:
        yield _render_field_change(turn, changed)
    for text in describe_sent_messages(PROTOCOLS, turn):
        yield from wrap_to_rows(text, width, "text", lines_max=2)


def _render_unchanged_fields(trace: RunTrace, turn: Turn) -> Iterator[Row]:
    """Yield the node's state fields that `turn` did not change. They usually fit only if the pane is maximized."""
    yield ()
    for field in FIELDS:
        if turn.change(field) is None and not field.endswith("_us"):
            value = _format_value(trace.value(turn.node, field, turn.step))
            yield (
                Span(f"{turn.node} {_FIELD_DISPLAY_NAMES.get(field, field)}".ljust(_LABEL_WIDTH + 7), "dim"),
                Span(value, "text"),
            )


def _render_field_change(turn: Turn, changed: FieldChange) -> Row:
    name = _FIELD_DISPLAY_NAMES.get(changed.field, changed.field)
    return (
        Span(f"{turn.node} {name}".ljust(_LABEL_WIDTH + 7), "dim"),
        Span(f"{_format_value(changed.before)} → ", "dim"),
        Span(_format_value(changed.after), "title"),
    )


def _format_value(value: Value) -> str:
    return "none" if value is None else str(value)
