"""`Action`: the declaration of a key binding, from which the footer, the help and the command palette are derived.

For example, one action binds `x` to the label "Crash" and to a command that crashes the selected node.

Each action has a *danger level*, which says how much damage it can do: "none", "reversible", "residue" (in-memory state
is lost) or "data" (stored data is lost). The user can *disarm* the keyboard with `!`, which disables the actions whose
level is not "none".

Invariant: a read-only client has no key that sends a command.
"""

from collections.abc import Container

import msgspec

from cluster.commands import BY_STORED_NAME, find_leading_verb
from tui.state import UiState

NO_DANGER = "none"
# The `Action.group` of the actions that open a screen. Each is named after its screen, and is a tab in the title bar.
TAB_GROUP = "screens"


class Action(msgspec.Struct, frozen=True, kw_only=True):
    """A key binding, with its label, help text and permissions.

    Attributes:
        name: Identifies the action. It is unique in the whole dashboard.
        keys: The keys, by their names in Textual.
        fallback_keys: Further keys, which apply only if no other active action is bound to them.
        key_label: The key as it is written on screen.
        group: The help topic under which the action is listed.
        label: The action's name in the footer, the help and the palette.
        command: The lab command to send, or "". `{T}` stands for the target nodes.
        description: The help text, or "" to use the command's help text.
        role: Who may use the action: "all", "operator" (a client that may send commands), "observer" (a read-only
            client), "replay" (the viewer of a recording), or "runner" (the user who started a local incident run).
        scope: The name of a set of actions that are active together. `Mode.scopes` returns the active ones.
        order: The sort key within the help topic. Ties keep their declaration order.
        danger_override: The danger level, or "" to use the command's. Set it if the action offers a choice of commands.
        keywords: Further words that find the action in a help search.
    """

    name: str
    keys: tuple[str, ...]
    fallback_keys: tuple[str, ...] = ()
    key_label: str
    group: str
    label: str
    command: str = ""
    description: str = ""
    role: str = "all"
    scope: str
    order: int = 0
    danger_override: str = ""
    keywords: str = ""

    @property
    def verb(self) -> str:
        """The command's internal name, or "" without a command. For example, `partition` is named "cut" internally."""
        verb = find_leading_verb(self.command)
        return verb.verb if verb is not None else ""

    @property
    def key_with_label(self) -> str:
        """The key followed by its label: `p Partition`, `pgup Page up`."""
        return f"{self.key_label.split()[0]} {self.label}"

    @property
    def help(self) -> str:
        return self.description or (BY_STORED_NAME[self.verb].help if self.verb in BY_STORED_NAME else "")

    @property
    def danger(self) -> str:
        """The danger level of the most dangerous command that the action can send."""
        if self.danger_override:
            return self.danger_override
        return BY_STORED_NAME[self.verb].danger if self.verb in BY_STORED_NAME else NO_DANGER

    def is_allowed(self, ui: UiState) -> bool:
        """Return whether the user may run the action now, given their role and whether the keyboard is disarmed."""
        if self.role == "replay":
            return ui.mode == "REPLAY"
        if self.role == "observer":
            return ui.observer
        if self.role == "runner":
            return ui.armed or self.danger == NO_DANGER
        if self.role == "operator":
            return not ui.observer and (ui.armed or self.danger == NO_DANGER)
        return True

    def is_offered(self, ui: UiState, scopes: Container[str]) -> bool:
        """Return whether to list the action in the footer and the help. `scopes` holds the active scopes.

        Unlike `is_allowed`, this ignores whether the keyboard is disarmed: a disarmed action is listed in grey.
        """
        if self.scope not in scopes:
            return False
        return self.is_allowed(ui) or self.role == "runner" or (self.role == "operator" and not ui.observer)


# The duration of a pause if the user presses enter at the prompt.
DEFAULT_PAUSE_S = 3
