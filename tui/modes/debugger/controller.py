"""Handles the debugger screen's keys: moves the selection, jumps to causes and effects, and runs commands.

For example, the user selects a vote and presses `c` to jump to the vote request that caused it.

The screen shows a *run*, which is a simulation, a recording or a live cluster (a *lab*). Its events are numbered as
*steps*. A simulated run can have *branches*: alternative continuations, such as one in which a message is dropped.

The screen has three panes:
- The sequence diagram. Routine messages are collapsed into rows called *folds*.
- MESSAGE shows the details of the selected row.
- WHY lists the causes of the selected row, or the output of the last command until that output is cleared.

`faultline debug` shows this screen on its own. The dashboard shows it as its *timeline tab*.

Invariants:
- A key that changes the run does so through a *debugger command*, such as `drop m7`, which the user could also type or
  pass to `faultline debug --do`. A key that only moves the selection needs no command.
- If a key has no effect, a one-line *notice* below the diagram says why. The next key clears the notice.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Protocol

from msgspec.structs import replace

from cluster.causes.debug_commands import command_name
from cluster.causes.diagram import FAULT, FOLD, DiagramRow, is_violation_row
from cluster.core.errors import FaultlineError
from tui.modes.debugger import commands
from tui.modes.debugger.copy_text import format_selected_message
from tui.modes.debugger.panes import causality, selection, shown_nodes
from tui.modes.debugger.panes.branch_alignment import compared_branches
from tui.modes.debugger.panes.diagram import row_index_at_line
from tui.modes.debugger.panes.reasons import explain_missing_causes
from tui.modes.debugger.search import SearchController
from tui.modes.debugger.state import DebuggerState
from tui.modes.debugger.view import DebugView
from tui.modes.lab.controller import LabController
from tui.modes.lab.mode import LabMode
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import APP_NAME, Click, Context, Controller
from tui.shell.prompts import CommandLine
from tui.state import PreviewLine, UiState

if TYPE_CHECKING:
    from tui.modes.debugger.timeline_tab import TimelineTab

# Pane numbers, as in `UiState.pane`.
DIAGRAM_PANE = 1
MESSAGE_PANE = 2
WHY_PANE = 3
COMMAND_TASK_NAME = "run a debugger command"  # identifies the background task


class CommandDestination(Protocol):
    """The position to select after a command.

    It is the last row if `is_newest_row` is true. Otherwise, it is `step` and the message ID `message` (0 for none).
    """

    @property
    def step(self) -> int: ...
    @property
    def message(self) -> int: ...
    @property
    def is_newest_row(self) -> bool: ...


class DebuggedRun(Protocol):
    """The run that the controller shows: a `run.DebugRun` or a `live_run.LiveDebugRun`.

    `advance` runs as a background task. It simulates the run, or follows the live cluster.
    """

    view: DebugView
    on_change: Callable[[DebugView], None]  # called after every change of `view`
    initial_step: int  # initially selected step

    async def advance(self) -> None: ...
    async def run_command(self, line: str, step: int) -> CommandDestination | None: ...
    def cancel_command(self) -> bool: ...
    def clear_output(self) -> None: ...


class DebuggerController(Controller):
    """Translates keys and commands into changes of the selection and requests to the run."""

    def __init__(self, context: Context, run: DebuggedRun | None = None) -> None:
        super().__init__(context)
        store = context.store
        dashboard = context.dashboard
        self._attached: DebuggedRun | None = None
        self._timeline: TimelineTab | None = None
        self._search = SearchController(store, self)
        self._line = CommandLine(
            store,
            dashboard,
            "debug:",
            label=lambda: ":",
            complete=self._complete_command,
            preview=self._explain_command,
            run_command=lambda line: self.run_command(line, focus_output=True),
        )
        self.prompts = {"debug:": self._line.handle_key, "find:": self._search.handle_key}
        # In action and screen names, "time" is this screen and a "future" is a branch. In pane names, "reasons" is the
        # WHY pane.
        self._handlers: dict[str, Callable[[], None]] = {
            "time-back": partial(self._move_by_message, -1),  # previous message
            "time-on": partial(self._move_by_message, 1),  # next message
            "time-begin": lambda: self._update_selection(row=0, message=0),
            "time-end": lambda: self._update_selection(
                row=len(self._rows) - 1, message=0, step=self._view.branch.step_count
            ),
            "open-row": self._open_selection,
            "to-cause": self._go_to_cause,
            "to-effect": self._go_to_effect,
            "why-this": self._explain_selection,
            "next-hit": partial(self._search.jump_to_match, 1),
            "last-hit": partial(self._search.jump_to_match, -1),  # previous match
            "search-run": self._search.open,
            "columns-by-side": self._toggle_sort_by_side,
            "columns-of-voters": self._toggle_voters_only,
            "drop-message": self._drop_selected_message,
            "compare-futures": self._toggle_comparison,
            "leave-future": self._undo,
            "go-on": self._toggle_freeze,  # resume or freeze a live cluster
            "debug-command": self._line.open,
            "time": self._open_tab,
            "why-suspected": self._explain_charted_pair,
        }
        if run is not None:
            self.attach(run)

    def enter(self) -> None:
        """Start the run and select its initial step. If the run violates an invariant, show the causes."""
        self._dashboard.run_in_background(self._run.advance(), "play")
        if self._view.is_live:
            self._handlers["time-end"]()
        elif self._run.initial_step:
            self.go_to(self._run.initial_step)
            if self._view.branch.violation:
                self.run_command("why violation")

    def attach(self, run: DebuggedRun) -> None:
        """Show `run`. The timeline tab calls this when it is first opened."""
        self._attached = run
        run.on_change = self._on_view_changed
        self._store.publish(run.view)

    @property
    def has_run(self) -> bool:
        return self._attached is not None

    @property
    def _run(self) -> DebuggedRun:
        assert self._attached is not None, "the debugger screen is shown only with a run"
        return self._attached

    @property
    def _lab_controller(self) -> LabController:
        return self._context.controller(LabMode)

    def do(self, action: Action, key: str = "") -> None:
        self._handlers[action.name]()

    def _open_tab(self) -> None:
        if not self._store.ui.has_lab or self._store.ui.screen == "time":
            self._lab_controller.show_screen("time")
            return
        self._timeline_tab().open()

    def collect_trace(self) -> None:
        """Start collecting the lab's messages for the timeline tab, without opening the tab. Tracing must be on."""
        self._timeline_tab().collect_trace()

    def _timeline_tab(self) -> TimelineTab:
        if self._timeline is None:
            from tui.modes.debugger.timeline_tab import TimelineTab

            self._timeline = TimelineTab(self._context, self)
        return self._timeline

    def _explain_charted_pair(self) -> None:
        """Open the timeline tab and explain why one node suspects another.

        The two nodes are those selected in the dashboard's failure detector chart.
        """
        from tui.modes.lab.panes.detector.pair import selected_pair

        pair = selected_pair(self._store.view, self._store.ui)
        if pair is None:
            self._dashboard.show_toast("nothing to explain: a failure detector needs at least two nodes", bad=True)
        else:
            self._timeline_tab().open_and_run_command(f"why {pair.peer} suspected by {pair.observer}")

    def run_command_at(self, step: int | None, line: str) -> None:
        """Select `step` (None: the newest), run the command `line` there and focus its output."""
        if step is None:
            self._handlers["time-end"]()
        else:
            self.go_to(step)
        self.run_command(line, focus_output=True)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Clear `ui.filter` when the user enters or leaves the debugger screen.

        This screen reads the filter as a search pattern, whereas the other screens read it as plain text.
        """
        if ui.filter and ui.screen != before.screen and "time" in (before.screen, ui.screen):
            return replace(ui, filter="")
        return ui

    def resync(self) -> None:
        """Restart the timeline tab's message collection after the dashboard was suspended and missed messages."""
        if self._timeline is not None:
            self._timeline.restart_trace()

    def click(self, click: Click) -> None:
        """Select the clicked row of the diagram. A double click also acts like the enter key."""
        if click.pane == "diagram":
            for pane in self._dashboard.row_panes("diagram"):
                self._select_row_at_line(click.line - 1, pane.content_height)
            if click.click_count == 2:
                self._open_selection()

    def row_text(self) -> str:
        return format_selected_message(self._view, self._store.ui)

    def title(self) -> str:
        return self._lab_controller.title() if self._state.is_timeline_tab else APP_NAME

    def before_key(self) -> None:
        """Clear the notice of the previous key, and cancel any queued jump to a search match."""
        self._search.cancel_queued_jumps()
        self.show_notice("")

    def show_notice(self, text: str) -> None:
        if text != self._state.notice:
            self._store.dispatch(r.StateChanged(replace(self._state, notice=text)))

    def _on_view_changed(self, view: DebugView) -> None:
        self._store.publish(view)
        self._search.run_queued_jumps()

    # ---- selection ----------------------------------------------------------------------------------------------

    @property
    def _view(self) -> DebugView:
        return self._store.get(DebugView)

    @property
    def _state(self) -> DebuggerState:
        return selection.debugger_state(self._store.ui)

    @property
    def _rows(self) -> tuple[DiagramRow, ...]:
        return selection.visible_rows(self._view, self._store.ui)

    def _update_selection(self, **fields: object) -> None:
        """Set `fields` of the `DebuggerState`, and reset the fields that described the previous selection."""
        self._search.cancel_queued_jumps()
        self._store.dispatch(
            r.StateChanged(
                replace(
                    self._state,
                    **{"reason": self._why_index_after_move, "match_number": 0, "step": 0, "notice": "", **fields},
                )
            )
        )

    @property
    def _why_index_after_move(self) -> int:
        """The index of the WHY entry to select after a move: unchanged while command output is shown, else 0."""
        return self._state.reason if self._view.command else 0

    def go_to(self, step: int, message: int = 0, match_number: int = 0, match_count: int = 0) -> None:
        """Select a step that has already run and, unless `message` is 0, the message with that ID.

        If the step is a search match, `match_number` and `match_count` give its position, as in "2 of 17".
        """
        state = selection.select_step(self._view.branch, self._state, step, message)
        self._store.dispatch(
            r.StateChanged(
                replace(state, reason=self._why_index_after_move, match_number=match_number, match_count=match_count)
            )
        )

    def move(self, by: int) -> None:
        """Move the selection in the WHY pane if that is focused and not empty, else in the diagram."""
        view = self._view
        ui = self._store.ui
        if self._dashboard.focused_pane() == "reasons":
            if count := len(causality.why_entries(view, ui)) or len(view.output_lines):
                self._store.dispatch(
                    r.StateChanged(replace(self._state, reason=min(max(0, self._state.reason + by), count - 1)))
                )
                return
            self._focus_pane(DIAGRAM_PANE)
        self._update_selection(
            row=min(max(0, selection.selected_index(view, ui) + by), max(0, len(self._rows) - 1)), message=0
        )

    def _select_row_at_line(self, line: int, height: int) -> None:
        """Select the row at screen line `line` of a diagram that is `height` lines high."""
        row = row_index_at_line(self._view, self._store.ui, height, line)
        if row is not None:
            self._update_selection(row=row, message=0)

    def _focus_pane(self, pane: int) -> None:
        self._store.dispatch(r.PaneChosen(self._dashboard.pane_count(), to=pane))

    def back(self) -> bool:
        """Handle escape, and return whether the key was used.

        Each press does one thing, such as canceling the running command, leaving zoom or clearing the command output.
        """
        if self._run.cancel_command():
            self.show_notice("canceled before a result was found")
        elif self._store.ui.zoom:
            self._store.dispatch(r.FlagToggled("zoom"))
            self._focus_pane(DIAGRAM_PANE)
        elif self._view.command:
            self._run.clear_output()
            self._focus_pane(DIAGRAM_PANE)
        elif self._store.ui.pane != DIAGRAM_PANE:
            self._focus_pane(DIAGRAM_PANE)
        elif compared_branches(self._view, self._store.ui) is not None:
            self._toggle_comparison()
        elif (fold := self._enclosing_fold()) is not None:
            opened = tuple(step for step in self._state.expanded_folds if step != fold)
            self._store.dispatch(
                r.StateChanged(
                    selection.select_step(self._view.branch, replace(self._state, expanded_folds=opened), fold, -1)
                )
            )
        elif self._store.ui.filter:
            self._store.dispatch(r.FilterChanged(""))
        else:
            return self._state.is_timeline_tab and self._lab_controller.back()
        return True

    def _enclosing_fold(self) -> int | None:
        """Return the first step of the expanded fold that contains the selected row, or None."""
        row = selection.selected_row(self._view, self._store.ui)
        folds = (
            fold for fold in self._view.branch.rows if fold.kind == FOLD and fold.step in self._state.expanded_folds
        )
        return next((fold.step for fold in folds if any(inner is row for inner in fold.folded_rows)), None)

    def _move_by_message(self, direction: int) -> None:
        """Select the next (`direction` = 1) or previous (-1) message. At the end of a row, move to the adjacent row."""
        view = self._view
        ui = self._store.ui
        row = selection.selected_row(view, ui)
        if row is None:
            return
        position = row.messages.index(selection.selected_message(view, ui)) + direction if row.messages else -1
        if 0 <= position < len(row.messages):
            self._update_selection(message=row.messages[position])
            return
        index = selection.selected_index(view, ui) + direction
        if 0 <= index < len(self._rows):
            other = self._rows[index].messages
            self._update_selection(row=index, message=(other[0] if direction > 0 else other[-1]) if other else 0)

    def _open_selection(self) -> None:
        """Handle enter: jump to the selected WHY entry, expand the selected fold, or zoom the MESSAGE pane."""
        view = self._view
        ui = self._store.ui
        row = selection.selected_row(view, ui)
        why_focused = self._dashboard.focused_pane() == "reasons"
        if why_focused and (view.command or row is None or row.kind != FOLD):
            if reasons := causality.why_entries(view, ui):
                reason = reasons[min(self._state.reason, len(reasons) - 1)]
                self._focus_pane(DIAGRAM_PANE)
                self.go_to(reason.step, reason.message)
        elif row is not None and row.kind == FOLD:
            self._update_selection(expanded_folds=(*self._state.expanded_folds, row.step), message=0)
        elif not ui.zoom:
            self._focus_pane(MESSAGE_PANE)
            self._store.dispatch(r.FlagToggled("zoom"))

    def _toggle_sort_by_side(self) -> None:
        """Toggle the order of the node columns: by node number, or grouped by side of a network partition."""
        if shown_nodes.find_partitions(self._view.branch):
            self._store.dispatch(r.StateChanged(replace(self._state, sort_by_side=not self._state.sort_by_side)))
        else:
            self.show_notice("cannot sort by partition side: this run has no partitions")

    def _toggle_voters_only(self) -> None:
        """Toggle between columns for all nodes and columns for Raft voters only."""
        view = self._view
        ui = self._store.ui
        if len(shown_nodes.find_voters(view.branch)) < len(view.branch.nodes):
            self._store.dispatch(
                r.StateChanged(replace(self._state, voters_only=not shown_nodes.shows_only_voters(view, ui)))
            )
        else:
            self.show_notice("nothing to hide: all nodes are voters")

    # ---- causes -------------------------------------------------------------------------------------------------

    def _go_to_cause(self) -> None:
        """Select the direct cause of the selected row, or show a notice if there is none."""
        row = selection.selected_row(self._view, self._store.ui)
        if row is not None and row.kind == FOLD:
            # A fold has no single cause, so select the message inside it that caused a later row.
            cause = causality.find_cause_inside_fold(self._view, self._store.ui)
            if cause is None:
                self.show_notice("this row is collapsed: press enter to expand it, select a message, then press c")
            else:
                self.go_to(cause.step, cause.message)
            return
        older = causality.find_direct_cause(self._view, self._store.ui)
        if older is None:
            self.show_notice("no earlier cause: this event came from a timer, client, fault or startup")
        else:
            self.go_to(older.step, older.message)

    def _go_to_effect(self) -> None:
        """Select the first direct effect of the selected row, or show a notice if there is none."""
        view = self._view
        ui = self._store.ui
        row = selection.selected_row(self._view, self._store.ui)
        effect_rows = causality.effect_row_indexes(view, ui) - {selection.selected_index(view, ui)}
        if effect_rows:
            self._update_selection(row=min(effect_rows), message=0)
        elif row is not None and row.kind == FOLD:
            self.show_notice("this row is collapsed: press enter to expand it, select a message, then press e")
        elif row is not None and row.kind == FAULT:
            self.show_notice("no effect found: this fault caused no election or leader step-down")
        else:
            self.show_notice("no effect found: this event caused no further messages")

    def _explain_selection(self) -> None:
        """Show the causes of the selected row or violation in the WHY pane, and focus that pane."""
        branch = self._view.branch
        row = selection.selected_row(self._view, self._store.ui)
        if self._view.command and self._dashboard.focused_pane() != "reasons":
            pass  # keep the command output, and only focus it
        elif row is not None and is_violation_row(row):
            self.run_command("why violation", focus_output=True)
            return
        elif branch.violation and selection.selected_step(self._view, self._store.ui) >= branch.step_count:
            self.run_command("why violation")
        else:
            self._run.clear_output()
            if not causality.why_entries(self._view, self._store.ui):
                self.show_notice(explain_missing_causes(self._view, self._store.ui))
                return
        self._focus_pane(WHY_PANE)

    # ---- commands and branches ----------------------------------------------------------------------------------

    def _complete_command(self, text: str) -> Sequence[str]:
        return commands.complete_command(text, self._view.branch.nodes, is_live=self._view.is_live)

    def _explain_command(self, text: str) -> tuple[PreviewLine, ...]:
        """Return the usage hints for a partly typed command."""
        return commands.usage_hints(text, is_live=self._view.is_live)

    def run_command(self, line: str, *, focus_output: bool = False) -> None:
        """Run the debugger command `line` at the selected step, in the background."""
        verb, _, rest = line.partition(" ")
        if rest and self._timeline is not None and self._timeline.is_following_suspended:
            self._handlers["time-end"]()  # a repeated question is about the present, not about the previous answer
        number = selection.selected_message(self._view, self._store.ui)
        # `drop` and `delay` default to the selected message.
        if command_name(line) in ("drop", "delay") and number and not rest.lstrip().startswith("m"):
            line = f"{verb} m{number} {rest}".strip()
        self._dashboard.run_in_background(self._run_command(line, focus_output=focus_output), COMMAND_TASK_NAME)

    async def _run_command(self, line: str, *, focus_output: bool) -> None:
        """Run a command and select its destination. If the command switches to another branch, simulate that branch."""
        previous_branch = self._view.current_name
        answer = self._view.output_lines
        try:
            destination = await self._run.run_command(line, selection.selected_step(self._view, self._store.ui))
        except FaultlineError as error:
            self.show_notice(str(error))
            return
        if destination is not None and destination.is_newest_row:
            self._handlers["time-end"]()
        elif destination is not None:
            self.go_to(destination.step, destination.message)
        if self._view.output_lines is not answer:
            self._store.dispatch(r.StateChanged(replace(self._state, reason=0)))
            if focus_output and self._view.command:
                self._focus_pane(WHY_PANE)
        if destination is not None and not self._view.command and self._dashboard.focused_pane() == "reasons":
            self._focus_pane(DIAGRAM_PANE)  # the command only moved the selection
        if self._timeline is not None and (notice := self._timeline.describe_missing_history(self._view.reasons)):
            self.show_notice(notice)
        if self._view.current_name != previous_branch:
            await self._run.advance()

    def _toggle_freeze(self) -> None:
        """Resume the live cluster, or freeze it if it is running."""
        if not self._run.cancel_command():
            self.run_command("continue")

    def _drop_selected_message(self) -> None:
        """Drop the selected message, or explain why that is not possible."""
        number = selection.selected_message(self._view, self._store.ui)
        row = selection.selected_row(self._view, self._store.ui)
        if row is not None and row.kind == "loss":
            self.show_notice(f"cannot drop message m{number}: it is already lost")
        elif number:
            self.run_command(f"drop m{number}")
        else:
            self.show_notice("no message in this row: select one with ↑ ↓, or expand a collapsed row with enter")

    def _toggle_comparison(self) -> None:
        """Open or close the side-by-side comparison of two branches."""
        other = self._view.comparison_branch
        if other is None:
            live_notice = "a live cluster has no branches to compare"
            self.show_notice(
                live_notice
                if self._view.is_live
                else "no branch to compare with: press d to drop the selected message in a new branch"
            )
            return
        self._store.dispatch(r.StateChanged(replace(self._state, is_comparing=not self._state.is_comparing)))
        if self._state.is_comparing:
            self.run_command(f"compare {other.name}")
        else:
            self._run.clear_output()

    def _undo(self) -> None:
        """Return to the parent branch or, in a live cluster, end the newest fault."""
        if self._view.branch.parent or self._view.is_live:
            self.run_command("undo")
        else:
            self.show_notice("nothing to undo: this is the original run")
