"""Key handling for a lab of real servers, such as etcd.

Internally, each server has a node ID such as n1. Prompts and copied text show the server's configured name instead.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from msgspec.structs import replace

from cluster.commands import Roster, resolve
from cluster.core.errors import UsageError
from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.server_names import name_servers
from tui.modes.lab.copy_text import format_events, format_selected_row
from tui.modes.lab.panes.fault_preview import preview_command, target_nodes
from tui.modes.lab.panes.log_lines import filtered_groups, group_id_after_move
from tui.modes.lab.reducer import LogGroupSelected
from tui.modes.own.controller import UserNodeController
from tui.modes.own.panes import checker
from tui.modes.own.servers.names import with_server_names
from tui.modes.own.servers.panes import links
from tui.shell.action import Action
from tui.shell.controller import Click
from tui.shell.copying import COPY_LINES_MAX, COPY_WIDTH
from tui.state import Prompt, UiState
from tui.widgets.drawing.spans import text_of

# Two commands disconnect servers from each other. `partition` stalls their TCP connections. `reject` resets the
# connections and refuses new ones.
_DISCONNECT_COMMAND_BY_ACTION = {"create-partition": "partition", "reject": "reject"}
# The number of voters needed to partition off a minority. With fewer, the default partition isolates the leader.
_VOTERS_FOR_MINORITY = 3
# The panes that are copied whole, each with the function that renders it.
_COPY_RENDERER_BY_PANE = {"links": links.rows, "checker": checker.rows}


class ServersController(UserNodeController):
    """Adapts the controller for user-written nodes to real servers, whose traffic faultline does not decode."""

    debugger_query_hint = "The :why command is not available for servers: faultline does not decode their traffic."

    def start_trace(self) -> None:
        """Do nothing, because servers have no message timeline."""

    def run_action(self, action: Action, key: str = "") -> None:
        """Run a key binding. The keys that disconnect servers open a preview first."""
        if action.name in _DISCONNECT_COMMAND_BY_ACTION:
            self._preview_disconnect(_DISCONNECT_COMMAND_BY_ACTION[action.name])
        else:
            super().run_action(action, key)

    def _preview_disconnect(self, verb: str) -> None:
        """Open a prompt that previews a `partition` or `reject` command and asks the user to confirm it."""
        roster = self._roster
        try:
            sides = f"{','.join(sorted_by_number(self._servers_to_disconnect(roster)))} | rest"
            preview = preview_command(f"partition {sides}", roster, self._dialect)
        except UsageError as error:
            self._dashboard.show_toast(name_servers(self._store.view, str(error)), bad=True)
            return
        self._open_partition_prompt(f"{verb} {sides}", preview)

    def _servers_to_disconnect(self, roster: Roster) -> Sequence[NodeId]:
        """Return the servers that the user has marked, or else a minority that includes the leader."""
        if self._state.marked_nodes:
            return self._state.marked_nodes
        if len(roster.voters) >= _VOTERS_FOR_MINORITY:
            return resolve(("minority",), roster)
        return (roster.leader or self._state.selected_node,)

    def _move_log_selection(self, offset: int) -> None:
        ui = self._store.ui
        groups = filtered_groups(with_server_names(self._store.view), ui)
        self._store.dispatch(LogGroupSelected(group_id_after_move(groups, ui, offset)))

    def click(self, click: Click) -> None:
        """Select the server whose name is nearest to the click."""
        nodes = {server.name: server.node for server in self._store.view.servers}
        words = [word for word in re.finditer(r"[\w-]+", click.text) if word[0] in nodes]
        if words:
            nearest = min(words, key=lambda word: abs(word.start() - click.column))
            click = click._replace(text=nodes[nearest[0]])
        super().click(click)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        """Adapt the open prompt, if any, to servers. Called after each change of the UI state from `before` to `ui`."""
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
        """Return the selected row for the clipboard. In the SERVERS pane, return the servers' client addresses."""
        view = with_server_names(self._store.view)
        ui = self._store.ui
        pane = self._dashboard.focused_pane()
        if pane == "nodes":
            selected = target_nodes(view, ui)
            return ",".join(filter(None, (each.client_address for each in view.servers if each.node in selected)))
        if pane in _COPY_RENDERER_BY_PANE:
            return text_of(_COPY_RENDERER_BY_PANE[pane](view, ui, COPY_WIDTH, COPY_LINES_MAX))
        return super().row_text() if pane == "stderr" else format_selected_row(pane, view, ui)

    def pane_text(self, lines: int) -> str:
        """Return up to `lines` lines of the focused pane for the clipboard, with server names in the events."""
        if self._dashboard.focused_pane() == "events":
            return format_events(with_server_names(self._store.view), self._store.ui, lines)
        return super().pane_text(lines)
