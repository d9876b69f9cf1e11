"""Handles the user's input on the lab screens: sends commands and opens prompts. `selection` moves the cursor.

For example, the crash key builds the command `crash n2` for the selected node, validates it and sends it to the lab.

Invariants:
- Sending a command does not change the displayed cluster state. Only events from the lab do.
- A command that would lose the quorum or data needs confirmation. All others are sent at once.
- A usage error is shown as one line on the screen.
"""

from collections.abc import Callable
from functools import partial
from typing import cast

from msgspec.structs import replace

from cluster.commands import Roster, complete, parse
from cluster.commands.dialect import Dialect
from cluster.commands.verb import Verb
from cluster.core.errors import UsageError
from cluster.lab.session.live import LiveSession
from cluster.lab.session.rolling_trace import RollingTrace, TracedSession
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone, Event
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.replay.outline import PlaybackProgress
from tui.modes.lab import tuning_prompt
from tui.modes.lab.command_validation import predict_consequence, validate_command
from tui.modes.lab.fault_menus import MENUS, menu_choices
from tui.modes.lab.key_commands import command_of_key, find_unusable_actions
from tui.modes.lab.missed_shift import SHIFTED_KEYS, describe_key_result
from tui.modes.lab.overview import list_rumours
from tui.modes.lab.panes.detector.window import keep_episode_reports
from tui.modes.lab.panes.fault_preview import build_partition_command, format_target, preview_command
from tui.modes.lab.panes.fault_selection import selected_fault_id
from tui.modes.lab.playback import Playback, PlaybackController
from tui.modes.lab.reducer import (
    NodeMarkToggled,
    OptionCycled,
    RumourSelected,
    describe_undo,
    drop_missing_nodes,
    mark_next_zone,
)
from tui.modes.lab.selection import LOG_PANES, SelectionController
from tui.modes.lab.slowness_exits import Exits, Reenactor, find_reenactor
from tui.modes.lab.state import LabState, is_topology_maximized
from tui.modes.lab.summary import describe_lab_stopped_by_quit, summarize_lab
from tui.shell import reducer as r
from tui.shell.action import NO_DANGER, TAB_GROUP, Action
from tui.shell.controller import APP_NAME, Context, QuitNotice, QuitOption
from tui.shell.input.prompts import SHELL_COMMANDS, CommandLine, FilterLine, PausePrompt
from tui.shell.input.verbs import find_verb
from tui.shell.keys import rejection_message
from tui.shell.store import CommandResponse
from tui.state import PreviewLine, Prompt, UiState, hints
lazy from cluster.debugger.built_in.protocols import find_protocols
lazy from cluster.debugger.debug_commands import WhySlow, parse_command
lazy from tui.modes.lab.copy_text import (
    format_events,
    format_selected_row,  # not needed for the first frame
)

PLAYBACK_PERIOD_S = 0.25
DEBUGGER_QUERY_HINT = "Press W to ask why, or type :why slow. For other questions, press 4 to open the timeline."
_WHY_SLOW_USAGE = "why slow [from ZONE] — Split a write's latency into distance and faults."
MENU_HINT = "Press a key to choose a fault, then edit its command (esc to cancel)."


class LabController(SelectionController):
    """Sends commands to the cluster, and controls a replay."""

    debugger_query_hint = DEBUGGER_QUERY_HINT

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        store = context.store
        dashboard = context.dashboard
        self._last_command = ""  # the command that `.` repeats
        self._last_key = ("", "")  # the command and the action name of the latest key, until its response
        self._pause_prompt = PausePrompt(store, "pause", self.validate_and_send)
        self._command_line = CommandLine(
            store,
            dashboard,
            ":",
            label=lambda: ":",
            complete=self.complete_command,
            preview=self.usage_hints,
            run_command=self.validate_and_send,
        )
        self._tuning_prompt = tuning_prompt.TuningPrompt(store, self.validate_and_send, self._command_line.open)
        self.prompts = {
            ":": self._command_line.handle_key,
            "partition": self._handle_partition_key,
            "pause": self._pause_prompt.handle_key,
            tuning_prompt.TUNE_COMMAND: self._tuning_prompt.handle_key,
            **dict.fromkeys(MENUS, self._handle_menu_key),
        }
        self._display_actions: dict[str, Callable[[], None]] = {
            "mark": lambda: store.dispatch(NodeMarkToggled()),
            "mark-zone": lambda: store.dispatch(r.StateChanged(mark_next_zone(self._state, store.view))),
            "filter": FilterLine(store).open,
            "inspect": self._open_inspector,
            "all-events": self._toggle_event_list,
            "order": self._cycle_order,
            "layout": lambda: store.dispatch(OptionCycled("layout")),
            "older-rumour": lambda: store.dispatch(RumourSelected(1, len(list_rumours(store.view)))),
            "newer-rumour": lambda: store.dispatch(RumourSelected(-1, len(list_rumours(store.view)))),
            "next-observer": lambda: self._move_observer(1),
            "previous-observer": lambda: self._move_observer(-1),
            "auto-pair": self._follow_latest_episode,
            "chart-span": self._cycle_chart_span,
            "look-command": self._command_line.open,
        }
        is_replay = hasattr(context.session, "seek")
        self.playback = PlaybackController(store, cast("Playback", context.session)) if is_replay else None
        self.rolling_trace: RollingTrace | None = None  # only for a running lab of built-in nodes
        if isinstance(context.session, TracedSession) and store.view.lab is not None and not store.view.has_user_nodes:
            self.rolling_trace = RollingTrace(lambda: store.view)
            store.listen_to_events(self.rolling_trace.add_events)
            context.session.subscribe_to_trace(self.rolling_trace.add_reports)
        store.listen_to_events(self._hide_recording_indicator_on_stop)

    @property
    def _roster(self) -> Roster:
        """The current nodes, roles and faults, against which commands are validated."""
        return build_roster(self._store.view)

    @property
    def _dialect(self) -> Dialect:
        """The commands that this kind of lab accepts."""
        return self._store.view.dialect

    # ---- actions ----------------------------------------------------------------------------------------------------

    def run_action(self, action: Action, key: str = "") -> None:
        """Run a key binding: control the replay, switch screens, send a command or change a display option."""
        if action.role == "replay":
            assert self.playback is not None, "replay keys exist only in a replay"
            self.playback.do(action.name)
        elif action.group == TAB_GROUP:
            self.show_screen(action.name)
        elif action.name == "adjacent-card":
            self.switch_overlay_item(-1 if key == "left" else 1)
        elif action.role == "operator":
            self._run_operator_action(action)
        else:
            self._display_actions[action.name]()

    def _open_inspector(self) -> None:
        """In a replay, go to the selected event instead, if there is one."""
        ui = self._store.ui
        if self.playback is not None and not ui.follow and self._dashboard.focused_pane() in LOG_PANES:
            self.playback.seek_to_line(ui.mode_state(LabState).selected_group_id[0])
        else:
            super()._open_inspector()

    def _run_operator_action(self, action: Action) -> None:
        """Run a key action that changes the cluster: send its command, or open the prompt that builds the command."""
        ui = self._store.ui
        view = self._store.view
        target_list = format_target(view, ui)
        match action.name:
            case "create-partition":
                self._preview_partition()
            case "pause":
                self._pause_prompt.open(target_list)
            case menu if menu in MENUS:
                choices = tuple((key, each.label) for key, each in menu_choices(menu, self._dialect.lab_kind).items())
                label = f"{menu} {target_list.replace(',', ' ')}:"
                self._store.dispatch(
                    r.PromptOpened(Prompt(menu, label, target_list, hints(MENU_HINT), choices=choices))
                )
            case "repeat":
                if self._last_command:
                    self.validate_and_send(self._last_command)
                else:
                    self._dashboard.show_toast("no previous command to repeat", bad=True)
            case "heal" if self._fault_ids_in_order():
                self._heal_selected_fault()
            case "command":
                self._command_line.open()
            case "tune" if view.tuning is not None:
                self._tuning_prompt.open(view.tuning)
            case "arm":
                self._toggle_keyboard_lock()
            case _ if command := command_of_key(action, view, ui):
                self._last_key = (name_servers(view, command), action.name)
                self.validate_and_send(command)
            case "apply-advice":
                self._dashboard.show_toast("nothing to apply: no pause needs a more tolerant setting", bad=True)

    def describe_response(self, response: CommandResponse) -> str:
        """Explain the effect of `w`, `i` or `h`, in case the user meant `W`, `I` or `H`."""
        command, action_name = self._last_key
        if command != response.command or action_name not in SHIFTED_KEYS:
            return ""
        self._last_key = ("", "")
        shifted = self._context.modes.for_key(SHIFTED_KEYS[action_name], self._store.ui)
        return describe_key_result(action_name, response, shifted)

    def _toggle_keyboard_lock(self) -> None:
        """Disable or re-enable the keys that inject faults."""
        self._store.dispatch(r.FlagToggled("armed"))
        self._dashboard.show_toast(
            "armed" if self._store.ui.armed else "disarmed: keys cannot inject faults; press ! to arm"
        )

    def _heal_selected_fault(self) -> None:
        fault_id = selected_fault_id(self._store.view, self._store.ui)
        if fault_id in self._store.view.faults:
            self.validate_and_send(f"heal {fault_id}")
            self._select_fault(0)  # so that the next press heals the next active fault
        else:
            self._dashboard.show_toast(f"#{fault_id} has ended: select an active fault, or press H", bad=True)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Return `ui` brought up to date with the cluster after a change. `before`, the previous state, is not used.

        Nodes that no longer exist are deselected. The description of what the undo key would do is refreshed, and so
        are the values in an open `tune` prompt.
        """
        view = self._store.view
        if ui.prompt is not None and ui.prompt.kind == tuning_prompt.TUNE_COMMAND and view.tuning is not None:
            prompt = tuning_prompt.build_prompt(ui.prompt.value, view.tuning)
            ui = ui if prompt == ui.prompt else replace(ui, prompt=prompt)
        ui = drop_missing_nodes(ui, view).with_mode_fields(
            LabState, undo_description=describe_undo(view, self._store.client_name)
        )
        if ui.screen == "live" and not is_topology_maximized(ui):
            ui = ui.with_mode_fields(LabState, shows_messages=False)
        return ui.with_mode_fields(
            LabState,
            has_had_fault=bool(view.faults or view.past_faults),
            has_zones=bool(view.zones),
            has_own_settings=bool(view.places.settings),
            unusable_actions=find_unusable_actions(view, ui),
            episode_reports=keep_episode_reports(view, ui.mode_state(LabState).episode_reports),
        )

    def resync(self) -> None:
        if self.rolling_trace is not None:
            self.rolling_trace.clear()

    # ---- clipboard, title and quit ----------------------------------------------------------------------------------

    def row_text(self) -> str:
        """Return the selected row in full, for the clipboard."""
        return format_selected_row(self._dashboard.focused_pane(), self._store.view, self._store.ui)

    def pane_text(self, lines: int) -> str:
        """Return the text to copy from the EVENTS pane: up to `lines` events, without truncation."""
        return (
            format_events(self._store.view, self._store.ui, lines) if self._dashboard.focused_pane() == "events" else ""
        )

    def title(self) -> str:
        status = summarize_lab(self._store.view)
        return f"{APP_NAME}: {status}" if status else APP_NAME

    def quit_notice(self) -> QuitNotice:
        """Return a warning if quitting would stop the lab, with the option to keep it running."""
        store = self._store
        sentence = describe_lab_stopped_by_quit(store.view, store.ui, store.client_name)
        if not sentence:
            return QuitNotice()
        keep = QuitOption(
            name="keep",
            key="k",
            label="Keep running",
            short_label="Keep",
            hint="keep the lab",
            explanation=store.ui.adapt_commands("Press k to keep the lab running; reconnect with faultline attach."),
            begin=lambda: self._dashboard.submit("keep"),
            is_done=lambda: store.view.kept,
        )
        return QuitNotice(sentence, keep)

    # ---- replay -----------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """In a replay, start polling the playback position. In a running lab, start watching for silence."""
        if isinstance(self._context.session, LiveSession):
            self._dashboard.set_interval(1, self._store.count_second)
        if self.playback is not None:
            self._dashboard.set_interval(PLAYBACK_PERIOD_S, self._repaint_if_replay_advanced)

    def position(self) -> PlaybackProgress | None:
        """Return the playback position, or None for a live lab."""
        return self.playback.position if self.playback is not None else None

    def _repaint_if_replay_advanced(self) -> None:
        """Repaint if the playback position or a search through the recording has advanced. Neither emits an event."""
        if self.playback is not None and self.playback.poll():
            self._dashboard.request_frame()

    # ---- recording indicator ----------------------------------------------------------------------------------------

    def _hide_recording_indicator_on_stop(self, batch: tuple[Event, ...]) -> None:
        if self._state.recording and any(
            isinstance(event, CommandDone) and event.outcome is CommandOutcome.RECORDING_STOPPED for event in batch
        ):
            self._store.dispatch(r.StateChanged(replace(self._state, recording=False)))

    # ---- commands ---------------------------------------------------------------------------------------------------

    def validate_and_send(self, text: str) -> None:
        """Validate a command and send it, after a confirmation if it would lose the quorum or data."""
        if _is_debugger_query(text):
            self._answer_query(text)
            return
        try:
            checked = validate_command(text, self._roster, self._dialect)
        except UsageError as error:
            self._dashboard.show_toast(str(error), bad=True)
            return
        ui = self._store.ui
        if ui.observer or (not ui.armed and checked.danger != NO_DANGER):
            self._dashboard.show_toast(rejection_message(ui), bad=True)
        elif checked.consequence:
            self._dashboard.confirm(
                checked.text, checked.consequence, checked.confirmation_text, partial(self.send, checked.text)
            )
        else:
            self.send(text)

    def _answer_query(self, text: str) -> None:
        """Open `why slow`, which needs no selected step. For any other question, say where to ask it."""
        reenactor = self._find_reenactor_for(text)
        if reenactor is None:
            self._dashboard.show_toast(self.debugger_query_hint)
            return
        try:
            command = parse_command(text, find_protocols(self._store.view.zones))
        except UsageError as error:
            self._dashboard.show_toast(str(error), bad=True)
            return
        assert isinstance(command, WhySlow), "the line begins with 'why slow'"
        reenactor.explain_slowness(command.zone, Exits(returns_to_lab=True))

    def _find_reenactor_for(self, text: str) -> Reenactor | None:
        if text.lower().split()[:2] != ["why", "slow"] or self._store.view.has_user_nodes:
            return None
        return find_reenactor(self._context)

    def send(self, text: str) -> None:
        """Send a command without confirmation."""
        self._last_command = text
        if text.lower().startswith(("rumor", "rumour")):  # show the new rumor, even if an older one was selected
            self._store.dispatch(r.StateChanged(replace(self._state, rumour_index=0)))
        self._dashboard.submit(text)

    # ---- prompts ----------------------------------------------------------------------------------------------------

    def _preview_partition(self) -> None:
        """Open the prompt that previews a partition and asks the user to confirm it."""
        try:
            text = build_partition_command(self._store.ui, self._roster)
            sides = preview_command(text, self._roster, self._dialect)
        except UsageError as error:
            self._dashboard.show_toast(str(error), bad=True)
            return
        self._open_partition_prompt(text, sides)

    def _open_partition_prompt(self, command: str, preview: tuple[PreviewLine, ...]) -> None:
        label = f"{command}   enter apply · e edit · esc cancel"
        self._store.dispatch(r.PromptOpened(Prompt("partition", label, command, preview)))

    def _handle_partition_key(self, prompt: Prompt, key: str, character: str) -> None:
        if key == "enter":
            self._store.dispatch(r.PromptClosed())
            self.validate_and_send(prompt.value)
        elif key == "e":
            self._command_line.open(prompt.value)

    def _handle_menu_key(self, prompt: Prompt, key: str, character: str) -> None:
        choice = menu_choices(prompt.kind, self._dialect.lab_kind).get(key)
        if choice is not None:
            self._command_line.open(choice.text.format(T=prompt.value))
        elif (prompt.kind, key) == ("disk", "k"):  # vi users press k to move up
            self._store.dispatch(r.PromptClosed())
            self.move_selection(-1)

    def open_command_line(self, text: str = "") -> None:
        self._command_line.open(text)

    def complete_command(self, text: str) -> list[str]:
        """Return the cluster commands that complete `text`. A read-only client gets none."""
        return complete(text, self._roster, self._dialect) if not self._store.ui.observer else []

    def format_usage(self, verb: Verb) -> str:
        return verb.usage

    def usage_hints(self, text: str) -> tuple[PreviewLine, ...]:
        """Return the completions, usage and predicted effect of a partly typed command."""
        if self._store.ui.observer:
            return hints("  ".join(SHELL_COMMANDS))
        if _is_debugger_query(text):
            return hints(_WHY_SLOW_USAGE if self._find_reenactor_for(text) else self.debugger_query_hint)
        roster = self._roster
        offers = [line[len(text) - len(_last_word(text)) :] for line in self.complete_command(text)]
        lines = hints("  ".join(offers)) if offers else ()
        dialect = self._dialect
        verb = find_verb(text, dialect)
        if verb is None:
            return lines
        lines += hints(f"{self.format_usage(verb)} — {verb.help}")
        try:
            sentence = predict_consequence(parse(text, dialect), roster, dialect)
            if sentence:
                return (PreviewLine(sentence, "warning"), *lines)
            return (*preview_command(text, roster, dialect), *lines)
        except UsageError as error:
            return (*lines, PreviewLine(str(error), "warning")) if " " in text.strip() else lines


def _is_debugger_query(text: str) -> bool:
    return text.lower().split()[:1] == ["why"]


def _last_word(text: str) -> str:
    return text.replace(",", " ").rsplit(" ", 1)[-1]
