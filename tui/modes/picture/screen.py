"""The instant replay screen."""

from textual.app import ComposeResult

from tui.modes.picture.view import PictureView
from tui.shell.painting.painter import Pane
from tui.shell.screen import ModeScreen


class PictureScreen(ModeScreen):
    PANES = (Pane("picture", ""),)
    VIEW = PictureView
    TITLE_BAR_ID = "picture_title"
    NARRATION_BAR_ID = "picture_narrator"
    SHADES_NARRATION = True

    def body(self) -> ComposeResult:
        yield self.framed("picture", has_border=False)
