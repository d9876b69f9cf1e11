"""Lists what each participant of a team drill may do in their console.

`ALLOWED_ACTIONS` has the actions for each role, such as responder or observer. `ALLOWED_QUERIES` has the read-only
commands that a responder may type.

A console is built from the listed actions only, so a key that is added to the dashboard later does nothing in a browser
until it is listed here. In addition, `drill.engine.team` checks the role for every command that changes the drill.
"""

from collections.abc import Mapping
from typing import Final

from scenarios.drill.model.team import Role

# The actions that affect only the user's own console, not the drill.
_READING: Final = frozenset(
    {
        "up",
        "down",
        "scroll-up",
        "scroll-down",
        "first-line",
        "newest",
        "next-pane",
        "last-pane",
        "zoom",
        "back",
        "help",
        "service",
        "search",
        "follow",
        "previous-batch",
        "next-batch",
        "all-lines",
        "list-pins",
        "submit-dialog",
        "close-dialog",
        "team-page",
        "close-page",
    }
)
_RESPONDING: Final = _READING | {
    "acknowledge",
    "diagnose",
    "select-root-cause",
    "write-detail",
    "write-summary",
    "mitigate",
    "previous-value",
    "next-value",
    "apply-and-stay",
    "pin-line",
    "unpin",
    "restart-process",
    "roll-back",
    "hint",
    "drill-command",
}
ALLOWED_ACTIONS: Final[Mapping[Role, frozenset[str]]] = {
    Role.OBSERVER: _READING,
    Role.RESPONDER: _RESPONDING,
    Role.COMMANDER: _RESPONDING | {"severity", "select-severity", "status-update", "answer", "resolve", "start-drill"},
    Role.INSTRUCTOR: _READING
    | {
        "start-drill",
        "show-overview",
        "show-console",
        "watch-responder",
        "send-hint",
        "inject-fault",
        "add-note",
        "toggle-pause",
    },
}
# A server drill's consoles omit these keys. `drill.engine.host_access` would deny their commands.
OPERATOR_ACTIONS: Final = frozenset({"open-shell", "restart-process", "roll-back", "mitigate"})
# The commands at a responder's `:` prompt that only open a pane or a dialog.
ALLOWED_QUERIES: Final = frozenset(
    {"alerts", "metrics", "changes", "ps", "settings", "causes", "service", "pins", "find", "log"}
)
