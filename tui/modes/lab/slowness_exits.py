"""Connects a lab's screens to `why slow`, which needs a re-enactment of the lab. Importing this is cheap."""

from collections.abc import Callable
from typing import NamedTuple, Protocol, cast

from tui.shell.controller import Context


class Exits(NamedTuple):
    """How the user leaves the dialog.

    Attributes:
        returns_to_lab: Whether esc also closes the re-enactment.
        next_question: What `W` asks in the lab instead, in words, or "".
    """

    returns_to_lab: bool = False
    next_question: str = ""
    ask_next: Callable[[], None] = lambda: None


class Reenactor(Protocol):
    def explain_slowness(self, zone: str, exits: Exits) -> None:
        """Re-enact the last seconds of the lab, and open `why slow` there."""


def find_reenactor(context: Context) -> Reenactor | None:
    """Return the controller of the lab's `I` key, if the user may press it now. Its mode is above this one."""
    for action in context.modes.offered_actions(context.store.ui):
        if action.name == "reenact" and (mode := context.modes.action_owner(action)) is not None:
            return cast(Reenactor, context.controller_of(mode))
    return None
