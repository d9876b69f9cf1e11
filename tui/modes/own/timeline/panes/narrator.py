"""Draws the text that explains the selected row of the timeline (a sequence diagram) for user-supplied nodes.

For a lost message, for example, the text says how it was lost and which key lists the causes.
"""

from cluster.debugger.answers.descriptions import describe_effects, describe_turn
from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT, FOLD, HELD, LOCAL_EVENT, DiagramRow, is_violation_row
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import FaultBegan
from tui.modes.debugger.panes import labels, selection, story
from tui.modes.debugger.panes.why import WHY_PANE
from tui.modes.debugger.view import DebugView
from tui.modes.own.timeline.panes.message import describe_loss_in_full, latest_form
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, wrap_to_rows


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return a description of the selected row, and a key hint below it.

    A notice, such as why the last key had no effect, replaces both. So does the name of a command that is running.
    """
    row = selection.selected_row(view, ui)
    notice = selection.debugger_state(ui).notice
    next_step = ""
    if notice or view.running_command or row is None:
        command = ui.hide_secrets(view.running_command)
        text = notice or (f"{command} …" if command else "No messages yet.")
    else:
        text, next_step = _explain_row(view.branch.trace, row, selection.selected_message(view, ui))
        text = view.branch.trace.protocols.name_servers(text)
        if ui.pane == WHY_PANE and story.is_shown(view, ui) and view.branch.story:
            next_step = "Press ↓ for the story's next event, or enter to continue in the timeline."
        elif view.branch.line_of_step:
            next_step = "Press 2 for the Raft logs, m for the cluster's picture, or / to search."
    if row is not None and row.kind == HELD and ui.observer:
        next_step = ""
    lines = wrap_to_rows(text, width - 1, "warn" if notice else "text", " ", lines_max=max(1, height - bool(next_step)))
    return fit([*lines, (Span(f" {next_step}", "dim"),)], width, height, ascii=ui.ascii)


def _explain_row(trace: RunTrace, row: DiagramRow, message_id: int) -> tuple[str, str]:
    """Return a description of the selected row, and a hint on the keys that apply to it."""
    if is_violation_row(row):
        return labels.describe_external_events(row.events), "Press w to see the evidence, or / to search for a value."
    if trace.protocols.server_names and row.kind in (EXTERNAL_EVENT, LOCAL_EVENT):
        text = labels.describe_external_events(row.events) or describe_turn(trace, row.turns[0])
        return f"{text}.", "Press / to search the logs and operations."
    if row.kind == EXTERNAL_EVENT:
        begins = any(isinstance(each.event, FaultBegan) for each in row.events)
        return (
            f"{labels.describe_external_events(row.events)}.",
            "Press e for the first message this fault dropped." * begins,
        )
    if row.kind == FOLD:
        summary = labels.fold_labels(row, has_user_nodes=True)[0]
        return f"Routine traffic: {summary}.", "Press enter to expand, or / to search for a value or type."
    if row.kind == LOCAL_EVENT:
        return f"{describe_turn(trace, row.turns[0])}.", "Press c to go to the cause, or w to list the causes."
    traced = trace.find_message(message_id)
    assert traced is not None, "a row lists only traced messages"
    record = latest_form(traced).record
    route = f"{traced.sent.kind} m{message_id} from {record.sender} to {record.dest}"
    if row.kind == HELD:
        queue = f" {count(len(row.messages), 'message')} are queued on this link." if len(row.messages) > 1 else ""
        return f"{route} is waiting.{queue}", "Press r to deliver it, d to drop it, E to edit it or l to delay it."
    if traced.lost is not None:
        return f"{route} is lost: {describe_loss_in_full(trace, traced.lost)}.", "Press w to list the causes."
    effects = "" if traced.received is None else describe_effects(trace.protocols, traced.received)
    outcome = f"is delivered. {record.dest} {effects}" if effects else "is delivered"
    return f"{route} {outcome}.", "Press c for its cause, e for its effect, or w for the causal chain."
