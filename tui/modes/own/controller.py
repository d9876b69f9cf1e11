"""Handles the dashboard's keys in `faultline own`, where the nodes are the user's programs.

The base class, `LabController`, handles typed commands and most keys of the Live and Faults screens. This module adds
two scrollable panes (a node's stderr and the checker's results), and a key that ends the run with the final checks.
"""

from __future__ import annotations

from functools import partial

from msgspec.structs import replace

from cluster.core.types import sorted_by_number
from cluster.telemetry.events import Event
from cluster.telemetry.traffic import PHASE_FAILED, PHASE_FINISHING, PHASE_RUNNING, PhaseChanged
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.lab.controller import LabController
from tui.modes.lab.state import LabState
from tui.modes.own.panes import checker, inspector, links, stderr
from tui.modes.own.state import ScrollState
from tui.modes.own.view import describe_verdict
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import APP_NAME, Context, QuitNotice
from tui.shell.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.state import UiState
from tui.widgets.drawing.spans import text_of

FINAL_CHECK_WARNING = "This ends the run: all faults are healed, the workload stops, and the final checks run."
_COPY_RENDERER_BY_PANE = {"nodes": inspector.rows, "links": links.rows, "checker": checker.rows}


class UserNodeController(LabController):
    # Shown if the user types a debugger command, such as `why`, outside the timeline (the debugger's screen).
    debugger_query_hint = "Press 4 to open the timeline, then type :why."

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        store = context.store
        if store.view.nodes:
            store.dispatch(r.StateChanged(replace(self._state, selected_node=sorted_by_number(store.view.nodes)[0])))
        if self.playback is None:
            store.listen_to_events(self._quit_on_failure)

    def start(self) -> None:
        super().start()
        if not self._store.ui.has_lab or self.playback is not None:
            return
        self.start_trace()
        if self._store.view.traffic.phase == PHASE_FAILED:
            self._dashboard.request_quit()

    def start_trace(self) -> None:
        """Start collecting the messages between nodes, for the timeline."""
        self._context.controller_for_class(DebuggerMode).collect_trace()

    def _quit_on_failure(self, batch: tuple[Event, ...]) -> None:
        """Quit if the run cannot start or continue, so that its error is printed."""
        if any(isinstance(event, PhaseChanged) and event.phase == PHASE_FAILED for event in batch):
            self._dashboard.request_quit()

    def run_action(self, action: Action, key: str = "") -> None:
        """Run a key binding. The final-check key asks for confirmation, because it ends the run."""
        if action.name != "final-check":
            super().run_action(action, key)
        elif self._store.view.traffic.phase == PHASE_RUNNING:
            self._dashboard.confirm("finish", FINAL_CHECK_WARNING, "", partial(self.send, "finish"))
        else:
            self.send("finish")  # the response explains why there is nothing to finish

    # ---- scrolling --------------------------------------------------------------------------------------------------

    def move_selection(self, by: int) -> None:
        """Move the selection down by `by` rows. The STDERR and CHECKER panes have no selection, and scroll instead."""
        if self._dashboard.focused_pane() in ("stderr", "checker"):
            self.scroll_up(-by)
        else:
            super().move_selection(by)

    def scroll_up(self, lines: int) -> None:
        """Scroll the focused pane up by `lines`."""
        match self._dashboard.focused_pane():
            case "stderr":
                self._scroll_stderr(lines)
            case "checker":
                self._scroll_checker(lines)
            case _:
                super().scroll_up(lines)

    def _scroll_stderr(self, lines_up: int) -> None:
        ui = self._store.ui
        lines = stderr.matching_lines(self._store.view, ui)
        scroll = max(0, min(ui.mode_state(ScrollState).stderr_scroll + lines_up, len(lines) - 1))
        self._set_scroll_state(stderr_scroll=scroll, stderr_until_us=lines[-1].at_us if scroll else 0)

    def _scroll_checker(self, lines_up: int) -> None:
        for pane in self._dashboard.visible_panes("checker"):
            hidden = len(checker.all_rows(self._store.view, pane.content_width)) - pane.content_height
            self._set_scroll_state(
                checker_scroll=max(0, min(self._store.ui.mode_state(ScrollState).checker_scroll - lines_up, hidden))
            )

    def _set_scroll_state(self, **fields: int) -> None:
        self._store.dispatch(r.StateChanged(replace(self._store.ui.mode_state(ScrollState), **fields)))

    def jump_to_newest(self) -> None:
        super().jump_to_newest()
        self._set_scroll_state(stderr_scroll=0, stderr_until_us=0)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Return `ui` with the STDERR pane scrolled to its end if the selected node or the filter has changed."""
        if (before.mode_state(LabState).selected_node, before.filter) != (
            ui.mode_state(LabState).selected_node,
            ui.filter,
        ):
            ui = ui.with_mode_fields(ScrollState, stderr_scroll=0, stderr_until_us=0)
        return super().reconcile(before, ui)

    # ---- clipboard, title and quit ----------------------------------------------------------------------------------

    def row_text(self) -> str:
        """Return the text to copy for the selection in the focused pane."""
        pane = self._dashboard.focused_pane()
        if pane == "stderr":
            return self.pane_text(1)
        if pane in _COPY_RENDERER_BY_PANE:
            return text_of(_COPY_RENDERER_BY_PANE[pane](self._store.view, self._store.ui, COPY_WIDTH, COPY_LINES_MAX))
        return super().row_text()

    def pane_text(self, lines: int) -> str:
        """Return the text to copy from the focused pane.

        For STDERR, return the `lines` lines that end at the scroll position, without wrapping or truncation.
        """
        if self._dashboard.focused_pane() != "stderr":
            return super().pane_text(lines)
        return "\n".join(line.text for line in stderr.visible_lines(self._store.view, self._store.ui)[-lines:])

    def title(self) -> str:
        """Return the terminal title, with the workload and the run's status."""
        view = self._store.view
        if view.lab is None:
            return APP_NAME
        status = describe_verdict(view).label.lower() or ("frozen" if view.frozen else view.traffic.phase)
        return f"{APP_NAME}: {view.lab.workload or 'servers'}, {status}"

    def quit_notice(self) -> QuitNotice:
        """Return the warning to confirm before quitting. Once the run has ended, it is empty and nothing is asked."""
        if self._store.view.traffic.phase not in (PHASE_RUNNING, PHASE_FINISHING):
            return QuitNotice()
        notice = super().quit_notice()
        return notice._replace(warning=f"{notice.warning} The final checks run first.") if notice.warning else notice
