"""The layout of an application's debugger. Even a small terminal shows the picture together with the selection."""

from cluster.telemetry.replay.outline import PlaybackProgress
from cluster.text.plaintext import mask_controls
from tui.modes.debugger.panes.selection import debugger_state
from tui.modes.debugger.screen import DebuggerScreen
from tui.modes.debugger.view import Branch, DebugView
from tui.modes.own.request_debugger.panes import logs
from tui.modes.own.request_debugger.state import RequestsState, shown_timeline
from tui.shell.mode import View
from tui.shell.painting.painter import Pane
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, width_of

_SELECTION_HEIGHT = 8  # with its border: a request, its result and its fate, and a heading with two log lines


class RequestDebuggerScreen(DebuggerScreen):
    _shows_requests = _shows_all = _shows_program_logs = _is_narrating = False

    def repaint(self, view: View, ui: UiState, position: PlaybackProgress | None = None) -> int:
        assert isinstance(view, DebugView)
        classes = self.classes
        self._shows_requests = shown_timeline(view, ui) is not None
        self._shows_all = ui.mode_state(RequestsState).shows_all
        self._shows_program_logs = logs.is_shown(view, ui)
        # The bars below the panes give their rows to the picture while they have nothing to say.
        needs_bars = not self._shows_requests or ui.prompt is not None or ui.presenting
        self._is_narrating = bool(debugger_state(ui).notice or view.running_command)
        self.set_class(not (needs_bars or self._is_narrating), "-no-narrator")
        self.set_class(not (needs_bars or ui.filter or len(view.branches) > 1), "-no-status")
        self.set_class(self._shows_requests, "-requests")
        if self.classes != classes:
            self._layout_key = ()
        return super().repaint(view, ui, position)

    def shown_panes(self) -> tuple[Pane, ...]:
        titles = {"TIMELINE": "REQUESTS", "MESSAGE": "SELECTED"} if self._shows_requests else {}
        if self._shows_program_logs:
            titles["WHY"] = "LOGS"
        return tuple(Pane(pane.name, titles.get(pane.title, pane.title)) for pane in super().shown_panes())

    def secondary_panes(self, focused: str, item_count: int) -> tuple[str, ...]:
        if self._shows_requests and focused == "diagram" and self._compared_branches is None:
            return ("message",)
        return super().secondary_panes(focused, item_count)

    def fit_panes(self, item_count: int, *, stacked: bool) -> None:
        super().fit_panes(item_count, stacked=stacked)
        if stacked and self._shows_requests and not self._why_focused:
            self.query_one("#below").styles.height = min(_SELECTION_HEIGHT, self.size.height // 3)

    def border_hint(self, pane: str, ui: UiState) -> Row:
        if self._shows_requests and pane != self.focused_pane(ui):
            return (Span("enter ", "key"), Span("more", "dim")) if pane == "message" else ()
        return super().border_hint(pane, ui)

    def title_suffix(self, pane: str, view: View, max_width: int) -> Row:
        assert isinstance(view, DebugView)
        if pane == "debugger_why" and self._shows_program_logs:
            return (Span("  of all programs", "dim"),)
        if pane != "diagram" or self._compared_branches is not None:
            return super().title_suffix(pane, view, max_width)
        if self._shows_requests:
            return self._describe_scope(view.branch, max_width)
        return (*super().title_suffix(pane, view, max_width), Span("   p ", "key"), Span("requests", "dim"))

    def _describe_scope(self, branch: Branch, width: int) -> Row:
        assert branch.requests is not None, "requests are shown"
        total = f"{len(branch.requests.sent):,}"
        if not branch.requests.is_complete:
            total += " that were recorded"
        subject = mask_controls(branch.followed_id) or "the story"
        if not branch.followed:
            return (Span(f"  all {total}", "text"),)
        if self._shows_all:
            return (Span(f"  all {total}", "text"), Span("   f ", "key"), Span(f"follow {subject}", "dim"))
        count = sum(entry.kind == "request" for entry in branch.followed)
        rest = (Span(f"  {count:,} of {total}", "dim"), Span("   f ", "key"), Span("show all", "dim"))
        return (*clip((Span("  following ", "text"), Span(subject, "accent")), width - width_of(rest)), *rest)

    def bar_rows(self, name: str, view: View, ui: UiState, width: int, height: int) -> list[Row]:
        assert isinstance(view, DebugView)
        if name == self.SUMMARY_BAR_ID and self._shows_requests and (story := view.branch.story):
            return fit([(Span(f" ✖ {story.headline}", "bad"),)], width, height, ascii=ui.ascii)
        if name == self.NARRATION_BAR_ID and self._shows_requests and not self._is_narrating:
            return []
        return super().bar_rows(name, view, ui, width, height)
