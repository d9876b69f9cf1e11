"""The text below a talk's stage: the caption, the question, or what went wrong."""

from __future__ import annotations

from tui.modes.talk.view import TalkView
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows


def rows(view: TalkView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.failure:
        text, style = (
            f"This step did not go as scripted: {view.failure}. Press n to try again, or N to skip the part.",
            "bad",
        )
    elif view.question:
        text, style = view.question, "key"
    else:
        text, style = "" if view.scene is None or view.is_running else view.scene.caption, "title"
    if ui.ascii:
        text = text.replace("φ", "phi")
    return fit(wrap_to_rows(text, width - 1, style, " ", lines_max=height), width, height, ascii=ui.ascii)


def render_status(view: TalkView) -> Row:
    """Return the step's commands, or the key that leads on."""
    if view.quit_pending:
        return ((" Press q again to quit.", "warn"),)
    if view.is_running:
        return ((" reading the recording …" if view.is_recorded else " running on the cluster …", "accent"),)
    if view.question:
        return ((" Press n to find out.", "dim"),)
    if view.scene is None or view.failure or not view.scene.commands:
        return ()
    return (" commands  ", "dim"), ("; ".join(view.scene.commands), "accent")
