"""Handles the keys of the message timeline for user-supplied nodes.

The navigation keys are inherited from the debugger. This module adds the keys that intercept messages. For example, the
user can hold all messages of one type, and then deliver, drop, delay or edit each one.
"""

from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from cluster.debugger.answers.violations import list_violations
from cluster.debugger.claims import InputHandled
from cluster.debugger.debug_commands import command_name
from cluster.debugger.debugger import WriteFile
from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT, FOLD, HELD
from cluster.debugger.traces.participants import is_node
from cluster.debugger.user_systems.claims import SendCause
from cluster.debugger.user_systems.evidence import SIMULATED_RUN
from cluster.debugger.user_systems.run import ObservedRun
from cluster.telemetry.tracing.observed import ObservedMessage
from tui.modes.debugger.controller import DIAGRAM_PANE, WHY_PANE, DebuggerController
from tui.modes.debugger.navigator import DiagramNavigator
from tui.modes.debugger.panes import causality, selection, story, why
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.target import DebugTarget
from tui.modes.debugger.timeline_tab import TimelineTab
from tui.modes.lab.questions import Question
from tui.modes.own.state import InterceptionState
from tui.modes.own.timeline import commands
from tui.modes.own.timeline.panes import message
from tui.modes.own.timeline.tab import UserNodeTimelineTab
from tui.shell.action import Action
from tui.shell.controller import Click, Context
from tui.shell.input.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.shell.reducer import StateChanged
from tui.state import PreviewLine, UiState, hints
from tui.widgets.drawing.spans import text_of

NOT_WAITING_NOTICE = "this message is not held: press h to hold similar messages, or b to freeze before the next one"
NO_MESSAGE_NOTICE = "no message in this row: select one with ↑ ↓, or expand a collapsed row with enter"
READ_ONLY_NOTICE = f"a recording is read-only (commands: {', '.join(commands.QUERY_USAGES)})"


class UserNodeNavigator(DiagramNavigator):
    """Jumps to a row's cause or effect using only messages, because a user-supplied node's state is not visible."""

    def go_to_cause(self) -> None:
        """Select the direct cause of the selected row."""
        cause = causality.find_direct_cause(self._view, self._store.ui)
        # A timer or a client has no row to select, so describe it in a notice.
        if cause is not None and isinstance(cause.claim, InputHandled) and isinstance(cause.claim.input, SendCause):
            self.show_notice(cause.text)
        else:
            super().go_to_cause()

    def go_to_effect(self) -> None:
        """Select the selected row's first direct effect. For a fault, select the first message that it dropped."""
        row = selection.selected_row(self._view, self._store.ui)
        if row is None or row.kind != EXTERNAL_EVENT:
            super().go_to_effect()
            return
        faults = {getattr(each.event, "id", None) for each in row.events}
        lost = next((lost for lost in self._view.branch.trace.losses if lost.fault in faults), None)
        if lost is None:
            self.show_notice("no effect found: this event did not drop any traced messages")
        else:
            self.go_to(lost.step, lost.number)


class ProgramDebuggerController(DebuggerController):
    """Controls the debugger for a simulated run of the user's program, in which commands create branches."""

    navigator_class = UserNodeNavigator

    def __init__(self, context: Context, target: DebugTarget | None) -> None:
        super().__init__(context, target)
        self._handlers["open-pdb"] = partial(self.run_command, "pdb")
        self._handlers["show-story"] = self._show_story
        self._handlers["toggle-log-lines"] = lambda: self._dashboard.run_in_background(self._toggle_log_lines(), "logs")

    def enter(self) -> None:
        if self._view.branch.story is None:
            super().enter()
            return
        self._navigator.go_to(self._target.initial_step)
        self._navigator.show_notice(" ".join(self._view.output_lines))  # the warnings about the run
        self._show_story()

    def _show_story(self) -> None:
        self._target.clear_output()
        self._store.dispatch(StateChanged(replace(self._state, shows_story=True, is_comparing=False)))
        self._focus_pane(WHY_PANE)

    def _close_story(self) -> None:
        self._store.dispatch(StateChanged(replace(self._state, shows_story=False)))
        self._focus_pane(DIAGRAM_PANE)

    @property
    def _is_story_focused(self) -> bool:
        return self._is_why_focused and story.is_shown(self._view, self._store.ui)

    def _select_story_line(self, index: int) -> None:
        if steps := self._view.branch.story_steps:
            index = min(max(0, index), len(steps) - 1)
            self._store.dispatch(StateChanged(replace(self._state, story_selection=(self._view.current_name, index))))
            self._go_to_story_line(index)

    def _go_to_story_line(self, index: int) -> None:
        self._navigator.go_to(self._view.branch.story_steps[index])

    def _show_evidence(self) -> None:
        self.run_command("why violation", focus_output=True)

    def move_selection(self, by: int) -> None:
        if not self._is_story_focused:
            super().move_selection(by)
        elif (index := story.selected_index(self._view, self._store.ui)) is not None:
            self._select_story_line(index + by)
        else:
            self._select_story_line(0 if by > 0 else len(self._view.branch.story_steps))

    def click(self, click: Click) -> None:
        super().click(click)
        if click.pane == "debugger_why" and self._is_story_focused:
            for pane in self._dashboard.visible_panes(click.pane):
                visible = story.list_visible(self._view, self._store.ui, pane.content_width, pane.content_height)
                if 0 < click.line <= len(visible) and (index := visible[click.line - 1][0]) is not None:
                    self._select_story_line(index)

    def run_action(self, action: Action, key: str = "") -> None:
        """In the story, enter jumps to a line and w lists the evidence. Other keys apply to the diagram."""
        is_in_story = self._is_story_focused
        if is_in_story and action.name != "toggle-log-lines":
            self._focus_pane(DIAGRAM_PANE)
        if is_in_story and action.name == "open-row":
            self._select_story_line(story.selected_index(self._view, self._store.ui) or 0)
        elif is_in_story and action.name == "why-selected" and (shown := self._view.branch.story):
            violations = list_violations(self._view.branch.trace)
            self._navigator.go_to(next((step for step, each in violations if each.check_name == shown.check), 0))
            self._show_evidence()
        else:
            if action.name == "why-selected" and story.is_shown(self._view, self._store.ui):
                self._close_story()
            super().run_action(action, key)

    def handle_escape(self) -> bool:
        if self._is_story_focused and not self._store.ui.zoom:
            self._close_story()
            return True
        return super().handle_escape()

    async def _toggle_log_lines(self) -> None:
        if not isinstance(self._target, DebugRun) or not self._view.branch.trace.protocols.server_names:
            self._navigator.show_notice("a node's log lines are in the MESSAGE pane: select a message, and press enter")
            return
        row = selection.selected_row(self._view, self._store.ui)
        step = row.step if row and row.kind == FOLD else selection.selected_step(self._view, self._store.ui)
        await self._target.toggle_log_lines()
        # No message has the ID -1, so the fold around the step stays closed.
        self._store.dispatch(StateChanged(replace(self._state, expanded_folds=())))
        self._navigator.go_to(selection.last_step_with_row(self._view.branch, step), -1)

    def row_text(self) -> str:
        panes = (message.rows, why.rows)
        return "\n".join(text_of(rows(self._view, self._store.ui, COPY_WIDTH, COPY_LINES_MAX)) for rows in panes)

    def _complete_command(self, text: str) -> Sequence[str]:
        if commands.is_query(text):
            return commands.complete_query(text, self._view.branch)
        return super()._complete_command(text)

    def _usage_hints(self, text: str) -> tuple[PreviewLine, ...]:
        if commands.is_query(text):
            return commands.explain_query(text, self._view.branch)
        return super()._usage_hints(text)


class UserNodeTimelineController(ProgramDebuggerController):
    """Controls the timeline of a running lab or a recording, in which commands go to the lab."""

    def __init__(self, context: Context, target: DebugTarget | None, save_export: WriteFile | None) -> None:
        super().__init__(context, target)
        self._save_export = save_export
        self._handlers |= {
            "hold-type": partial(self._propose_rule, "hold"),
            "break-on-type": partial(self._propose_rule, "break on"),
            "step-message": partial(self.run_command, "step"),
            "deliver-message": partial(self._apply_to_waiting, "deliver"),
            "deliver-all": partial(self.run_command, "deliver all"),
            "drop-held": partial(self._apply_to_waiting, "drop"),
            "delay-message": self._propose_delay,
            "duplicate-message": self._duplicate,
            "edit-message": self._propose_edit,
        }

    def _timeline_tab(self) -> TimelineTab:
        if self._timeline is None:
            self._timeline = UserNodeTimelineTab(self._context, self, self._save_export)
        return self._timeline

    async def read_live_run(self) -> ObservedRun:
        """Return the trace of the running lab so far, for the moving picture."""
        tab = self._timeline_tab()
        assert isinstance(tab, UserNodeTimelineTab), "this controller created it"
        return await tab.read_run()

    def ask(self, question: Question) -> None:
        """Open the timeline with the answer to a question."""
        self._get_why_key().ask([question])

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        ui = super().reconcile(before, ui)
        row = selection.selected_row(self._view, ui) if ui.screen == "timeline" else None
        return ui.with_mode_fields(InterceptionState, selects_waiting_message=row is not None and row.kind == HELD)

    # ---- interception -------------------------------------------------------------------------------------------

    @property
    def _selected_message(self) -> ObservedMessage | None:
        return message.selected_message(self._view, self._store.ui)

    def _require_waiting_message(self) -> ObservedMessage | None:
        """Return the selected message if it is waiting. Otherwise show a notice and return None."""
        if self._store.ui.mode_state(InterceptionState).selects_waiting_message:
            return self._selected_message
        self._navigator.show_notice(NO_MESSAGE_NOTICE if self._selected_message is None else NOT_WAITING_NOTICE)
        return None

    def _apply_to_waiting(self, verb: str) -> None:
        if (selected := self._require_waiting_message()) is not None:
            self.run_command(f"{verb} m{selected.record.id}")

    def _propose_delay(self) -> None:
        if (selected := self._require_waiting_message()) is not None:
            self._line.open(f"delay m{selected.record.id} 500ms")

    def _propose_edit(self) -> None:
        if (selected := self._require_waiting_message()) is not None:
            self._line.open(f"edit m{selected.record.id} ")

    def _duplicate(self) -> None:
        if (selected := self._selected_message) is None:
            self._navigator.show_notice(NO_MESSAGE_NOTICE)
        else:
            self.run_command(f"dup m{selected.record.id}")

    def _propose_rule(self, verb: str) -> None:
        """Open the command line with a rule for messages like the selected one, such as `hold vote from n1 to n2`.

        `verb` is "hold" or "break on".
        """
        words = [verb, ""]
        if (selected := self._selected_message) is not None:
            record = selected.record
            words = [verb, record.type or "*"]
            words += ["from", record.sender] if is_node(record.sender) else []
            words += ["to", record.dest] if is_node(record.dest) else []
        self._line.open(" ".join(words))

    # ---- commands -----------------------------------------------------------------------------------------------

    def open_command_line(self, text: str = "") -> None:
        self._line.open(text)

    def run_command(self, line: str, *, focus_output: bool = False) -> None:
        """Run a typed line: answer a query such as `why` from the timeline, or send any other command to the lab."""
        lab = self._store.view.lab
        # The debugger of a repro's recording explains how to get branches.
        is_local = commands.is_query(line) or command_name(line) == "pdb"  # the debugger says what `pdb` needs
        if is_local or (lab is not None and lab.run == SIMULATED_RUN and not self._store.ui.has_lab):
            super().run_command(line, focus_output=focus_output)
        elif self._view.is_live:
            # A command that needs a message ID defaults to the selected message.
            number = selection.selected_message(self._view, self._store.ui)
            self._lab_controller.validate_and_send(commands.with_message_id(line, number))
        else:
            self._navigator.show_notice(READ_ONLY_NOTICE)

    def _complete_command(self, text: str) -> Sequence[str]:
        branch = self._view.branch
        if commands.is_query(text) or not self._view.is_live:
            return commands.complete_query(text, branch)
        queries = commands.complete_query(text, branch) if " " not in text else []
        fields = [f"{line.partition('=')[0]}=" for line in self._complete_edit(text)]
        return (
            *queries,
            *commands.complete_message_type(text, branch),
            *fields,
            *self._lab_controller.complete_command(text),
        )

    def _complete_edit(self, text: str) -> list[str]:
        """Complete `edit ID FIELD` with the selected message's fields and their current values."""
        stem, _, last = text.rpartition(" ")
        selected = self._selected_message
        if selected is None or stem.split() not in (["edit"], ["edit", f"m{selected.record.id}"]):
            return []
        return [f"{stem} {field}" for field in selected.field_labels() if field.startswith(last)]

    def _usage_hints(self, text: str) -> tuple[PreviewLine, ...]:
        if commands.is_query(text):
            return commands.explain_query(text, self._view.branch)
        if not self._view.is_live or self._store.ui.observer:
            return hints(", ".join(commands.QUERY_USAGES))
        if not text.strip():
            return hints(f"{', '.join(commands.QUERY_USAGES)}, or a lab command such as hold, break or partition")
        offers = [*commands.complete_message_type(text, self._view.branch), *self._complete_edit(text)]
        offered = hints("tab: " + "  ".join(offer[text.rindex(" ") + 1 :] for offer in offers)) if offers else ()
        return (*offered, *self._lab_controller.usage_hints(text))
