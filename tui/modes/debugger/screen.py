"""The debugger: a run as a diagram, the chosen message with what it made of its receiver, and why."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.chapters import Position
from tui.modes.debugger.panes.aligned import sides
from tui.modes.debugger.panes.reasons import PANE as WHY
from tui.modes.debugger.panes.related import listed
from tui.modes.debugger.view import DebugView, Future
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState

BELOW_LINES, BELOW_LINES_ROOMY = 10, 16  # the second on a large terminal, and while an answer is read


class TimeScreen(ModeScreen):
    """Two futures stand beside each other while they are compared."""

    PANES = (
        Pane("diagram", "TIMELINE"),
        Pane("message", "MESSAGE"),
        Pane("reasons", "WHY"),
    )
    ANSWER = Pane("reasons", "ANSWER")  # to a line of words, until one goes on
    OTHER = Pane("other", "TIMELINE")
    VIEW = DebugView
    TITLE = "time_title"
    PULSE = "time_state"
    NARRATOR = "time_sentence"
    _both: tuple[Future, Future] | None = None
    _answers = _reads = _leads_somewhere = False

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("diagram")
            yield self.framed("other")
        with Horizontal(id="below"):
            yield self.framed("message")
            yield self.framed("reasons")

    def shown_panes(self) -> tuple[Pane, ...]:
        panes = self.PANES if not self._answers else (*self.PANES[:-1], self.ANSWER)
        return (*panes, self.OTHER) if self._both is not None else panes

    def repaint(self, view: View, ui: UiState, position: Position | None = None) -> int:
        assert isinstance(view, DebugView)
        both = sides(view, ui)
        asked = bool(view.asked)
        if (both is None) != (self._both is None) or asked != self.has_class("-answers"):
            self._layout_key = ()
        self._both = both
        self._answers = asked and not view.reasons
        self._reads = ui.pane == WHY
        self._leads_somewhere = asked or bool(listed(view, ui))
        self.set_class(both is not None, "-compares")
        self.set_class(asked, "-answers")
        return super().repaint(view, ui, position)

    def companions(self, chosen: str, nodes: int) -> tuple[str, ...]:
        """On a small terminal two futures stand above each other."""
        pairs = {"diagram": ("other",), "other": ("diagram",)}
        return pairs.get(chosen, ()) if self._both is not None else ()

    def fit_panes(self, nodes: int, *, stacked: bool) -> None:
        roomy = self.has_class("-wide") or (self.has_class("-answers") and self._both is None)
        self.query_one("#below").styles.height = "1fr" if self.single else BELOW_LINES_ROOMY if roomy else BELOW_LINES

    def beside(self, pane: str, view: View, room: int) -> Row:
        assert isinstance(view, DebugView)
        if pane in ("diagram", "other") and self._both is not None:
            shown = self._both[pane == "other"]
            return ((f"  {shown.name}  ", "accent"), (shown.deed or "original run", "text"))
        if pane == "diagram":
            rows = len(view.future.rows)
            messages = view.future.messages
            return ((f"  {rows:,} row{'s' * (rows != 1)} for {messages:,} message{'s' * (messages != 1)}", "dim"),)
        return self._way_in() if pane == "reasons" and self._leads_somewhere else ()

    def _way_in(self) -> Row:
        """How to go through the causes or an answer, and out of it."""
        if not self._reads:
            return (
                (("   w ", "key"), ("read more", "dim"))
                if self._answers
                else (("   w ↑↓ enter ", "key"), ("jump", "dim"))
            )
        closes: Row = (("   esc ", "key"), ("close", "dim")) if self.has_class("-answers") else ()
        return ((("   ↑↓", "key"),) if self._answers else (("   ↑↓ enter ", "key"), ("jump", "dim"))) + closes

    def _frame_rows(self, view: View, ui: UiState, position: Position | None) -> int:
        line = self._bar("timeline")
        return super()._frame_rows(view, ui, position) + line.show(
            self._painter.rows("time_line", view, ui, line.cells, 1)
        )

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        return self._painter.rows("time_status", view, ui, width, 1)
