"""The MESSAGE pane: the details of the selected message, in a run of the user's own node programs.

It shows the raw message, its delivery or loss, and what the sender and receiver wrote to stderr at about that time. It
also shows the *cause*: what made the sender send the message, such as a request or a timer. If the node reports its
state, the pane shows what the step changed, and the state after it.
"""

from collections.abc import Iterable, Iterator

from cluster.commands import display_command
from cluster.core.types import MS, Micros
from cluster.debugger.answers.descriptions import (
    describe_effects,
    describe_external_event,
    describe_loss,
    describe_turn,
    format_seconds,
)
from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT, FOLD
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.debugger.user_systems.exchanges import find_turn_stderr, is_truncated
from cluster.debugger.user_systems.explainer import ObservedProtocols
from cluster.debugger.user_systems.rendering import format_alteration, format_fields
from cluster.debugger.user_systems.states import find_state_change, list_fields, state_at
from cluster.telemetry.event_types.messages import MessageRecord
from cluster.telemetry.event_types.traffic import StderrLine
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.tracing.observed import Delivered, Noted, ObservedMessage
from cluster.telemetry.tracing.turns import LostMessage, Turn
from tui.modes.debugger.panes import message as debugger_message
from tui.modes.debugger.panes import selection
from tui.modes.debugger.view import DebugView
from tui.modes.own.timeline.panes import logs
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import ELLIPSIS, fit, wrap_to_rows

# The pane shows the stderr lines written within this time of a message's sending or delivery.
NEARBY_STDERR_US: Micros = 100 * MS
_LABEL_WIDTH = 10
_LINES_RESERVED_FROM_BODY = 6  # the pane's lines that a long message body may not use
# The description of a message's cause, by `MessageRecord.cause_kind`.
_CAUSE_TEMPLATES = {
    "request": "m{cause}, its request",
    "input": "m{cause}, the sender's last input{age} (inferred)",
    "timer": "a timer (inferred: the sender had no recent input)",
    "client": "a client operation",
    "duplicate": "a fault duplicated m{cause}",
    "manual": "an operator's command",
}


def selected_message(view: DebugView, ui: UiState) -> ObservedMessage | None:
    traced = view.branch.trace.find_message(selection.selected_message(view, ui))
    return None if traced is None else latest_form(traced)


def latest_form(traced: TracedMessage) -> ObservedMessage:
    """Return the message as it was delivered, or as it was sent if it has not been delivered."""
    received = traced.received
    message = received.input.message if received and isinstance(received.input, Delivered) else traced.sent.message
    assert isinstance(message, ObservedMessage), "this pane shows only observed traces"
    return message


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    if selection.debugger_state(ui).shows_logs:
        return logs.rows(view, ui, width, height)
    row = selection.selected_row(view, ui)
    trace = view.branch.trace
    # Of the external events, only the violation of a state check shares its step with a turn.
    if row is None or row.kind == FOLD or (row.kind == EXTERNAL_EVENT and not trace.turns_at(row.step)):
        return debugger_message.rows(view, ui, width, height)
    traced = trace.find_message(selection.selected_message(view, ui))
    if traced is not None:
        lines = [*_message_rows(trace, traced, width, height)]
    else:
        turn = (row.turns or trace.turns_at(row.step))[0]
        name_servers = trace.protocols.name_servers
        lines_max = max(1, height) if isinstance(turn.input, Noted) else 3
        lines = wrap_to_rows(name_servers(describe_turn(trace, turn)), width, "title", lines_max=lines_max)
        lines += _state_rows(trace, turn, width)
        lines += [
            line
            for each in row.events
            for line in wrap_to_rows(name_servers(describe_external_event(each)), width, "bad")
        ]
        lines += _stderr_rows(trace, [turn], width)
    return fit(lines, width, height, ascii=ui.ascii)


def _message_rows(trace: RunTrace, traced: TracedMessage, width: int, height: int) -> Iterator[Row]:
    sent = traced.sent
    record = latest_form(traced).record
    yield (
        Span(f"{sent.kind} ", "title"),
        Span(f"m{sent.number}  ", "dim"),
        Span(trace.protocols.name_servers(f"{record.sender} → {record.dest}"), "accent"),
        Span(f"  src {record.src}" if record.src != record.sender else "", "dim"),
        Span("  (manual)" if record.is_manual else "", "warn"),
    )
    if record.alteration is not None:
        yield from _labelled_rows("altered", format_alteration(record.alteration), width, "bad")
    state_rows = []
    if (received := traced.received) is not None:
        if find_state_change(received) is not None:
            state_rows = _labelled_rows("effect", describe_effects(trace.protocols, received), width, "accent", 3)
        state_rows += _state_rows(trace, received, width)
    yield from _body_rows(record, width, max(2, height - _LINES_RESERVED_FROM_BODY - len(state_rows)))
    yield from state_rows
    yield from _labelled_rows("sent", f"{format_seconds(sent.at_us)}  {record.size_bytes:,} bytes", width)
    if received is not None:
        latency_ms = (received.at_us - sent.at_us) / MS
        yield from _labelled_rows("delivered", f"{format_seconds(received.at_us)}  {latency_ms:.2f} ms later", width)
    elif traced.lost is not None:
        yield from _labelled_rows("lost", describe_loss_in_full(trace, traced.lost), width, "bad")
    else:
        yield from _labelled_rows("waiting", f"not delivered to {record.dest} yet", width, "warn")
    yield from _labelled_rows("cause", _describe_cause(trace, record, sent.at_us), width)
    yield from _stderr_rows(trace, filter(None, (trace.sending_turn(sent.number), received)), width)


def _describe_cause(trace: RunTrace, record: MessageRecord, sent_us: Micros) -> str:
    """Describe what caused a message to be sent.

    If the cause is inferred to be the sender's last input, include that input's age. The older the input, the more
    likely it is that a timer was the real cause.
    """
    received = trace.handling_turn(record.cause)
    age = "" if received is None else f", {(sent_us - received.at_us) / MS:.1f} ms earlier"
    return _CAUSE_TEMPLATES.get(record.cause_kind, "not traced").format(cause=record.cause, age=age)


def describe_loss_in_full(trace: RunTrace, lost: LostMessage) -> str:
    """Describe why a message was lost, with the command of the responsible fault."""
    faults = (each.event for each in trace.events if isinstance(each.event, FaultBegan))
    command = next(
        (trace.protocols.name_servers(display_command(fault.text)) for fault in faults if fault.id == lost.fault), ""
    )
    return f"{describe_loss(lost)}: {command}" if command else describe_loss(lost)


def _labelled_rows(label: str, text: str, width: int, style: str = "text", lines_max: int = 2) -> list[Row]:
    return wrap_to_rows(text, width, style, label.ljust(_LABEL_WIDTH), lines_max=lines_max)


def _state_rows(trace: RunTrace, turn: Turn, width: int) -> list[Row]:
    fields = trace.protocols.name_servers(format_fields(list_fields(state_at(trace, turn.node, turn.step))))
    return (
        _labelled_rows(trace.protocols.name_servers(f"{turn.node} state "), fields, width, lines_max=4)
        if fields
        else []
    )


def _body_rows(record: MessageRecord, width: int, lines_max: int) -> list[Row]:
    """Break the body into rows without changing its spaces. An ellipsis marks text that is cut off or not logged."""
    text = record.body + (ELLIPSIS if is_truncated(record) else "")
    if len(text) > width * lines_max:
        text = text[: width * lines_max - 1] + ELLIPSIS
    return [(Span(text[start : start + width], "text"),) for start in range(0, len(text), width)]


def _stderr_rows(trace: RunTrace, turns: Iterable[Turn], width: int) -> list[Row]:
    """Return the stderr lines of the turns, in time order. In a real-time run, these are the lines near each turn."""
    assert isinstance(trace.protocols, ObservedProtocols), "this pane shows only observed traces"
    evidence = trace.protocols.explainer.evidence
    lines: list[StderrLine] = []
    for node, turn in {turn.node: turn for turn in turns}.items():
        if evidence.is_simulated:
            lines += find_turn_stderr(trace, evidence.stderr, turn)
        else:
            lines += evidence.stderr.between(node, turn.at_us - NEARBY_STDERR_US, turn.at_us + NEARBY_STDERR_US)
    return [
        row
        for line in sorted(lines, key=lambda line: line.at_us)
        for row in wrap_to_rows(line.text, width, "text", f"{line.node} stderr ", lines_max=2)
    ]
