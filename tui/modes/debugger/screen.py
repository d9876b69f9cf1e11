"""The debugger screen: the sequence diagram, the selected message and its causes."""

from __future__ import annotations

from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.chapters import Position
from tui.modes.debugger.panes.branch_alignment import compared_branches
from tui.modes.debugger.panes.causality import why_entries
from tui.modes.debugger.panes.reasons import WHY_PANE as WHY
from tui.modes.debugger.view import Branch, DebugView
from tui.shell.mode import View
from tui.shell.painter import Pane
from tui.shell.screen import ModeScreen
from tui.state import Row, UiState

BOTTOM_PANES_HEIGHT = 10  # height of the MESSAGE and WHY panes below the diagram
BOTTOM_PANES_HEIGHT_LARGE = 16  # on a large terminal, and while command output is shown


class DebuggerScreen(ModeScreen):
    """The debugger screen. While two branches are compared, it shows their diagrams side by side."""

    PANES = (
        Pane("diagram", "TIMELINE"),
        Pane("message", "MESSAGE"),
        Pane("reasons", "WHY"),
    )
    OUTPUT_PANE = Pane("reasons", "ANSWER")  # replaces WHY while command output is shown
    OTHER_BRANCH_PANE = Pane("other", "TIMELINE")  # the second diagram in a comparison
    VIEW = DebugView
    TITLE = "time_title"
    SUMMARY = "time_state"
    NARRATOR = "time_sentence"
    _compared_branches: tuple[Branch, Branch] | None = None
    _shows_output = _why_focused = _why_has_entries = False

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("diagram")
            yield self.framed("other")
        with Horizontal(id="below"):
            yield self.framed("message")
            yield self.framed("reasons")

    def shown_panes(self) -> tuple[Pane, ...]:
        panes = self.PANES if not self._shows_output else (*self.PANES[:-1], self.OUTPUT_PANE)
        return (*panes, self.OTHER_BRANCH_PANE) if self._compared_branches is not None else panes

    def repaint(self, view: View, ui: UiState, position: Position | None = None) -> int:
        assert isinstance(view, DebugView)
        branches = compared_branches(view, ui)
        has_output = bool(view.command)
        if (branches is None) != (self._compared_branches is None) or has_output != self.has_class("-answers"):
            self._layout_key = ()
        self._compared_branches = branches
        self._shows_output = has_output and not view.reasons
        self._why_focused = ui.pane == WHY
        self._why_has_entries = has_output or bool(why_entries(view, ui))
        self.set_class(branches is not None, "-compares")
        self.set_class(has_output, "-answers")
        return super().repaint(view, ui, position)

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Return the panes shown with the `focused` pane on a small terminal.

        In a comparison, each branch's diagram is shown with the other one. Otherwise, the focused pane is shown alone.
        """
        pairs = {"diagram": ("other",), "other": ("diagram",)}
        return pairs.get(focused, ()) if self._compared_branches is not None else ()

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        roomy = self.has_class("-wide") or (self.has_class("-answers") and self._compared_branches is None)
        below_lines = BOTTOM_PANES_HEIGHT_LARGE if roomy else BOTTOM_PANES_HEIGHT
        self.query_one("#below").styles.height = "1fr" if self.single else below_lines

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        assert isinstance(view, DebugView)
        if pane in ("diagram", "other") and self._compared_branches is not None:
            shown = self._compared_branches[pane == "other"]
            return ((f"  {shown.name}  ", "accent"), (shown.fork_command or "original run", "text"))
        if pane == "diagram":
            rows = len(view.branch.rows)
            messages = view.branch.message_count
            return ((f"  {rows:,} row{'s' * (rows != 1)} for {messages:,} message{'s' * (messages != 1)}", "dim"),)
        return self._why_key_hints() if pane == "reasons" and self._why_has_entries else ()

    def _why_key_hints(self) -> Row:
        """Return the key hints for the title of the WHY pane."""
        if not self._why_focused:
            return (
                (("   w ", "key"), ("read more", "dim"))
                if self._shows_output
                else (("   w ↑↓ enter ", "key"), ("jump", "dim"))
            )
        closes: Row = (("   esc ", "key"), ("close", "dim")) if self.has_class("-answers") else ()
        return ((("   ↑↓", "key"),) if self._shows_output else (("   ↑↓ enter ", "key"), ("jump", "dim"))) + closes

    def _paint_bars(self, view: View, ui: UiState, position: Position | None) -> int:
        line = self._find_widget("timeline")
        return super()._paint_bars(view, ui, position) + line.show(
            self._painter.rows("time_line", view, ui, line.content_width, 1)
        )

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        return self._painter.rows("time_status", view, ui, width, 1)
