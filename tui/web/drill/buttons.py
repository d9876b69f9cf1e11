"""Lists the buttons with which a member of a team drill works on a touch screen.

The footer of a phone has room for five keys, and its row is too low for a finger. The buttons offer every action.
"""

from typing import Final

from tui.modes.drill.state import CONSOLE_SCREEN
from tui.shell.action import Action
from tui.shell.mode import Footer
from tui.shell.mode_set import ModeSet
from tui.state import UiState
from tui.web.drill.view import TeamView
from tui.web.messages import Button

# The actions in the order of their buttons. A phone shows about nine at once, so the scored actions come first.
_ACTIONS: Final = (
    "start-drill",
    "close-page",
    "watch-responder",
    "show-overview",
    "show-console",
    "send-hint",
    "inject-fault",
    "toggle-pause",
    "add-note",
    "submit-dialog",
    "close-dialog",
    "previous-value",
    "next-value",
    "apply-and-stay",
    "write-detail",
    "write-summary",
    "unpin",
    "acknowledge",
    "severity",
    "status-update",
    "answer",
    "search",
    "pin-line",
    "diagnose",
    "mitigate",
    "resolve",
    "roll-back",
    "all-lines",
    "list-pins",
    "restart-process",
    "hint",
    "service",
    "drill-command",
    "team-page",
    "help",
)
_DEBRIEF_ACTIONS: Final = ("next-pane", "last-pane", *_ACTIONS)
# These stay in place while they are unavailable, so that no other button moves under a finger.
_FIXED_ACTIONS: Final = frozenset(
    {"acknowledge", "severity", "status-update", "answer", "search", "pin-line", "diagnose", "resolve", "list-pins"}
)
_PROMPT_ACTIONS: Final = frozenset(
    {
        "status-update",
        "answer",
        "search",
        "write-detail",
        "write-summary",
        "drill-command",
        "send-hint",
        "inject-fault",
        "add-note",
    }
)
# Where the footer's label covers two keys, or is unclear beside the other buttons.
_LABELS: Final = {"previous-value": "Previous value", "next-pane": "Next pane", "last-pane": "Previous"}
_KEY_LABELS: Final = {"previous-value": "←"}
_CHARACTERS: Final = {"slash": "/", "colon": ":", "question_mark": "?", "space": " "}
_PROMPT_BUTTONS: Final = (Button("enter", "enter", "Submit"), Button("escape", "esc", "Cancel"))


def list_buttons(modes: ModeSet, view: TeamView, ui: UiState) -> tuple[Button, ...]:
    """Return a button for each action that the member's keys offer in the state `ui`."""
    if ui.prompt is not None:
        return _PROMPT_BUTTONS
    footer = modes.current(ui).footer(ui)
    buttons: list[Button] = []
    for name in _ACTIONS if ui.screen == CONSOLE_SCREEN else _DEBRIEF_ACTIONS:
        action = modes.by_name.get(name)
        if action is None or modes.for_key(action.keys[0], ui) is not action:
            continue
        if name == "watch-responder":
            for key, responder in zip(action.keys, view.responders, strict=False):
                buttons.append(Button(key, key, responder.member.name))
        elif name in _FIXED_ACTIONS or name not in footer.hidden:
            buttons.append(_build_button(action, footer))
    return tuple(buttons)


def _build_button(action: Action, footer: Footer) -> Button:
    key = action.keys[0]
    footer_labels = footer.labels.get(action.name, (action.label,))
    return Button(
        key=_CHARACTERS.get(key, key),
        key_label=_KEY_LABELS.get(action.name, action.key_label),
        label=_LABELS.get(action.name, footer_labels[0]),
        is_enabled=action.name not in footer.hidden,
        opens_prompt=action.name in _PROMPT_ACTIONS,
    )
