"""The talk screen: one stage, with a caption below it."""

from textual import events
from textual.app import ComposeResult

from tui.modes.talk.panes.caption import render_status
from tui.modes.talk.view import TalkView
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit


class TalkScreen(ModeScreen):
    PANES = (Pane("talk_stage", ""),)
    VIEW = TalkView
    TITLE_BAR_ID = "talk_title"
    NARRATION_BAR_ID = "talk_caption"
    SHADES_NARRATION = True

    def body(self) -> ComposeResult:
        yield self.framed("talk_stage", has_border=False)

    def on_key(self, event: events.Key) -> None:
        """Remove the toasts of earlier keys. Textual then calls the base class's handler too."""
        self.app.clear_notifications()

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, TalkView)
        return fit([render_status(view)], width, 1, ascii=ui.ascii)
