"""The keys and footer of the timeline: the debugger's navigation, and the keys that intercept single messages."""

from __future__ import annotations

from tui.modes.debugger import keys as debugger_keys
from tui.modes.debugger.state import DebuggerState
from tui.modes.own.keys import redescribe
from tui.modes.own.state import InterceptionState
from tui.shell.action import Action
from tui.shell.keys import GENERAL_KEYS
from tui.shell.mode import Footer
from tui.state import UiState

TOPICS = {"interception": "Intercept messages", **debugger_keys.TOPICS}

_DESCRIPTIONS = {
    "time": "Show the messages and their causes, and deliver, drop or edit held messages.",
    "search-run": "Search for a value or text in message bodies, a type or an event: '17', '17 lost', "
    "'gossip from n1 to n2', 'leader', 'crash'.",
    "debug-command": "Type a query (to, find, why, show, export) or a lab command, such as hold, break or partition.",
}
_NAVIGATION_FOOTER = (
    {"cut": 6, "heal-all": 6, "freeze": 2, "final-check": 7},
    {"search-run": 1, "next-hit": 3, "why-this": 1, "to-cause": 2, "to-effect": 3, "open-row": 4, "time-back": 7},
    {"hold-type": 4, "break-on-type": 5, "step-message": 5, "debug-command": 3},
    GENERAL_KEYS,
)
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


def _interception(name: str, keys: tuple[str, ...], label: str, description: str, key_label: str = "") -> Action:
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
    *redescribe(
        (
            action
            for action in debugger_keys.ACTIONS
            if action.scope in ("tabs", "debugger") and action.name != "columns-of-voters"
        ),
        _DESCRIPTIONS,
    ),
    _interception("hold-type", ("h",), "Hold", "Hold new messages that match the selected one. The lab keeps running."),
    _interception(
        "break-on-type", ("b",), "Break", "Freeze the lab before the next message that matches the selected one."
    ),
    _interception(
        "step-message",
        ("s",),
        "Step",
        "While the lab is frozen, deliver the next message and let the receiver process it.",
    ),
    _interception("deliver-message", ("r",), "Deliver", "Release the selected held message to its receiver."),
    _interception("deliver-all", ("R", "shift+r"), "Deliver all", "Release all held messages. Hold rules stay active."),
    _interception("drop-held", ("d",), "Drop", "Drop the selected held message."),
    _interception("delay-message", ("l",), "Delay", "Deliver the selected held message after a delay."),
    _interception("duplicate-message", ("plus",), "Duplicate", "Deliver a copy of a held or recent message.", "+"),
    _interception("edit-message", ("E", "shift+e"), "Edit", "Edit a field in the body of the selected held message."),
)


def scopes(ui: UiState) -> frozenset[str]:
    """Return the debugger's scopes without its branch keys. A live lab also has the interception keys."""
    shared = debugger_keys.scopes(ui) - {"branches"}
    return shared | {"interception"} if ui.of(DebuggerState).source == "lab" else shared


def footer(ui: UiState) -> Footer:
    is_waiting = ui.of(InterceptionState).is_waiting_selected and not ui.observer
    return Footer(_WAITING_FOOTER if is_waiting else _NAVIGATION_FOOTER)
