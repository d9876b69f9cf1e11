"""Registers the screen, panes, keys and help of an application's debugger."""

from msgspec.structs import replace

from tui.modes.debugger.keys import unavailable_actions
from tui.modes.own.keys import with_descriptions
from tui.modes.own.main_keys import PACKET_KEYS, REQUEST_KEYS
from tui.modes.own.mode import ProgramDebuggerMode
from tui.modes.own.request_debugger.controller import RequestDebuggerController
from tui.modes.own.request_debugger.state import RequestsState
from tui.shell.action import Action
from tui.shell.controller import Context
from tui.shell.keys import FOOTER_TAIL_PRIORITIES
from tui.shell.mode import Footer, ModeHelp
from tui.state import UiState
from tui.widgets.legend import Legend, Symbol

_DESCRIPTIONS = {
    "select-previous-message": "Select the previous (← or comma) or next (→ or period) request, or packet.",
    "select-next-message": "Select the next request, or packet.",
    "open-row": "Show the selection in full, with more of the logs, or expand collapsed packets. Press esc to close.",
    "to-cause": "Jump from a response to its request.",
    "to-effect": "Jump from a request to its response.",
    "why-selected": "List the caller's last requests before the selected one. At a failed check, show the story.",
    "next-match": "Jump to the next (n) or previous (N) match. With no search, jump to a fault, an exit or a check.",
    "search-run": "Search the requests, their results and the logs: 'R1059', 'POST from worker', 'lost', 'crash'.",
    "columns-by-side": "In the timeline of packets, sort the programs by partition side or by number.",
    "toggle-log-lines": "Show or hide the programs' log lines between the rows.",
    "debug-command": "Type a debugger command: to, find, why, requests, drop fault 1, export. Press tab to complete.",
}
_ACTIONS = (
    Action(
        name="toggle-following",
        scope="edit-run",
        keys=("f",),
        key_label="f",
        group="debugger",
        label="Follow",
        description="Show all requests, or only those with the ID that the failed check names and those of its story.",
    ),
    Action(
        name="toggle-packets",
        scope="edit-run",
        keys=("p",),
        key_label="p",
        group="debugger",
        label="Packets",
        description="Switch between the requests and the timeline of all steps, which has a repro's packets.",
    ),
)
_FOOTER = (
    {"select-previous-message": 0, "open-row": 4, "why-selected": 2, "search-run": 1, "next-match": 4},
    {"show-story": 0, "toggle-log-lines": 1, "toggle-packets": 3},
    {"compare-branches": 5, "leave-branch-or-undo": 5, "open-pdb": 4, "debug-command": 3},
    FOOTER_TAIL_PRIORITIES,
)
_LEGEND: Legend = {
    "Requests": [
        Symbol("▸", "marked", "selected row"),
        Symbol("↑ ↓", "key", "more rows above or below"),
        Symbol("─▶", "text", "request; a prompt result follows →"),
        Symbol("─▶", "warn", "error, or a write that was undone"),
        Symbol("◀┄", "text", "later response, when it arrives"),
        Symbol("╳┄", "cut", "response that the caller never got"),
        Symbol("✖", "bad", "failed check"),
    ],
    "Programs": [
        Symbol("█", "paused", "paused"),
        Symbol("╎", "dead", "down"),
        Symbol("●", "text", "restarts, resumes or finishes"),
    ],
    "Time bar": [Symbol("┼ ●", "title", "fault, selected row")],
}


def _list_actions() -> tuple[Action, ...]:
    actions = {each.name: each for each in with_descriptions(ProgramDebuggerMode.actions, _DESCRIPTIONS)}
    actions["select-previous-message"] = replace(actions["select-previous-message"], key_label="← →", label="Request")
    actions["select-next-message"] = replace(actions["select-next-message"], key_label="→", label="Next request")
    return (*_ACTIONS, *actions.values())


class RequestDebuggerMode(ProgramDebuggerMode):
    """The debugger for a repro or a recording that has an application's requests."""

    screens = {"timeline": "tui.modes.own.request_debugger.screen:RequestDebuggerScreen"}
    panes = {
        **ProgramDebuggerMode.panes,
        "diagram": "tui.modes.own.request_debugger.panes.picture",
        "other_branch": "tui.modes.own.request_debugger.panes.other_branch",
        "message": "tui.modes.own.request_debugger.panes.details",
        "debugger_why": "tui.modes.own.request_debugger.panes.logs",
    }
    actions = _list_actions()

    def create_controller(self, context: Context) -> RequestDebuggerController:
        return RequestDebuggerController(context, self._run)

    def footer(self, ui: UiState) -> Footer:
        return Footer(_FOOTER, unavailable_actions(ui))

    def help(self, ui: UiState) -> ModeHelp:
        if ui.mode_state(RequestsState).shows_packets:
            return super().help(ui)._replace(main_keys=PACKET_KEYS)
        return ModeHelp(_LEGEND, hidden=(*unavailable_actions(ui), "drop-message"), main_keys=REQUEST_KEYS)
