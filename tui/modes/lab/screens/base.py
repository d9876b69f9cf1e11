"""`LabScreen`: the base class of the lab screens, which supplies the rows above and below their panes."""

from typing import ClassVar

from textual.app import ComposeResult

from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.status import render_target, status_rows
from tui.shell.mode import View
from tui.shell.screen import ModeScreen
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit
from tui.widgets.narration import wrap_narration


class LabScreen(ModeScreen):
    """A screen that shows the cluster view.

    The three bar IDs name the entries of `LabMode.panes` that draw the title bar, the one-line cluster summary below
    it, and the narration below the panes.
    """

    TITLE_BAR_ID = "title"
    SUMMARY_BAR_ID = "pulse"
    NARRATION_BAR_ID = "narrator"

    def bar_rows(self, name: str, view: View, ui: UiState, width: int, height: int) -> list[Row]:
        """While the lab is silent, replace the statements about its present state."""
        if not ui.silent_s or name == self.TITLE_BAR_ID:
            return super().bar_rows(name, view, ui, width, height)
        if name == self.SUMMARY_BAR_ID:
            text = f"No data for {ui.silent_s} s: this screen is out of date"
            return fit([[Span(text.center(width), "badge.warn")]], width, height)
        text = "The supervisor is stopped, overloaded or disconnected. Pending commands run only if it recovers."
        return fit(wrap_narration(text, "warn", ui, width, height), width, height, ascii=ui.ascii)

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, ClusterView)
        return status_rows(view, ui, width)

    def status_head(self, view: View, ui: UiState) -> Row:
        assert isinstance(view, ClusterView)
        return render_target(view, ui)


class OnePaneScreen(LabScreen):
    """A screen that shows only its focused pane. The first pane is a picture without a border."""

    PICTURE_NAME: ClassVar[str]  # for the hint that leads back to the picture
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
        self._find_widget(self.PANES[0].name).set_framed(ui.zoom)  # the picture has its own headings
        self.lay_out_now()

    def border_hint(self, pane: str, ui: UiState) -> Row:
        return super().border_hint(pane, ui) if ui.zoom else (Span("tab ", "key"), Span(self.PICTURE_NAME, "dim"))
