"""The layouts of the two drill screens: the on-call console and the debrief."""

from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.replay.outline import PlaybackProgress
from tui.modes.drill.layout import DIALOG_PANE, Band, arrange_console
from tui.modes.drill.panes.dialog import DIALOG_TITLES
from tui.modes.drill.panes.status import rows as status_rows
from tui.modes.drill.state import CONSOLE_PANES, DrillState
from tui.modes.drill.view import DrillView
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, Span, UiState


class ConsoleScreen(ModeScreen):
    """The on-call console. `arrange_console` places its panes."""

    PANES = tuple(Pane(name, "") for name in CONSOLE_PANES)
    VIEW = DrillView
    # The panes in `DrillMode.panes` that draw the title, summary and narration bars.
    TITLE_BAR_ID = "drill_title"
    SUMMARY_BAR_ID = "drill_summary"
    NARRATION_BAR_ID = "console_narrator"
    SHADES_NARRATION = True
    _dialog = ""
    _bands: tuple[Band, ...] = ()

    def body(self) -> ComposeResult:
        for name in (*CONSOLE_PANES, "pins", DIALOG_PANE):
            yield self.framed(name, has_border=name == DIALOG_PANE)

    def shown_panes(self) -> tuple[Pane, ...]:
        """Return the panes in tab order. An open dialog comes first, so that it has the focus."""
        return (Pane(DIALOG_PANE, DIALOG_TITLES[self._dialog]), *self.PANES) if self._dialog else self.PANES

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        self._dialog = ui.mode_state(DrillState).dialog
        changed = super().repaint(view, ui, position)
        if self._bands and (pins := self._find_widget("pins")).display:  # it never has the focus
            changed += pins.show(self._painter.rows("pins", view, ui, pins.content_width, pins.content_height))
        return changed

    def place_panes(self, view: View, ui: UiState) -> None:
        assert isinstance(view, DrillView)
        bands = tuple(arrange_console(view, ui, *self.query_one("#body").size))
        if bands == self._bands:
            return
        self._bands = bands
        for widget in self.query("#body .framed"):
            widget.display = any(box.name == widget.id for band in bands for box in band)
        top = 0
        for band in bands:
            left = 0
            for box in band:
                styles = self._find_widget(box.name).styles
                styles.offset, styles.width, styles.height = (left, top), box.width, box.height
                left += box.width
            top += band[0].height
        self.lay_out_now()

    def border_hint(self, pane: str, ui: UiState) -> Row:
        return Span("esc ", "key"), Span("back", "dim")

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, DrillView)
        return status_rows(view, ui, width, 1)


class DebriefScreen(ModeScreen):
    """The review fills the screen while it has the focus. The other panes have the details."""

    PANES = (
        Pane("review", "REVIEW"),
        Pane("debrief_timeline", "TIMELINE"),
        Pane("score", "SCORE"),
        Pane("root_cause", "ROOT CAUSE"),
        Pane("mitigations", "MITIGATIONS"),
    )
    VIEW = DrillView
    TITLE_BAR_ID = "drill_title"
    SUMMARY_BAR_ID = "debrief_answers"
    NARRATION_BAR_ID = "debrief_narrator"

    def body(self) -> ComposeResult:
        yield self.framed("review", has_border=False)
        with Horizontal(id="above"):
            yield self.framed("debrief_timeline")
            yield self.framed("score")
        with Horizontal(id="below"):
            yield self.framed("root_cause")
            yield self.framed("mitigations")

    def place_panes(self, view: View, ui: UiState) -> None:
        assert isinstance(view, DrillView)
        is_review = self.focused_pane(ui) == "review"
        # The review says all that the narration would, and needs its rows. A prompt appears in them.
        is_quiet = is_review and ui.prompt is None and view.debrief is not None
        is_first_attempt = view.debrief is not None and len(view.debrief.attempts) < 2  # so the status row is empty
        classes = {"-review": is_review, "-quiet": is_quiet, "-no-status": is_quiet and is_first_attempt}
        if any(self.has_class(name) != is_set for name, is_set in classes.items()):
            for name, is_set in classes.items():
                self.set_class(is_set, name, update=False)
            self.lay_out_now()

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        assert isinstance(view, DrillView)
        return status_rows(view, ui, width, 1)
