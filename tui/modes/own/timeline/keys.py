"""Declares the keys of the timeline, the screen that shows the messages between a user's own nodes.

The timeline reuses the debugger's navigation keys, and adds *interception* keys. With these, the user can *hold* a
message, which keeps it from its receiver, and then deliver, drop, delay, duplicate or edit it.

An *action* is a key binding, and the *footer* is the row of key hints at the bottom of the screen.
"""

from __future__ import annotations

from tui.modes.debugger import keys as debugger_keys
from tui.modes.debugger.state import DebuggerState
from tui.modes.own.keys import with_descriptions
from tui.modes.own.state import InterceptionState
from tui.shell.action import Action
from tui.shell.keys import GENERAL_KEYS
from tui.shell.mode import Footer
from tui.state import UiState

TOPICS = {"interception": "Intercept messages", **debugger_keys.TOPICS}

# Help texts that replace the debugger's, by action name. "time" is the action that opens the timeline.
_DESCRIPTIONS = {
    "time": "Show the messages and their causes, and deliver, drop or edit held messages.",
    "search-run": "Search for a value or text in message bodies, a type or an event: '17', '17 lost', "
    "'gossip from n1 to n2', 'leader', 'crash'.",
    "debug-command": "Type a query (to, find, why, show, export) or a lab command, such as hold, break or partition.",
}
# The default footer, in groups. Each maps action names to priorities: a narrow terminal keeps the lowest numbers.
_NAVIGATION_FOOTER = (
    {"cut": 6, "heal-all": 6, "freeze": 2, "final-check": 7},
    {"search-run": 1, "next-hit": 3, "why-this": 1, "to-cause": 2, "to-effect": 3, "open-row": 4, "time-back": 7},
    {"hold-type": 4, "break-on-type": 5, "step-message": 5, "debug-command": 3},
    GENERAL_KEYS,
)
# The footer while the selected message is held, or is in flight in a frozen lab.
_WAITING_FOOTER = (
    {
        "deliver-message": 0,
        "deliver-all": 3,
        "drop-held": 0,
        "edit-message": 1,
        "delay-message": 2,
        "duplicate-message": 4,
    },
    {"step-message": 2, "freeze": 3},
    {"time-back": 5, "why-this": 4, "debug-command": 5},
    GENERAL_KEYS,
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


ACTIONS = (
    *with_descriptions(
        (
            action
            for action in debugger_keys.ACTIONS
            if action.scope in ("tabs", "debugger") and action.name != "columns-of-voters"
        ),
        _DESCRIPTIONS,
    ),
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
    """Return the names of the active scopes. A *scope* is a set of actions that are enabled together.

    The debugger's scopes apply, except the one for the branches of a simulation. The "interception" scope is active
    only while the nodes are running, and not in a recording.
    """
    shared = debugger_keys.scopes(ui) - {"branches"}
    return shared | {"interception"} if ui.of(DebuggerState).source == "lab" else shared


def footer(ui: UiState) -> Footer:
    is_waiting = ui.of(InterceptionState).is_waiting_selected and not ui.observer
    return Footer(_WAITING_FOOTER if is_waiting else _NAVIGATION_FOOTER)
