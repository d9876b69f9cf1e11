"""The keys and footer of the timeline, the screen that shows the messages between user-supplied nodes.

The timeline reuses the debugger's navigation keys, and adds *interception* keys. With these, the user can hold a
message back from its receiver, and then deliver, drop, delay, duplicate or edit it.
"""

from msgspec.structs import replace

from tui.modes.debugger import keys as debugger_keys
from tui.modes.debugger.picture_keys import TOGGLE_LOGS
from tui.modes.debugger.state import DebuggerState, RunSource
from tui.modes.own.keys import with_descriptions
from tui.modes.own.state import InterceptionState
from tui.shell.action import Action
from tui.shell.keys import FOOTER_TAIL_PRIORITIES
from tui.shell.mode import Footer
from tui.state import UiState

HELP_HEADING_BY_GROUP = {"interception": "Intercept messages", **debugger_keys.HELP_HEADING_BY_GROUP}

# Help texts that replace the debugger's, by action name.
_DESCRIPTIONS = {
    "timeline": "Show the messages and their causes, and deliver, drop or edit held messages.",
    "why-suspected": "Explain the selected event or node, or else the failed check or the latest leader change. "
    "Press W again for the next question, and esc to go back.",
    "search-run": "Search for a value or text in message bodies, a type or an event: '17', '17 lost', "
    "'gossip from n1 to n2', 'leader', 'crash'.",
    "debug-command": "Type a query (to, find, why, show, export) or a lab command, such as hold, break or partition.",
}
# A footer shows groups of key hints, with a separator between groups. Each group is a dict that maps an action's name
# to its priority. When the terminal is too narrow for all hints, those with priority 0 are dropped last.
# The default footer.
_NAVIGATION_FOOTER = (
    {"create-partition": 6, "heal-all": 6, "freeze": 2, "final-check": 7},
    {
        "search-run": 1,
        "next-match": 3,
        "why-selected": 1,
        "to-cause": 2,
        "to-effect": 3,
        "open-row": 4,
        "select-previous-message": 7,
    },
    {"hold-type": 4, "break-on-type": 5, "step-message": 5, "debug-command": 3},
    FOOTER_TAIL_PRIORITIES,
)
# The footer while the selected message awaits delivery, because the user has held it or has frozen the cluster.
_INTERCEPTION_FOOTER = (
    {
        "deliver-message": 0,
        "deliver-all": 3,
        "drop-held": 0,
        "edit-message": 1,
        "delay-message": 2,
        "duplicate-message": 4,
    },
    {"step-message": 2, "freeze": 3},
    {"select-previous-message": 5, "why-selected": 4, "debug-command": 5},
    FOOTER_TAIL_PRIORITIES,
)


def _build_interception_action(
    name: str, keys: tuple[str, ...], label: str, description: str, key_label: str = ""
) -> Action:
    return Action(
        name=name,
        scope="interception",
        keys=keys,
        key_label=key_label or keys[0],
        group="interception",
        label=label,
        description=description,
        role="operator",
        danger_override="reversible",
    )


_OPEN_PDB = Action(
    name="open-pdb",
    scope="debugger",
    keys=("D", "shift+d"),
    key_label="D",
    group="debugger",
    label="pdb/gdb",
    description="Rerun the program, and stop in its code at the selected step, in pdb, gdb or Node.js's inspector. "
    "Needs faultline debug REPRO PROGRAM.",
    keywords="source debugger, breakpoint",
)
# In the dashboard, the same key opens the Raft screen.
_TOGGLE_LOGS = replace(
    TOGGLE_LOGS,
    scope="edit-run",
    description="Show or hide the logs, terms and votes that the nodes have reported at the selected step.",
)
_SHOW_STORY = Action(
    name="show-story",
    scope="edit-run",
    keys=("s",),
    key_label="s",
    group="debugger",
    label="Story",
    description="Show the story of the failure. Press ↑ ↓ or click a line to jump to its step.",
)
_TOGGLE_LOG_LINES = Action(
    name="toggle-log-lines",
    scope="edit-run",
    keys=("l",),
    key_label="l",
    group="debugger",
    label="Log lines",
    description="Unfold or fold the servers' log lines.",
)
# The debugger for a simulated run of the user's program has the keys for branches, and none for interception.
PROGRAM_DEBUGGER_ACTIONS = (
    *with_descriptions(
        (action for action in debugger_keys.ACTIONS if action.name not in ("columns-of-voters", "ask-what-if")),
        {"search-run": _DESCRIPTIONS["search-run"]},
    ),
    _OPEN_PDB,
    _TOGGLE_LOGS,
    _SHOW_STORY,
    _TOGGLE_LOG_LINES,
)
ACTIONS = (
    *with_descriptions(
        (
            action
            for action in debugger_keys.ACTIONS
            if action.scope != "edit-run" and action.name != "columns-of-voters"
        ),
        _DESCRIPTIONS,
    ),
    _OPEN_PDB,
    _TOGGLE_LOGS,
    _SHOW_STORY,
    _TOGGLE_LOG_LINES,
    _build_interception_action(
        "hold-type", ("h",), "Hold", "Hold new messages that match the selected one. The lab keeps running."
    ),
    _build_interception_action(
        "break-on-type", ("b",), "Break", "Freeze the lab before the next message that matches the selected one."
    ),
    _build_interception_action(
        "step-message",
        ("s",),
        "Step",
        "While the lab is frozen, deliver the next message and let the receiver process it.",
    ),
    _build_interception_action(
        "deliver-message", ("r",), "Deliver", "Release the selected held message to its receiver."
    ),
    _build_interception_action(
        "deliver-all", ("R", "shift+r"), "Deliver all", "Release all held messages. Hold rules stay active."
    ),
    _build_interception_action("drop-held", ("d",), "Drop", "Drop the selected held message."),
    _build_interception_action("delay-message", ("l",), "Delay", "Deliver the selected held message after a delay."),
    _build_interception_action(
        "duplicate-message", ("plus",), "Duplicate", "Deliver a copy of a held or recent message.", "+"
    ),
    _build_interception_action(
        "edit-message", ("E", "shift+e"), "Edit", "Edit a field in the body of the selected held message."
    ),
)


def scopes(ui: UiState) -> frozenset[str]:
    """Return the active scopes. The "interception" scope requires a running cluster."""
    shared = debugger_keys.scopes(ui)
    return shared | {"interception"} if ui.mode_state(DebuggerState).source is RunSource.LIVE else shared


def footer(ui: UiState) -> Footer:
    """Return the key hints for the bottom row: interception keys if they apply to the selection, else navigation."""
    can_intercept = ui.mode_state(InterceptionState).selects_waiting_message and not ui.observer
    groups = _INTERCEPTION_FOOTER if can_intercept else _NAVIGATION_FOOTER
    return Footer(debugger_keys.add_back_key(groups, ui))
