"""Sets the terminal's title while the dashboard runs, and restores the previous one afterwards."""

from __future__ import annotations

from collections.abc import Callable

# xterm keeps the title that there was, and gives it back.
KEEP = "\x1b[22;2t"
GIVE_BACK = "\x1b[23;2t"


class TerminalTitle:
    """Keeps the terminal's title equal to `title()`. Call `refresh` after every change."""

    def __init__(self, title: Callable[[], str], write: Callable[[str], object]) -> None:
        self._title = title
        self._write = write
        self._said = ""
        self._ours = False

    def take(self) -> None:
        """The terminal is the dashboard's from now on."""
        self._ours = True
        self._said = ""
        self._write(KEEP)
        self.refresh()

    def give_back(self) -> None:
        if self._ours:
            self._write(GIVE_BACK)
        self._ours = False

    def refresh(self) -> None:
        if self._ours and (said := self._title()) != self._said:
            self._said = said
            self._write(f"\x1b]2;{said}\x07")
