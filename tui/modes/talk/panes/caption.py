"""The text below a talk's stage: the caption, the question, the selected message, or what went wrong."""

from cluster.debugger.answers.descriptions import describe_message_fields
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.raft.descriptions import describe_entry
from cluster.telemetry.tracing.turns import SentMessage
from tui.modes.talk.view import STOPPED, TalkView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows

_IMPROVISED_SHOWN = 6


def rows(view: TalkView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.failure == STOPPED:
        text, style = "You stopped this step.", "warn"
    elif view.failure:
        text, style = f"This step did not go as scripted: {view.failure}.", "bad"
    elif view.selected_message is not None:
        text, style = _describe_message(view.selected_message), "text"
    elif view.improvised:
        text, style = f"Off script: {'; '.join(view.improvised[-_IMPROVISED_SHOWN:])}.", "warn"
    elif view.question:
        text, style = view.question, "key"
    elif view.withholds_answer and view.scene is not None:
        text, style = view.scene.question, "key"
    else:
        text, style = "" if view.scene is None or view.is_running else view.scene.caption, "title"
    if ui.ascii:
        text = text.replace("φ", "phi")
    return fit(wrap_to_rows(text, width - 1, style, " ", lines_max=height), width, height, ascii=ui.ascii)


def _describe_message(sent: SentMessage) -> str:
    summary = f"{sent.kind} from {sent.sender} to {sent.receiver}: {describe_message_fields(PROTOCOLS, sent)}."
    fields = " ".join(f"{name}={value}" for name, value in sent.fields.items() if value != "")
    entries = "; ".join(map(describe_entry, getattr(sent.message, "entries", ())))
    return f"{summary} Fields: {fields}." + (f" Entries: {entries}." if entries else "")


def render_status(view: TalkView) -> Row:
    """Return the step's commands, what a live cluster did after the step, or the key that leads on."""
    if view.quit_pending:
        return (Span(" Press q again to quit.", "warn"),)
    if view.is_running:
        activity = "reading the recording" if view.is_recorded else "running on the cluster"
        activity = "simulating" if view.talk.simulated else activity
        return Span(" esc stops  " if view.progress else " ", "dim"), Span(f"{view.progress or activity} …", "accent")
    if view.improvised:
        lead_on = "f to run on" if view.picture.progress >= 1 else "space to play or pause"
        return (Span(f" Press {lead_on}, : for a command, or 0 to return to the script.", "dim"),)
    if view.failure:
        retry = "" if view.talk.simulated and view.failure != STOPPED else "n to try again, or "
        return (Span(f" Press {retry}N to skip the part.", "warn"),)
    if view.question:
        return (Span(" Press n to find out.", "dim"),)
    if view.scene is None:
        return ()
    if view.scene.rejection and (view.picture.frame is None or view.picture.progress >= 1):
        return (Span(f" {view.scene.rejection}", "warn"),)
    if view.scene.aftermath and view.picture.progress >= 1:
        return Span(" f shows the rest  ", "dim"), Span(view.scene.aftermath, "warn")
    if not view.scene.commands:
        return ()
    return Span(" commands  ", "dim"), Span("; ".join(view.scene.commands), "accent")
