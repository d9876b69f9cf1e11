"""The UI state of the screens for user-supplied nodes (`faultline own`)."""

from cluster.core.types import Micros
from tui.state import ModeState


class ScrollState(ModeState, frozen=True):
    """The scroll positions of the Live screen.

    Attributes:
        stderr_until_us: The time of the newest line when the user began to scroll the STDERR pane. Later lines are
            hidden while the pane is scrolled, so that its content does not move.
        stderr_scroll: How many lines the STDERR pane is scrolled up, or 0 if it follows new lines.
        checker_scroll: How many rows the CHECKER pane is scrolled down.
    """

    stderr_until_us: Micros = 0
    stderr_scroll: int = 0
    checker_scroll: int = 0


class ServerKeysState(ModeState, frozen=True):
    """The names of the actions that the footer omits, because they never apply to this lab's servers."""

    hidden_actions: tuple[str, ...] = ()


class InterceptionState(ModeState, frozen=True):
    """Whether the keys that deliver, drop or edit a message apply to the message selected on the Timeline screen.

    Attributes:
        selects_waiting_message: True if the selected message has not been delivered yet, because the user has held it
            back or frozen the lab.
    """

    selects_waiting_message: bool = False


class SpreadState(ModeState, frozen=True):
    """The broadcast value that the user has selected on the Gossip screen, or None to follow recent values."""

    value: int | None = None
