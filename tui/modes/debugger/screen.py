"""The layout of the debugger screen: a sequence diagram above two smaller panes.

The TIMELINE pane holds the diagram. Below it, MESSAGE shows the selected message, and WHY shows what caused it.

While the user compares two branches, the screen shows two diagrams. One of the dashboard's pictures can take the
diagram's place, or stand beside it on a wide terminal.
"""

from textual.app import ComposeResult
from textual.containers import Horizontal

from cluster.telemetry.replay.outline import PlaybackProgress
from cluster.text.phrases import format_count
from tui.modes.debugger.panes import fidelity, story
from tui.modes.debugger.panes.branch_alignment import compared_branches
from tui.modes.debugger.panes.causality import why_entries
from tui.modes.debugger.panes.why import WHY_PANE
from tui.modes.debugger.state import DebuggerState, Picture
from tui.modes.debugger.view import Branch, DebugView
from tui.modes.lab.panes.status import abbreviate_names
from tui.modes.lab.state import LabState
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.shell.screen import WIDE_SIZE, ModeScreen
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of, wrap_to_rows

BOTTOM_PANES_HEIGHT = 10  # height of the MESSAGE and WHY panes below the diagram
BOTTOM_PANES_HEIGHT_LARGE = 16  # on a large terminal, and while command output is shown
_BARS_HEIGHT = 7
_BORDERS = 2
_DIAGRAM_HEIGHT_MIN = 11  # eight rows, above the larger panes
_PICTURE_HEIGHT_MIN = 17  # as at 80x24
_PICTURES_HINT: Row = (Span("   1 2 3 7 ", "key"), Span("pictures", "dim"))
_STACKED_DIAGRAM_HEIGHT_MIN = 4  # only the selected row, above a long story on a small terminal


class DebuggerScreen(ModeScreen):
    PANES = (
        Pane("diagram", "TIMELINE"),
        Pane("message", "MESSAGE"),
        Pane("debugger_why", "WHY"),
    )
    # The WHY pane has another title while it shows command output instead of causes.
    WHY_PANE_WITH_OUTPUT = Pane("debugger_why", "ANSWER")
    WHY_PANE_WITH_STORY = Pane("debugger_why", "STORY")
    MESSAGE_PANE_WITH_LOGS = Pane("message", "RAFT LOGS")
    OTHER_BRANCH_PANE = Pane("other_branch", "TIMELINE")  # the second diagram in a comparison
    VIEW = DebugView
    # The IDs, in `DebuggerMode.panes`, of the bars above and below the panes.
    TITLE_BAR_ID = "debugger_title"
    SUMMARY_BAR_ID = "debugger_summary"
    NARRATION_BAR_ID = "debugger_narrator"
    _compared_branches: tuple[Branch, Branch] | None = None
    _shows_output = _shows_logs = _why_focused = _why_has_entries = _offers_story = False
    _story_branch: Branch | None = None  # whose story is shown
    _picture: Picture | None = None
    _offers_pictures = False
    _introduction_height = 0

    def body(self) -> ComposeResult:
        with Horizontal(id="above"):
            yield self.framed("step_picture", has_border=False)
            yield self.framed("diagram")
            yield self.framed("other_branch")
        with Horizontal(id="below"):
            yield self.framed("message")
            yield self.framed("debugger_why")

    def shown_panes(self) -> tuple[Pane, ...]:
        panes = self.PANES if not self._shows_output else (*self.PANES[:-1], self.WHY_PANE_WITH_OUTPUT)
        if self._story_branch is not None:
            panes = (*panes[:-1], self.WHY_PANE_WITH_STORY)
        if self._picture is not None:
            diagram = panes[:1] if self.size.width >= WIDE_SIZE[0] else ()
            return (Pane("step_picture", self._picture.value), *panes[1:], *diagram)
        if self._shows_logs:
            panes = (panes[0], self.MESSAGE_PANE_WITH_LOGS, *panes[2:])
        return (*panes, self.OTHER_BRANCH_PANE) if self._compared_branches is not None else panes

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        """Adapt the layout to a comparison or to command output, and repaint. Return the number of changed lines."""
        assert isinstance(view, DebugView)
        branches = compared_branches(view, ui)
        has_output = bool(view.command)
        story_branch = view.branch if story.is_shown(view, ui) else None
        is_why_wide = has_output or story_branch is not None
        before = (self._compared_branches is None, self.has_class("-answers"), self._story_branch)
        if (branches is None, is_why_wide, story_branch) != before:
            self._layout_key = ()
        self._place_picture(ui.mode_state(DebuggerState))
        self._story_branch = story_branch
        self._offers_story = view.branch.story is not None and not ui.mode_state(DebuggerState).is_timeline_tab
        self._compared_branches = branches
        self._shows_output = has_output and not view.reasons
        self._shows_logs = ui.mode_state(DebuggerState).shows_logs
        self._why_focused = ui.pane == WHY_PANE
        self._why_has_entries = is_why_wide or bool(why_entries(view, ui))
        self.set_class(branches is not None, "-compares")
        self.set_class(self._shows_logs, "-logs")
        self.set_class(is_why_wide, "-answers")
        return super().repaint(view, ui, position)

    def _place_picture(self, state: DebuggerState) -> None:
        picture = state.shown_picture
        self._offers_pictures = state.has_pictures and picture is None
        self.SHADES_NARRATION = picture is not None
        self.set_class(picture is not None, "-picture")
        self.set_class(picture is not None and self.size.width < WIDE_SIZE[0], "-no-diagram")
        if picture is not self._picture and self.is_mounted:
            self._picture = picture
            self._layout_key = ()
            # The other pictures have their own headings.
            self._find_widget("step_picture").set_framed(False, has_rule=picture in (Picture.CLUSTER, Picture.LOGS))

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        """Keep a comparison's diagrams, or the story and its steps, together on a terminal that shows only one pane."""
        if self._story_branch is not None and focused == "debugger_why":
            return ("diagram",)
        pairs = {"diagram": ("other_branch",), "other_branch": ("diagram",)}
        return pairs.get(focused, ()) if self._compared_branches is not None else ()

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        """Set the height of the MESSAGE and WHY panes."""
        roomy = self.has_class("-wide") or (self.has_class("-answers") and self._compared_branches is None)
        wanted = BOTTOM_PANES_HEIGHT_LARGE if roomy else BOTTOM_PANES_HEIGHT
        if self._story_branch is not None:
            width = self.size.width if self.single else self.size.width * 2 // 3  # as in the stylesheet
            needed = len(list(story.render_story(self._story_branch, width - _BORDERS))) + _BORDERS
            wanted = needed if self.single else max(needed, BOTTOM_PANES_HEIGHT)
        room = self.size.height - _BARS_HEIGHT - (_STACKED_DIAGRAM_HEIGHT_MIN if self.single else _DIAGRAM_HEIGHT_MIN)
        if self._picture is not None and not self.has_class("-answers"):
            room = self.size.height - _BARS_HEIGHT - _PICTURE_HEIGHT_MIN
        self.query_one("#below").styles.height = "1fr" if self.single and not stacked else max(0, min(wanted, room))

    def place_panes(self, view: View, ui: UiState) -> None:
        """Give the narration the height of a re-enactment's introduction."""
        assert isinstance(view, DebugView)
        height = len(fidelity.render_introduction(view, ui, self.size.width - _BORDERS * ui.presenting))
        if height and ui.presenting:
            height += _BORDERS
        if height != self._introduction_height:
            self._introduction_height = height
            self._find_widget("narrator").styles.height = height or None
            self.lay_out_now()

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        assert isinstance(view, DebugView)
        if pane in ("diagram", "other_branch") and self._compared_branches is not None:
            shown = self._compared_branches[pane == "other_branch"]
            return (Span(f"  {shown.name}  ", "accent"), Span(shown.fork_command or "original run", "text"))
        if pane == "diagram":
            rows = len(view.branch.rows)
            messages = view.branch.message_count
            noun = "message"
            hint: Row = (Span("   s ", "key"), Span("story", "dim")) if self._offers_story else ()
            if self._offers_pictures:
                hint += _PICTURES_HINT
            if view.branch.trace.protocols.server_names:  # most rows are log lines and operations
                messages, noun = view.branch.step_count, "step"
                hint += (Span("   l ", "key"), Span("log lines", "dim"))
            return (Span(f"  {format_count(rows, 'row')} for {format_count(messages, noun)}", "dim"), *hint)
        return self._why_key_hints() if pane == "debugger_why" and self._why_has_entries else ()

    def _why_key_hints(self) -> Row:
        """Return the key hints for the title of the WHY pane."""
        if self._story_branch is not None:
            keys = "   ↑↓ or click " if self._why_focused else "   s ↑↓ or click "
            hints = (Span(keys, "key"), Span("jump to a step", "dim"), Span("   w ", "key"), Span("evidence", "dim"))
            return hints[: 4 if self._why_focused else 2] if self._story_branch.story else ()
        if not self._why_focused:
            return (
                (Span("   w ", "key"), Span("read more", "dim"))
                if self._shows_output
                else (Span("   w ↑↓ enter ", "key"), Span("jump", "dim"))
            )
        closes: Row = (Span("   esc ", "key"), Span("close", "dim")) if self.has_class("-answers") else ()
        return (
            (Span("   ↑↓", "key"),) if self._shows_output else (Span("   ↑↓ enter ", "key"), Span("jump", "dim"))
        ) + closes

    def _paint_bars(self, view: View, ui: UiState, position: PlaybackProgress | None) -> int:
        """Paint the common bars and the time bar. Return the number of changed lines."""
        line = self._find_widget("timeline")
        return super()._paint_bars(view, ui, position) + line.show(
            self._painter.rows("debugger_time_bar", view, ui, line.content_width, 1)
        )

    def bar_rows(self, name: str, view: View, ui: UiState, width: int, height: int) -> list[Row]:
        """Put a comparison's conclusion above its diagrams, if the terminal is too small for the ANSWER pane."""
        assert isinstance(view, DebugView)
        is_answer_hidden = self.single and self._compared_branches is not None
        if name == self.SUMMARY_BAR_ID and is_answer_hidden and view.command.startswith("compare"):
            rows = wrap_to_rows(view.output_lines[0], width - 1, "title", prefix=" ", lines_max=max(1, height))
            return fit(rows, width, height, ascii=ui.ascii)
        return super().bar_rows(name, view, ui, width, height)

    def status(self, view: View, ui: UiState, width: int) -> list[Row]:
        head = self.status_head(view, ui)
        rows = self._painter.rows("debugger_status", view, ui, width - width_of(head), 1)
        return [head + (rows[0] if rows else ())]

    def status_head(self, view: View, ui: UiState) -> Row:
        """Name the marked nodes, which the partition key strikes in the timeline tab too."""
        assert isinstance(view, DebugView)
        marked = ui.mode_state(LabState).marked_nodes
        if ui.observer or not (marked and ui.mode_state(DebuggerState).is_timeline_tab):
            return ()
        names = [view.branch.trace.protocols.name_servers(node) for node in marked]
        return Span(" p partitions ", "dim"), Span(abbreviate_names(names), "cursor"), Span("  ")
