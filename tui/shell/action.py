"""`Action`: the declaration of a key, from which the footer, the help and the command palette are derived.

Invariant: a read-only observer has no key that sends a command. While the user has *disarmed* the keyboard with `!`, no
key injects a fault.
"""

from __future__ import annotations

from collections.abc import Container

import msgspec

from cluster.commands import BY_NAME, verb_at
from tui.state import UiState

# A *danger level* (`Verb.danger`) says how much damage a command can do: "none", "reversible", "residue" (in-memory
# state is lost) or "data" (stored data is lost). Actions with the level "none" work even while the keyboard is
# disarmed.
NO_DANGER = "none"
# The group of the actions that open a screen. Such an action has the name of its screen.
TAB_GROUP = "screens"


class Action(msgspec.Struct, frozen=True, kw_only=True):
    """A key binding, with its label, help text and permissions.

    Attributes:
        name: Unique among all modes.
        keys: The keys, by their names in Textual.
        fallback_keys: Further keys, which apply only if no other active action is bound to them.
        key_label: The key as it is written on screen.
        scope: The set of keys that the action belongs to (see `tui.shell.keys`). The key is active while the current
            mode's `Mode.scopes` contains this name.
        group: The help topic. The actions of `TAB_GROUP` also appear as tabs in the title bar.
        order: The sort key within the topic. Ties keep their declaration order, the shell's actions first.
        label: The name in the footer, the help and the palette.
        command: The template of the lab command that the action sends, or "". `{T}` stands for the target nodes.
            The command's verb (its first word) supplies the default help text and the danger level.
        description: The help text, or "" to use that of the command.
        danger_override: The danger level (see `Verb.danger`) of an action that can lead to one of several commands.
        role: Who may use it: "all", "operator" (a client that may send commands), "observer" (a read-only client),
            "replay" (the viewer of a recording), or "runner" (the user who started a local incident run).
        keywords: Further words that find the action in the help.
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
        """The stable name of the command's verb (`Verb.verb`), such as "cut", or "" if the action sends no command."""
        verb = verb_at(self.command)
        return verb.verb if verb is not None else ""

    @property
    def key_with_label(self) -> str:
        """The key followed by its label: `p Partition`, `pgup Page up`."""
        return f"{self.key_label.split()[0]} {self.label}"

    @property
    def help(self) -> str:
        return self.description or (BY_NAME[self.verb].help if self.verb in BY_NAME else "")

    @property
    def danger(self) -> str:
        """The danger level of the most dangerous command that the action can send."""
        if self.danger_override:
            return self.danger_override
        return BY_NAME[self.verb].danger if self.verb in BY_NAME else NO_DANGER

    def is_allowed(self, ui: UiState) -> bool:
        """Return whether the user's role and the armed state permit the action."""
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
        """Return whether the action is listed in the footer and the help.

        An action that is only disarmed is still listed, in grey. An action that the user's role cannot use is not.
        """
        if self.scope not in scopes:
            return False
        return self.is_allowed(ui) or self.role == "runner" or (self.role == "operator" and not ui.observer)


# The duration of a pause if the user presses enter at the prompt.
DEFAULT_PAUSE_S = 3
