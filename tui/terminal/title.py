"""Sets the terminal's title while the dashboard runs, and restores the previous one afterwards."""

from collections.abc import Callable

from cluster.text.escaping import escape_line

# xterm's sequences that push the title onto a stack and pop it.
PUSH_TITLE = "\x1b[22;2t"
POP_TITLE = "\x1b[23;2t"


class TerminalTitle:
    """Keeps the terminal's title equal to `get_title()`. Call `refresh` after every change."""

    def __init__(self, get_title: Callable[[], str], write: Callable[[str], object]) -> None:
        self._title = get_title
        self._write = write
        self._written = ""
        self._is_active = False

    def activate(self) -> None:
        """Save the terminal's title and set the dashboard's."""
        self._is_active = True
        self._written = ""
        self._write(PUSH_TITLE)
        self.refresh()

    def restore(self) -> None:
        """Restore the saved title."""
        if self._is_active:
            self._write(POP_TITLE)
        self._is_active = False

    def refresh(self) -> None:
        if self._is_active and (title := self._title()) != self._written:
            self._written = title
            self._write(f"\x1b]2;{escape_line(title)}\x07")
