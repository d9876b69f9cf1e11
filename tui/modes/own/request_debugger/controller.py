"""Handles the keys of an application's debugger. While packets are shown, they act as for any servers."""

from collections.abc import Sequence

from cluster.debugger.answers.violations import list_violations
from cluster.debugger.debug_commands import command_name
from cluster.debugger.user_systems.requests.rows import find_opening
from cluster.debugger.user_systems.steps import find_story_entry
from tui.modes.debugger.controller import MESSAGE_PANE, WHY_PANE
from tui.modes.debugger.panes.selection import selected_step
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.target import DebugTarget
from tui.modes.own.request_debugger.navigator import RequestNavigator
from tui.modes.own.request_debugger.panes import details, logs, picture
from tui.modes.own.timeline.controller import ProgramDebuggerController
from tui.shell.controller import Click, Context
from tui.shell.input.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.shell.reducer import FlagToggled
from tui.state import PreviewLine, hints
from tui.widgets.drawing.spans import text_of


class RequestDebuggerController(ProgramDebuggerController):
    navigator_class = RequestNavigator
    _navigator: RequestNavigator

    def __init__(self, context: Context, target: DebugTarget | None) -> None:
        super().__init__(context, target)
        self._handlers["toggle-following"] = self._toggle_following
        self._handlers["toggle-packets"] = self._toggle_packets

    def enter(self) -> None:
        branch = self._view.branch
        assert branch.requests is not None, "only a run with requests has this debugger"
        self._navigator.select_entry(find_opening(branch.requests, branch.followed, branch.story))
        self._navigator.show_notice(" ".join(self._view.output_lines))  # the warnings about the run
        self._target.clear_output()

    # ---- what is shown ----------------------------------------------------------------------------------------------

    def _toggle_following(self) -> None:
        if self._view.branch.followed:
            self._navigator.change_options(shows_all=not self._navigator.options.shows_all, shows_packets=False)
        else:
            self._navigator.show_notice("nothing to follow: no failed check names a request. Press / to search.")

    def _toggle_packets(self) -> None:
        self._navigator.change_options(shows_packets=not self._navigator.options.shows_packets)

    async def _toggle_log_lines(self) -> None:
        if self._navigator.timeline is None:
            await super()._toggle_log_lines()
        elif self._navigator.timeline.logs:
            self._navigator.change_options(shows_log_lines=not self._navigator.options.shows_log_lines)
        else:
            self._navigator.show_notice("no log lines were recorded")

    def _toggle_sort_by_side(self) -> None:
        """Only the timeline of packets draws the sides of a partition."""
        was_sorted = self._state.sort_by_side
        super()._toggle_sort_by_side()
        if self._state.sort_by_side != was_sorted:
            self._navigator.change_options(shows_packets=True)

    # ---- the selection ----------------------------------------------------------------------------------------------

    def move_selection(self, by: int) -> None:
        if logs.is_shown(self._view, self._store.ui):  # the logs follow the selection, even while they have the focus
            self._navigator.move_by_rows(by)
        else:
            super().move_selection(by)

    def _go_to_story_line(self, index: int) -> None:
        timeline = self._navigator.timeline
        story = self._view.branch.story
        if timeline and story and (entry := find_story_entry(timeline, story.lines[index])):
            self._navigator.select_entry(entry)
        else:
            super()._go_to_story_line(index)

    def click(self, click: Click) -> None:
        if click.pane != "diagram" or self._navigator.timeline is None or self._state.is_comparing:
            super().click(click)
        elif click.click_count == 2:  # the first click has selected the row, and scrolled the picture
            self._open_selection()
        else:
            view = self._view
            for pane in self._dashboard.visible_panes("diagram"):
                lines = picture.draw_branch(view.branch, view, self._store.ui, pane.content_width, pane.content_height)
                if 0 < click.line <= len(lines) and (entry := lines[click.line - 1][0]):
                    self._navigator.select_entry(entry)

    def _open_selection(self) -> None:
        if self._navigator.timeline is None or (self._is_why_focused and self._view.command):
            super()._open_selection()
        elif not self._store.ui.zoom:
            self._focus_pane(MESSAGE_PANE)
            self._store.dispatch(FlagToggled("zoom"))

    def row_text(self) -> str:
        if self._navigator.timeline is None:
            return super().row_text()
        return text_of(
            details.render_entry(self._navigator.timeline, self._navigator.entry, COPY_WIDTH, COPY_LINES_MAX)
        )

    # ---- commands ---------------------------------------------------------------------------------------------------

    def _show_causes(self) -> None:
        if self._navigator.timeline is None:
            super()._show_causes()
        elif self._view.command not in ("", "why") and not self._is_why_focused:
            self._focus_pane(WHY_PANE)
        elif self._navigator.entry.kind == "check":
            self.run_command("why violation", focus_output=True)
        else:
            self.run_command("why", focus_output=True)

    def _drop_selected_message(self) -> None:
        self.run_command("drop")  # the debugger says what to do instead

    def _show_evidence(self) -> None:
        super().run_command("why violation", focus_output=True)

    def run_command(self, line: str, *, focus_output: bool = False) -> None:
        navigator = self._navigator
        if line.lower().split() == ["why", "violation"] and self._is_story_about_selection():
            self._show_story()
            return
        if line.lower().split() == ["requests", "all"]:  # the picture can scroll through far more than a listing
            navigator.change_options(shows_all=True, shows_packets=False)
            return
        request = navigator.entry.request if navigator.timeline else None
        if request and request.loss and navigator.entry.kind == "response" and command_name(line) == "pdb":
            navigator.go_to_cause()  # no code reads a lost response, so stop where its request is sent
        if isinstance(self._target, DebugRun):
            self._target.selected_entry = navigator.entry if request else None
        super().run_command(line, focus_output=focus_output)

    def _is_story_about_selection(self) -> bool:
        """Return False without a story, or at the failure of another check than the story's."""
        branch = self._view.branch
        failed = dict(list_violations(branch.trace)).get(selected_step(self._view, self._store.ui))
        return branch.story is not None and (failed is None or failed.check_name == branch.story.check)

    def _complete_command(self, text: str) -> Sequence[str]:
        own = [each for each in ("requests", "requests all") if each.startswith(text.lower())]
        return (*super()._complete_command(text), *own)

    def _usage_hints(self, text: str) -> tuple[PreviewLine, ...]:
        if command_name(text) == "requests":
            return hints("requests [ID | all]: list the requests; by default, those of the failure")
        return super()._usage_hints(text)
