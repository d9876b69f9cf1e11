"""The Gossip screen: the picture of a rumor's spread, or the lag matrix if that has the focus."""

from __future__ import annotations

from textual.app import ComposeResult

from tui.modes.lab.screens.base import LabScreen
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.state import Row, UiState

_PICTURE = Pane("wave", "GOSSIP")


class GossipScreen(LabScreen):
    PANES = (_PICTURE, Pane("lag", "LAG  heartbeats behind"))
    NARRATION_BAR_ID = "gossipnarrator"
    SHADES_NARRATION = True
    _shown = ("", False)  # the pane, and whether it is zoomed

    def body(self) -> ComposeResult:
        for pane in self.PANES:
            yield self.framed(pane.name)

    def place_panes(self, view: View, ui: UiState) -> None:
        focused = self.focused_pane(ui)
        if (focused, ui.zoom) == self._shown:
            return
        self._shown = (focused, ui.zoom)
        for pane in self.PANES:
            self._find_widget(pane.name).display = pane.name == focused
        self._find_widget(_PICTURE.name).set_framed(ui.zoom)  # the picture has its own headings
        self.lay_out_now()

    def border_hint(self, pane: str, ui: UiState) -> Row:
        return super().border_hint(pane, ui) if ui.zoom else (("tab ", "key"), ("rumor", "dim"))
