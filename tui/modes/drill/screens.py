"""The layouts of the two drill screens: the on-call console and the debrief."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.outline import PlaybackProgress
from tui.modes.drill.panes.dialog import DIALOG_TITLES
from tui.modes.drill.panes.rendering import is_focused, is_log_filtered, is_searching_all_batches, selected_older_batch
from tui.modes.drill.panes.status import rows as status_rows
from tui.modes.drill.state import CONSOLE_PANES, DrillState
from tui.modes.drill.view import DrillView
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState
from tui.widgets.drawing.spans import width_of

PANE_TITLES = {
    "alerts": "ALERTS",
    "batch_metrics": "METRICS",
    "log": "LOG",
    "changes": "CHANGES",
    "processes": "PROCESSES",
}
# Extra panes that only a wide terminal shows. They never take the focus.
# Each maps to the key that opens it as a dialog.
SIDE_PANES = {"pins": "p", "service": "o"}
# The height of the ALERTS pane on a normal, a wide and a small terminal.
ALERTS_HEIGHT = 6
ALERTS_HEIGHT_WIDE = 9
ALERTS_HEIGHT_SMALL = 5
ALERTS_EXTRA_LINES_MAX = 2  # lines that the ALERTS pane may grow by, for hints and further alerts
DIALOG_PANE = "console_dialog"


def count_extra_alert_lines(view: DrillView) -> int:
    """Return the number of extra lines that the ALERTS pane needs for a question, hints and further alerts."""
    return min(len(view.open_questions[:1]) + len(view.hints) + max(0, len(view.alerts) - 2), ALERTS_EXTRA_LINES_MAX)


class ConsoleScreen(ModeScreen):
    """The on-call console.

    An open dialog takes the place of the METRICS and PROCESSES panes. On a small terminal, it replaces all panes.
    """

    PANES = tuple(Pane(name, PANE_TITLES[name]) for name in CONSOLE_PANES)
    VIEW = DrillView
    # The panes in `DrillMode.panes` that draw the title, summary and narration bars.
    TITLE_BAR_ID = "drill_title"
    SUMMARY_BAR_ID = "batches"
    NARRATION_BAR_ID = "console_narrator"
    _dialog = ""
    _selected_older_batch: int | None = None
    _is_searching_all_batches = False
    _escape_target_label = ""  # such as "batch 7", if the Escape key would return to the newest batch

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("alerts")
            yield self.framed("changes")
            yield self.framed("pins")
        with Horizontal(id="middle"):
            yield self.framed("batch_metrics")
            yield self.framed("processes")
            yield self.framed("service")
        yield self.framed(DIALOG_PANE)
        yield self.framed("log")

    def shown_panes(self) -> tuple[Pane, ...]:
        """Return the visible panes. An open dialog comes first, so that it has the focus."""
        if not self._dialog:
            return self.PANES
        dialog_pane = Pane(DIALOG_PANE, DIALOG_TITLES[self._dialog])
        return (dialog_pane,) if self.single else (dialog_pane, *self.PANES)

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        """Update the dialog and every visible pane. Return the number of changed lines."""
        dialog = ui.mode_state(DrillState).dialog
        if dialog != self._dialog:
            self._dialog = dialog
            self._layout_key = ()
        self.set_class(bool(dialog), "-dialog")
        assert isinstance(view, DrillView)
        self._selected_older_batch = selected_older_batch(view, ui)
        self._is_searching_all_batches = is_searching_all_batches(ui)
        escape_leaves_batch = (
            self._selected_older_batch and not dialog and (is_focused(ui, "processes") or not is_log_filtered(ui))
        )
        self._escape_target_label = f"batch {view.batches[-1].number}" if escape_leaves_batch else ""
        changed = super().repaint(view, ui, position)
        if self.has_class("-wide") and not self.single:
            changed += sum(self._paint_side_pane(name, view, ui) for name in SIDE_PANES)
        return changed

    def _paint_side_pane(self, name: str, view: View, ui: UiState) -> int:
        """Update one of the `SIDE_PANES`. Return the number of changed lines."""
        widget = self._find_widget(name)
        rows = self._painter.rows(name, view, ui, widget.content_width, widget.content_height)
        return widget.show(
            rows, ((DIALOG_TITLES[name], "heading"),), ((f"{SIDE_PANES[name]} ", "key"), ("open", "dim"))
        )

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        """Label the log and process panes when they show an older batch, to explain why they do not update."""
        if pane not in ("log", "processes") or not self._selected_older_batch:
            return ()
        if pane == "log" and self._is_searching_all_batches:
            return ()
        back: Row = (("   esc ", "key"), (self._escape_target_label, "dim")) if self._escape_target_label else ()
        label: Row = ((f"  batch {self._selected_older_batch}", "warn"),)
        return (*label, *back) if width_of((*label, *back)) <= max_width else label

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Return the pane to show with the `focused` pane on a small terminal.

        That is the log if the alerts have the focus, and otherwise the alerts. A dialog is shown alone.
        """
        if self._dialog:
            return ()
        return ("log",) if focused == "alerts" else ("alerts",)

    def item_count(self, view: View) -> int:
        """Return the number of extra lines that the ALERTS pane needs.

        `ModeScreen` passes this number to `fit_panes`. Other screens size their panes by a count of items, such as
        nodes, hence the name.
        """
        assert isinstance(view, DrillView)
        return count_extra_alert_lines(view)

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        """Set the heights of the ALERTS pane and of the row that contains it, with `item_count` extra lines.

        `stacked` is true if a small terminal shows two panes at once.
        """
        small = ALERTS_HEIGHT_SMALL + item_count
        above = self.query_one("#above").styles
        alerts = self.query_one("#alerts").styles
        with_changes = self.query_one("#changes").has_class("-chosen")
        if not self.single:
            above.height = ALERTS_HEIGHT_WIDE if self.has_class("-wide") else ALERTS_HEIGHT + item_count
            alerts.height = "1fr"
        else:
            above.height = small if stacked and not with_changes else "1fr"
            alerts.height = small if stacked else "1fr"

    def border_hint(self, pane: str, ui: UiState) -> Row:
        if self._dialog:
            return (("esc ", "key"), ("back", "dim")) if self.single else ()
        return super().border_hint(pane, ui)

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
