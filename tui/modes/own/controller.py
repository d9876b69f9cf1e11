"""Handles the dashboard's keys in `faultline own`.

The base class, `LabController`, handles typed commands and most keys of the Live and Faults screens. This module adds
two scrollable panes (a node's stderr and the checker's results), and a key that ends the run with the final checks.
"""

import re
from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from cluster.commands import Roster, resolve
from cluster.commands.targets import CLIENT
from cluster.commands.verb import Verb
from cluster.core.errors import UsageError
from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.traffic import PHASE_FAILED, PHASE_FINISHING, PHASE_RUNNING, PhaseChanged
from cluster.telemetry.events import Event
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.lab.controller import LabController
from tui.modes.lab.copy_text import format_events, format_selected_row
from tui.modes.lab.panes.fault_preview import preview_command, target_nodes
from tui.modes.lab.panes.live.nodes import nodes_in_display_order
from tui.modes.lab.panes.log_lines import filtered_groups, group_id_after_move
from tui.modes.lab.reducer import LogGroupSelected
from tui.modes.lab.state import LabState
from tui.modes.own.keys import NEEDS_BY_KEY, list_hidden_actions
from tui.modes.own.node_states import with_node_states
from tui.modes.own.panes import checker, inspector, links, requests, spread, stderr, suspicion
from tui.modes.own.panes.topology import UserNodeSceneBuilder
from tui.modes.own.preceding import choose_line
from tui.modes.own.server_names import with_server_names
from tui.modes.own.state import ScrollState, ServerKeysState, SpreadState
from tui.modes.own.view import describe_verdict
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import APP_NAME, Click, Context, QuitNotice
from tui.shell.input.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.state import Prompt, UiState
from tui.widgets.drawing.spans import text_of

FINAL_CHECK_WARNING = "This ends the run: all faults are healed, the workload stops, and the final checks run."
# Two commands disconnect servers from each other. `partition` stalls their TCP connections. `reject` resets the
# connections and refuses new ones.
_DISCONNECT_COMMAND_BY_ACTION = {"create-partition": "partition", "reject": "reject"}
# The number of voters needed to partition off a minority. With fewer, the default partition isolates the leader.
_VOTERS_FOR_MINORITY = 3
_COPY_RENDERER_BY_PANE = {
    "links": links.rows,
    "requests": requests.rows,
    "checker": checker.rows,
    "wave": spread.rows,
    "phi": suspicion.rows,
}
_CONSENSUS_WORDS = {"to", "leader", "followers", "minority", "majority"}
_EVENT_PANES = ("story", "events", "journal", "faultlist")


class UserNodeController(LabController):
    scene_builder = UserNodeSceneBuilder

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        store = context.store
        self._display_actions["older-rumour"] = partial(self._select_value, -1)
        self._display_actions["newer-rumour"] = partial(self._select_value, 1)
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
        if action.name == "built-in-only":
            self._dashboard.show_toast(NEEDS_BY_KEY[key])
        elif action.name != "final-check":
            super().run_action(action, key)
        elif self._store.view.traffic.phase == PHASE_RUNNING:
            self._dashboard.confirm("finish", FINAL_CHECK_WARNING, "", partial(self.send, "finish"))
        else:
            self.send("finish")  # the response explains why there is nothing to finish

    def _select_value(self, offset: int) -> None:
        """Select an older or newer broadcast value, and show its spread."""
        values = list(self._store.view.traffic.spreads.by_value)
        if (value := spread.selected_value(self._store.view, self._store.ui)) is not None:
            index = min(max(0, values.index(value) + offset), len(values) - 1)
            self._store.dispatch(r.StateChanged(SpreadState(values[index])))
        self._store.set_ui_fields(screen="gossip", pane=1)

    def _nodes_in_order(self) -> tuple[NodeId, ...]:
        return tuple(nodes_in_display_order(with_node_states(self._store.view), self._store.ui))

    def handle_escape(self) -> bool:
        ui = self._store.ui
        if ui.screen == "gossip" and not ui.zoom and ui.mode_state(SpreadState).value is not None:
            self._store.dispatch(r.StateChanged(SpreadState()))
        else:
            return super().handle_escape()
        return True

    # ---- scrolling --------------------------------------------------------------------------------------------------

    def move_selection(self, by: int) -> None:
        """Move the selection down by `by` rows. The STDERR and CHECKER panes have no selection, and scroll instead."""
        if self._dashboard.focused_pane() in ("stderr", "checker"):
            self.scroll_up(-by)
        else:
            super().move_selection(by)

    def scroll_up(self, lines: int) -> None:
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
        view = with_server_names(self._store.view)
        if pane in _EVENT_PANES:
            return format_selected_row(pane, view, self._store.ui)
        rows = _COPY_RENDERER_BY_PANE.get(pane, inspector.rows)
        return text_of(rows(view, self._store.ui, COPY_WIDTH, COPY_LINES_MAX))

    def pane_text(self, lines: int) -> str:
        """Return the text to copy from the focused pane.

        For STDERR, return the `lines` lines that end at the scroll position, without wrapping or truncation.
        """
        match self._dashboard.focused_pane():
            case "stderr":
                return "\n".join(line.text for line in stderr.visible_lines(self._store.view, self._store.ui)[-lines:])
            case "events":
                return format_events(with_server_names(self._store.view), self._store.ui, lines)
        return ""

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


class ServersController(UserNodeController):
    """Shows server names in prompts, and adds the keys that disconnect servers."""

    debugger_query_hint = "The :why command is not available for servers. Press W to see what preceded an event."

    def start_trace(self) -> None:
        """Do nothing, because servers have no message timeline."""

    def run_action(self, action: Action, key: str = "") -> None:
        """Run a key binding. The keys that disconnect servers open a preview first."""
        if action.name in _DISCONNECT_COMMAND_BY_ACTION:
            self._preview_disconnect(_DISCONNECT_COMMAND_BY_ACTION[action.name])
        elif action.name == "why-suspected":
            self._show_preceding()
        elif action.name == "degrade" and len(self._store.view.servers) == 1:
            super().run_action(replace(action, name="clients"), key)
        else:
            super().run_action(action, key)

    def _show_preceding(self) -> None:
        view = with_server_names(self._store.view)
        if line := choose_line(view, self._store.ui, self._dashboard.focused_pane()):
            self._dashboard.open("preceding", view, line)
        else:
            self._dashboard.show_toast("W applies to a new leader or a suspicion: select one in EVENTS, or cause one")

    def _preview_disconnect(self, verb: str) -> None:
        """Open a prompt that previews a `partition` or `reject` command and asks the user to confirm it."""
        roster = self._roster
        try:
            sides = f"{','.join(self._servers_to_disconnect(roster))} | rest"
            preview = preview_command(f"partition {sides}", roster, self._dialect)
        except UsageError as error:
            self._dashboard.show_toast(name_servers(self._store.view, str(error)), bad=True)
            return
        self._open_partition_prompt(f"{verb} {sides}", preview)

    def _servers_to_disconnect(self, roster: Roster) -> Sequence[NodeId]:
        """Return the marked servers, or else a minority that includes the leader. A single server has only clients."""
        if len(roster.nodes) == 1:
            return (CLIENT,)
        if self._state.marked_nodes:
            return sorted_by_number(self._state.marked_nodes)
        if len(roster.voters) >= _VOTERS_FOR_MINORITY:
            return sorted_by_number(resolve(("minority",), roster))
        return (roster.leader or self._state.selected_node,)

    def _move_log_selection(self, offset: int) -> None:
        ui = self._store.ui
        groups = filtered_groups(with_server_names(self._store.view), ui)
        self._store.dispatch(LogGroupSelected(group_id_after_move(groups, ui, offset)))

    def click(self, click: Click) -> None:
        """Select the server whose name is nearest to the click."""
        nodes = {server.name: server.node for server in self._store.view.servers}
        words = [word for word in re.finditer(r"[\w-]+", click.text) if word[0] in nodes]
        if words and click.pane != "faultlist":  # there, the text identifies the fault
            nearest = min(words, key=lambda word: abs(word.start() - click.column))
            click = click._replace(text=nodes[nearest[0]])
        super().click(click)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Adapt the footer and any open prompt to the servers. Called after each change of the UI state."""
        ui = ui.with_mode_fields(ServerKeysState, hidden_actions=list_hidden_actions(self._store.view.servers))
        if ui.prompt is not None and (prompt := self._adapt_prompt_to_servers(ui.prompt)) != ui.prompt:
            ui = replace(ui, prompt=prompt)
        return super().reconcile(before, ui)

    def _adapt_prompt_to_servers(self, prompt: Prompt) -> Prompt:
        """Replace node IDs with server names in a prompt, except in text that the user has typed."""
        view = self._store.view
        prompt = replace(
            prompt, preview=tuple(line._replace(text=name_servers(view, line.text)) for line in prompt.preview)
        )
        if prompt.is_line:
            return prompt
        return replace(prompt, label=name_servers(view, prompt.label), value=name_servers(view, prompt.value))

    def row_text(self) -> str:
        """Return the selected row for the clipboard. For servers, that is their client addresses."""
        if self._dashboard.focused_pane() not in ("topology", "nodes"):
            return super().row_text()
        view = self._store.view
        selected = target_nodes(view, self._store.ui)
        return ",".join(filter(None, (each.faultable_address for each in view.servers if each.node in selected)))


class ApplicationController(ServersController):
    """Keeps leaders and majorities out of the prompts."""

    debugger_query_hint = "The :why command is not available for servers."

    def complete_command(self, text: str) -> list[str]:
        return [line for line in super().complete_command(text) if line.split()[-1] not in _CONSENSUS_WORDS]

    def format_usage(self, verb: Verb) -> str:
        return "expect T [not] up|paused|down within 2s|for 5s" if verb.verb == "expect" else verb.usage
