"""What keys need of the dashboard: words to the person, commands to the cluster, and what the screen shows just now."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Protocol


class Room(Protocol):
    """What a pane has for its rows."""

    @property
    def cells(self) -> int: ...
    @property
    def lines_free(self) -> int: ...


class Dashboard(Protocol):
    """Implemented by the app, and by tests."""

    def submit(self, text: str) -> None:
        """Send a command; its answer will be heard."""

    def confirm(self, text: str, sentence: str, typed: str, on_confirm: Callable[[], None]) -> None:
        """Ask for confirmation of a command. The user must type `typed`, unless it is empty."""

    def say(self, text: str, *, bad: bool = False) -> None: ...

    def bell(self) -> None: ...

    def begin(self, deed: Coroutine[Any, Any, None], name: str) -> None:
        """In the background; what it raises of ours is said."""

    def open(self, what: str, *arguments: object) -> None:
        """Open "help", "palette", "shell", "themes" or a mode's overlay, whose constructor receives `arguments`."""

    def set_interval(self, interval: float, callback: Callable[[], None], /) -> object:
        """Call `callback` every `interval` seconds."""

    def request_frame(self) -> None:
        """Repaint soon, after a change outside the store."""

    def copy(self, what: str) -> None:
        """ "row" | "pane" | "screen"."""

    def leave(self) -> None: ...

    def panes(self) -> int:
        """How many panes the screen shown has."""

    def pane(self) -> str:
        """The name of the chosen pane."""

    def row_panes(self, name: str) -> Sequence[Room]:
        """The pane of that name, if it can be seen."""
