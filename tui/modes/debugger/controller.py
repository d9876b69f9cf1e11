"""Handles the keys and commands of the debugger screen, both in `faultline debug` and in the dashboard's timeline tab.

The screen shows a *target*: a simulation, a recording or a live cluster. It has three panes:
- The sequence diagram of the target's messages and events.
- MESSAGE, with the details of the selected row.
- WHY, with the causes of the selected row, or with the output of the last command.

Invariants:
- A key changes the target only through a debugger command, such as `drop m7`, which the user could also type.
- If a key has no effect, a one-line notice below the diagram says why. The next key clears the notice.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.core.errors import FaultlineError
from cluster.debugger.debug_commands import WhySlow, command_name, parse_command
from cluster.debugger.diagrams.diagram_rows import FOLD, DiagramRow, is_violation_row
from cluster.debugger.gossip.claims import RumourCoverage
from tui.modes.debugger import commands, lab_keys
from tui.modes.debugger.copy_text import format_selected_message
from tui.modes.debugger.navigator import DiagramNavigator
from tui.modes.debugger.panes import causality, fidelity, selection, shown_nodes
from tui.modes.debugger.panes.branch_alignment import compared_branches
from tui.modes.debugger.panes.why import explain_missing_causes
from tui.modes.debugger.picture_keys import PICTURE_BY_ACTION
from tui.modes.debugger.picture_selector import PictureSelector
from tui.modes.debugger.state import DebuggerState, Picture, RunSource
from tui.modes.debugger.target import DebugTarget
from tui.modes.debugger.view import DebugView
from tui.modes.lab.controller import LabController
from tui.modes.lab.mode import LabMode
from tui.modes.lab.slowness_exits import Exits, find_reenactor
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import APP_NAME, Click, Context, Controller
from tui.shell.input.prompts import CommandLine
from tui.state import PreviewLine, UiState
lazy from tui.modes.debugger.lab_timeline import build_timeline
lazy from tui.modes.debugger.questions.dialog import QuestionDialog  # imports the simulator
lazy from tui.modes.debugger.run import DebugRun
lazy from tui.modes.debugger.slowness.dialog import Navigation, SlownessDialog
lazy from tui.modes.debugger.timeline_tab import TimelineTab
lazy from tui.modes.debugger.why_key import WhyKey

if TYPE_CHECKING:
    from cluster.debugger.debuggable_run import DebuggableRun

# Pane numbers, as in `UiState.pane`.
DIAGRAM_PANE = 1  # or the picture that takes its place
MESSAGE_PANE = 2
WHY_PANE = 3
COMMAND_TASK_NAME = "run a debugger command"  # identifies the background task


class DebuggerController(Controller):
    """Handles the keys that move the diagram's selection, run commands, open the timeline tab or move the focus."""

    navigator_class = DiagramNavigator

    def __init__(self, context: Context, target: DebugTarget | None = None) -> None:
        super().__init__(context)
        store = context.store
        dashboard = context.dashboard
        self._attached: DebugTarget | None = None
        self._timeline: TimelineTab | None = None
        self._why_key: WhyKey | None = None
        # During `explain` or `visit`: the target and the UI state to return to.
        self._before_explanation: tuple[DebugTarget | None, UiState] | None = None
        self._on_return: Callable[[], None] | None = None  # set during `visit`
        self._opened_folds: set[int] = set()  # the first step of each fold that the user has expanded with enter
        self._navigator = navigator = self.navigator_class(store)
        self._search = navigator.search
        self._line = CommandLine(
            store,
            dashboard,
            "debug:",
            label=lambda: ":",
            complete=self._complete_command,
            preview=self._usage_hints,
            run_command=lambda line: self.run_command(line, focus_output=True),
        )
        self.prompts = {"debug:": self._line.handle_key, "find:": self._search.handle_key}
        self._handlers: dict[str, Callable[[], None]] = {
            "select-previous-message": partial(navigator.move_by_message, -1),
            "select-next-message": partial(navigator.move_by_message, 1),
            "go-to-start": navigator.go_to_start,
            "go-to-end": navigator.go_to_end,
            "open-row": self._open_selection,
            "to-cause": navigator.go_to_cause,
            "to-effect": navigator.go_to_effect,
            "why-selected": self._show_causes,
            "next-match": partial(self._search.jump_to_match, 1),
            "previous-match": partial(self._search.jump_to_match, -1),
            "search-run": self._search.open,
            "columns-by-side": self._toggle_sort_by_side,
            "columns-of-voters": self._toggle_voters_only,
            "ask-what-if": partial(self.run_command, "what if"),
            "drop-message": self._drop_selected_message,
            "compare-branches": self._toggle_comparison,
            "leave-branch-or-undo": self._undo,
            "freeze-or-resume": self._toggle_freeze,
            "debug-command": self._line.open,
            "timeline": self._open_tab,
            "why-suspected": lambda: self._get_why_key().press(),
            "close-picture": self._close_picture,
            **PictureSelector(store).handlers,
        }
        for name, picture in PICTURE_BY_ACTION.items():
            self._handlers[name] = partial(self._toggle_picture, picture)
        if target is not None:
            self.attach(target)

    def enter(self) -> None:
        """Start the target and select its initial position. If it violates an invariant, show the causes."""
        self._dashboard.run_in_background(self._target.advance(), "play")
        if self._view.is_live:
            self._navigator.go_to_end()
        elif self._target.initial_step:
            self._navigator.go_to(self._target.initial_step)
            if self._view.branch.violation:
                self.run_command("why violation")
        elif self._view.output_lines:  # a warning about the run, whose pane a small terminal hides
            self._navigator.show_notice(self._view.output_lines[0])
        if self._view.reenactment is not None:
            self._navigator.show_notice(fidelity.INVITATION)

    def attach(self, target: DebugTarget) -> None:
        """Show `target`. The timeline tab calls this when it is first opened."""
        self._attached = target
        self._opened_folds.clear()
        target.on_change = partial(self._on_view_changed, target)
        self._store.set_mode_view(target.view)

    @property
    def is_attached(self) -> bool:
        return self._attached is not None

    @property
    def _target(self) -> DebugTarget:
        assert self._attached is not None, "the debugger screen is shown only with a target"
        return self._attached

    @property
    def _lab_controller(self) -> LabController:
        return self._context.controller_for_class(LabMode)

    def run_action(self, action: Action, key: str = "") -> None:
        self._handlers[action.name]()

    def _open_tab(self) -> None:
        if not self._store.ui.has_lab or (self._store.ui.screen == "timeline" and not self._is_answering):
            self._lab_controller.show_screen("timeline")
            return
        self._get_why_key().forget()
        self._timeline_tab().open()

    def collect_trace(self) -> None:
        """Start collecting the lab's messages for the timeline tab, without opening the tab. Tracing must be on."""
        self._timeline_tab().collect_trace()

    def _timeline_tab(self) -> TimelineTab:
        """Return the dashboard's timeline tab, creating it on first use."""
        if self._timeline is None:
            self._timeline = TimelineTab(self._context, self)
        return self._timeline

    def select_newest_row(self) -> None:
        self._navigator.go_to_end()

    def select_step(self, step: int) -> None:
        self._navigator.go_to(step)

    def _get_why_key(self) -> WhyKey:
        if self._why_key is None:
            self._why_key = WhyKey(self._context, self._timeline_tab(), self._show_answer)
        return self._why_key

    @property
    def _is_answering(self) -> bool:
        return self._why_key is not None and self._why_key.is_active

    async def _show_answer(self, step: int, command: str, notice: str) -> None:
        """Run a `why` command at `step`, focus its output, and select the event that it explains."""
        self._navigator.go_to(step)
        await self._execute_and_show_result(command, step, focus_output=True)
        if self._view.command == command:
            # A rumor's coverage is a summary as of `step`, where the diagram has an unrelated message.
            events = [reason for reason in self._view.reasons if not isinstance(reason.claim, RumourCoverage)]
            first = (events or self._view.reasons)[0]
            self._navigator.go_to(first.step, first.message_id)
            self._navigator.show_notice(notice)
        else:
            self._navigator.show_notice(f"{self._state.notice}. Press esc to go back.")

    def explain(self, run: DebuggableRun, step: int, topic: str) -> None:
        """Answer `why TOPIC` at a step of another mode's run. Escape returns to that mode."""
        self._before_explanation = (self._attached, self._store.ui)
        self._store.dispatch(r.StateChanged(DebuggerState(source=RunSource.RECORDING)))
        self.attach(build_timeline(run))
        self._store.return_to(UiState(screen="timeline"))
        answer = self._show_answer(step, f"why {topic}".strip(), "Press esc to go back.")
        self._dashboard.run_in_background(answer, "timeline")

    def visit(self, run: DebugTarget, on_return: Callable[[], None]) -> None:
        """Debug a simulated run in place of the current screen. Escape returns there once nothing else is open."""
        self._before_explanation = (self._attached, self._store.ui)
        self._on_return = on_return
        self._store.dispatch(r.StateChanged(DebuggerState()))
        self.attach(run)
        self._store.return_to(UiState(screen="timeline"))
        self.enter()

    def end_explanation(self) -> bool:
        """Return from `explain`, and return whether an explanation was shown."""
        return self._on_return is None and self._return_to_origin()

    def _return_to_origin(self) -> bool:
        """Return from `explain` or `visit`, and return whether one was shown."""
        if self._before_explanation is None:
            return False
        self._attached, ui = self._before_explanation
        self._before_explanation = None
        self._store.return_to(ui)
        self._store.dispatch(r.StateChanged(ui.mode_state(DebuggerState)))
        self._store.set_mode_view(DebugView() if self._attached is None else self._attached.view)
        if self._on_return is not None:
            self._on_return()
            self._on_return = None
        return True

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Offer the pictures if the run has them, and clear `ui.filter` when the user enters or leaves this screen.

        This screen reads the filter as a search pattern, whereas the other screens read it as plain text.
        """
        has_pictures = self._view.branch.step_views is not None and not selection.debugger_state(ui).is_timeline_tab
        if has_pictures != selection.debugger_state(ui).has_pictures:
            ui = ui.with_mode_fields(DebuggerState, has_pictures=has_pictures, picture=None)
        if ui.filter and ui.screen != before.screen and "timeline" in (before.screen, ui.screen):
            return replace(ui, filter="")
        return ui

    def resync(self) -> None:
        """Restart the timeline tab's message collection after the dashboard was suspended and missed messages."""
        if self._timeline is not None:
            self._timeline.restart_trace()

    def click(self, click: Click) -> None:
        """Select the clicked row of the diagram. A double click also acts like the enter key."""
        if click.pane == "diagram":
            for pane in self._dashboard.visible_panes("diagram"):
                self._navigator.select_row_at_line(click.line - 1, pane.content_height)
            if click.click_count == 2:
                self._open_selection()

    def row_text(self) -> str:
        """Return the selection as text, for the clipboard."""
        return format_selected_message(self._view, self._store.ui)

    def title(self) -> str:
        return self._lab_controller.title() if self._state.is_timeline_tab else APP_NAME

    def before_key(self) -> None:
        """Clear the notice of the previous key, and cancel any queued jump to a search match."""
        self._search.cancel_queued_jumps()
        self._navigator.show_notice("")

    def handle_unbound_key(self, key: str, character: str) -> None:
        """During `visit`, the user may still take this screen for the lab, so say that it is not."""
        if self._on_return is None or not (character and character.isprintable()):
            return
        names = [action.name for action in self._context.modes.actions if key in action.keys]
        self._navigator.show_notice(lab_keys.format_notice(names))

    def _on_view_changed(self, target: DebugTarget, view: DebugView) -> None:
        if target is self._attached:
            self._store.set_mode_view(view)
            self._search.run_queued_jumps()

    # ---- panes --------------------------------------------------------------------------------------------------

    @property
    def _view(self) -> DebugView:
        return self._store.mode_view(DebugView)

    @property
    def _state(self) -> DebuggerState:
        return selection.debugger_state(self._store.ui)

    @property
    def _is_why_focused(self) -> bool:
        return self._dashboard.focused_pane() == "debugger_why"

    def move_selection(self, by: int) -> None:
        """Move the selection in the WHY pane if that is focused and not empty, else in the diagram."""
        view = self._view
        ui = self._store.ui
        if self._is_why_focused:
            if count := len(causality.why_entries(view, ui)) or len(view.output_lines):
                self._store.dispatch(
                    r.StateChanged(replace(self._state, why_index=min(max(0, self._state.why_index + by), count - 1)))
                )
                return
            self._focus_pane(DIAGRAM_PANE)
        self._navigator.move_by_rows(by)

    def _focus_pane(self, pane: int) -> None:
        self._store.dispatch(r.PaneChosen(self._dashboard.pane_count(), to=pane))

    def handle_escape(self) -> bool:
        """Handle escape, and return whether the key was used.

        Each press does one thing, such as canceling the running command, leaving zoom or clearing the command output.
        """
        if self._target.cancel_command():
            self._navigator.show_notice("canceled before a result was found")
        elif self._store.ui.zoom:
            self._store.dispatch(r.FlagToggled("zoom"))
            self._focus_pane(DIAGRAM_PANE)
        elif self._state.shown_picture is not None and self._store.ui.pane == DIAGRAM_PANE:
            self._show_picture(None)
        elif self._before_explanation is not None and self._on_return is None:
            self.end_explanation()
        elif self._on_return is None and self._why_key is not None and self._why_key.go_back():
            self._target.clear_output()
            self._navigator.go_to_end()
        elif self._view.command:
            self._target.clear_output()
            self._focus_pane(DIAGRAM_PANE)
        elif self._store.ui.pane != DIAGRAM_PANE:
            self._focus_pane(DIAGRAM_PANE)
        elif compared_branches(self._view, self._store.ui) is not None:
            self._toggle_comparison()
        elif (fold := self._find_fold_to_close()) is not None:
            self._opened_folds.discard(fold.step)
            self._navigator.collapse_fold(fold)
        elif self._store.ui.filter:
            self._store.dispatch(r.FilterChanged(""))
        elif not self._return_to_origin():
            return self._state.is_timeline_tab and self._lab_controller.handle_escape()
        return True

    def _find_fold_to_close(self) -> DiagramRow | None:
        """Return the expanded fold around the selection. Going back to the lab precedes one that a jump expanded."""
        fold = self._navigator.find_enclosing_fold()
        leads_to_lab = self._state.is_timeline_tab or self._on_return is not None
        if fold is not None and leads_to_lab and fold.step not in self._opened_folds:
            return None
        return fold

    def _open_selection(self) -> None:
        """Handle enter: jump to the selected WHY entry, expand a collapsed row, or zoom the MESSAGE pane."""
        view = self._view
        ui = self._store.ui
        row = selection.selected_row(view, ui)
        if self._is_why_focused and (view.command or row is None or row.kind != FOLD):
            if reasons := causality.why_entries(view, ui):
                reason = reasons[min(self._state.why_index, len(reasons) - 1)]
                self._focus_pane(DIAGRAM_PANE)
                self._navigator.go_to_reason(reason)
        elif row is not None and row.kind == FOLD:
            self._opened_folds.add(row.step)
            self._navigator.expand_fold(row)
        elif not ui.zoom:
            self._focus_pane(MESSAGE_PANE)
            self._store.dispatch(r.FlagToggled("zoom"))

    def _toggle_picture(self, picture: Picture) -> None:
        # A small terminal shows one pane, so an answer may be covering the picture.
        is_in_front = self._state.shown_picture is picture and self._store.ui.pane == DIAGRAM_PANE
        self._show_picture(None if is_in_front or self._state.shows_logs else picture)

    def _close_picture(self) -> None:
        if self._state.shown_picture is None:
            self._navigator.show_notice("this is the timeline: press 1, 2, 3 or 7 for a picture of this step")
        self._show_picture(None)

    def _show_picture(self, picture: Picture | None) -> None:
        state = replace(self._state, picture=picture)
        if state.has_pictures:
            state = replace(state, is_comparing=False)
        self._store.dispatch(r.StateChanged(state))
        self._focus_pane(MESSAGE_PANE if state.shows_logs else DIAGRAM_PANE)

    def _toggle_sort_by_side(self) -> None:
        """Toggle the order of the node columns: by node number, or grouped by side of a network partition."""
        if shown_nodes.find_partitions(self._view.branch):
            self._store.dispatch(r.StateChanged(replace(self._state, sort_by_side=not self._state.sort_by_side)))
        else:
            self._navigator.show_notice("cannot sort by partition side: this run has no partitions")

    def _toggle_voters_only(self) -> None:
        """Toggle between columns for all nodes and columns for Raft voters only."""
        view = self._view
        ui = self._store.ui
        if len(shown_nodes.find_voters(view.branch)) < len(view.branch.nodes):
            self._store.dispatch(
                r.StateChanged(replace(self._state, voters_only=not shown_nodes.shows_only_voters(view, ui)))
            )
        else:
            self._navigator.show_notice("nothing to hide: all nodes are voters")

    def _show_causes(self) -> None:
        """Show the causes of the selected row or violation in the WHY pane, and focus that pane."""
        branch = self._view.branch
        row = selection.selected_row(self._view, self._store.ui)
        if self._view.command and not self._is_why_focused:
            pass  # keep the command output, and only focus it
        elif row is not None and is_violation_row(row):
            self.run_command("why violation", focus_output=True)
            return
        elif branch.violation and selection.selected_step(self._view, self._store.ui) >= branch.step_count:
            self.run_command("why violation")
        else:
            self._target.clear_output()
            if not causality.why_entries(self._view, self._store.ui):
                self._navigator.show_notice(explain_missing_causes(self._view, self._store.ui))
                return
        self._focus_pane(WHY_PANE)

    # ---- commands and branches ----------------------------------------------------------------------------------

    def _complete_command(self, text: str) -> Sequence[str]:
        branch = self._view.branch
        zones = branch.trace.protocols.dialect.zones
        return commands.complete_command(text, branch.nodes, zones, is_live=self._view.is_live)

    def _usage_hints(self, text: str) -> tuple[PreviewLine, ...]:
        """Return the usage hints for a partly typed command."""
        return commands.usage_hints(text, self._view.branch.trace.protocols, is_live=self._view.is_live)

    def run_command(self, line: str, *, focus_output: bool = False) -> None:
        """Run the debugger command `line` at the selected event, in the background."""
        verb, _, rest = line.partition(" ")
        if rest and self._view.is_live and self._timeline is not None and self._timeline.auto_scroll.is_paused:
            self._navigator.go_to_end()  # a new query is about the present, not about the previous query's step
        if command_name(line) == "what":
            self.open_questions(line)
            return
        if line.lower().split()[:2] == ["why", "slow"] and self._open_slowness_for(line):
            return
        number = selection.selected_message(self._view, self._store.ui)
        # `drop` and `delay` default to the selected message.
        if command_name(line) in ("drop", "delay") and number and not rest.lstrip().startswith(("m", "fault")):
            line = f"{verb} m{number} {rest}".strip()
        step = selection.selected_step(self._view, self._store.ui)
        self._dashboard.run_in_background(
            self._execute_and_show_result(line, step, focus_output=focus_output), COMMAND_TASK_NAME
        )

    def open_questions(self, line: str, typed_ahead: Sequence[tuple[str, str]] = ()) -> None:
        """Open the dialog for a `what if` command. It receives the keys in `typed_ahead` once its menu has loaded."""
        try:
            dialog = QuestionDialog(self._context, self._target, self.run_command, self._line.open)
            dialog.typed_ahead.extend(typed_ahead)
            dialog.open(line)
        except FaultlineError as error:
            self._navigator.show_notice(str(error))

    def _open_slowness_for(self, line: str) -> bool:
        """Open the dialog of a `why slow` command. Return False if the target must answer it, with an error."""
        try:
            command = parse_command(line, self._view.branch.trace.protocols)
        except FaultlineError:
            return False
        if not isinstance(command, WhySlow):
            return False
        if isinstance(self._target, DebugRun) and self._target.can_answer_questions:
            self.open_slowness(command.zone, Exits())
            return True
        reenactor = find_reenactor(self._context)
        if reenactor is not None:
            reenactor.explain_slowness(command.zone, Exits(returns_to_lab=True))
        return reenactor is not None

    def open_slowness(self, zone: str, exits: Exits) -> None:
        """Open the dialog of `why slow` at the selected step of a simulation."""
        assert isinstance(self._target, DebugRun), "the target is a simulation"
        step = selection.selected_step(self._view, self._store.ui)
        navigation = Navigation(self._go_to_step_of_branch, self.open_questions, self._return_to_origin)
        SlownessDialog(self._dashboard, self._target, step, navigation, exits).open(zone)

    def _go_to_step_of_branch(self, branch: str, step: int, message_id: int) -> None:
        async def go() -> None:
            if branch != self._view.current_name:
                await self._execute_and_show_result(f"branch {branch}", step, focus_output=False)
            self._navigator.go_to(step, message_id)

        self._dashboard.run_in_background(go(), COMMAND_TASK_NAME)

    async def _execute_and_show_result(self, line: str, step: int, *, focus_output: bool) -> None:
        """Send a command to the target, then update the selection and the focus for its result."""
        previous_branch = self._view.current_name
        previous_output = self._view.output_lines
        try:
            destination = await self._target.run_command(line, step)
        except FaultlineError as error:
            self._navigator.show_notice(str(error))
            return
        if command_name(line) == "pdb":  # a small terminal does not show the output pane
            self._navigator.show_notice(" ".join(self._view.output_lines))
            self._target.clear_output()
        if destination is not None:
            self._navigator.go_to_destination(destination)
            if destination.notice:
                self._navigator.show_notice(destination.notice)
        if self._view.output_lines is not previous_output:
            self._store.dispatch(r.StateChanged(replace(self._state, why_index=0)))
            if focus_output and self._view.command and self._store.ui.screen == "timeline":
                self._focus_pane(WHY_PANE)
        if destination is not None and not self._view.command and self._is_why_focused:
            self._focus_pane(DIAGRAM_PANE)  # the command only moved the selection
        if self._timeline is not None and (notice := self._timeline.describe_missing_history(self._view.reasons)):
            self._navigator.show_notice(notice)
        if self._view.current_name != previous_branch:  # a new branch has not been simulated yet
            await self._target.advance()

    def _toggle_freeze(self) -> None:
        """Resume the live cluster, or freeze it if it is running."""
        if not self._target.cancel_command():
            self.run_command("continue")

    def _drop_selected_message(self) -> None:
        """Drop the selected message, or explain why that is not possible."""
        number = selection.selected_message(self._view, self._store.ui)
        row = selection.selected_row(self._view, self._store.ui)
        if row is not None and row.kind == "loss":
            self._navigator.show_notice(f"cannot drop message m{number}: it is already lost")
        elif number:
            self.run_command(f"drop m{number}")
        else:
            self._navigator.show_notice(
                "no message in this row: select one with ↑ ↓, or expand a collapsed row with enter"
            )

    def _toggle_comparison(self) -> None:
        """Show or hide two branches side by side."""
        other = self._view.comparison_branch
        if other is None:
            live_notice = "a live cluster has no branches to compare"
            self._navigator.show_notice(
                live_notice
                if self._view.is_live
                else "no branch to compare with: press d to drop the selected message in a new branch"
            )
            return
        self._store.dispatch(r.StateChanged(replace(self._state, is_comparing=not self._state.is_comparing)))
        if self._state.is_comparing:
            self.run_command(f"compare {other.name}")
        else:
            self._target.clear_output()

    def _undo(self) -> None:
        """Return to the parent branch or, in a live cluster, end the newest fault."""
        if self._view.branch.parent or self._view.is_live:
            self.run_command("undo")
        else:
            self._navigator.show_notice("nothing to undo: this is the original run")
