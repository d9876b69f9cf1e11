"""What keys need of the dashboard: words to the person, commands to the cluster, and what the screen shows just now."""

from __future__ import annotations

from collections.abc import Coroutine, Sequence
from typing import Any, Protocol

from cluster.core.types import NodeId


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

    def confirm(self, text: str, sentence: str, typed: str) -> None:
        """Ask whether it is really meant; `typed`: what must be written out ("": a button is enough)."""

    def say(self, text: str, *, bad: bool = False) -> None: ...

    def bell(self) -> None: ...

    def begin(self, deed: Coroutine[Any, Any, None], name: str) -> None:
        """In the background; what it raises of ours is said."""

    def open(self, what: str) -> None:
        """ "help" | "timeline" | "inspect" | "palette" | "records" | "shell" | "themes"."""

    def copy(self, what: str) -> None:
        """ "row" | "pane" | "screen"."""

    def leave(self) -> None: ...

    def panes(self) -> int:
        """How many panes the screen shown has."""

    def pane(self) -> str:
        """The name of the chosen pane."""

    def row_panes(self, name: str) -> Sequence[Room]:
        """The pane of that name, if it can be seen."""

    def nodes_in_order(self) -> tuple[NodeId, ...]: ...

    def faults_in_order(self) -> tuple[int, ...]:
        """The faults in force as listed, when the list is what the arrows move in; else empty."""
