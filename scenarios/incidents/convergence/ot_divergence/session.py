"""The interface between an editor and its collaborators, implemented by `ServerSession` and `PeerSession`."""

import asyncio
from collections.abc import Callable
from typing import Protocol

from scenarios.incidents.convergence.ot_divergence.operation import Operation


class Session(Protocol):
    """An editor's connection to the shared document.

    Attributes:
        on_change: Called after a remote edit or an acknowledgment, with the resulting change to the local text.
        on_edits_dropped: Called when the pending edits are discarded and will never be sent.
        all_edits_received: Set once all editors have finished typing and all their operations have arrived.
    """

    on_change: Callable[[Operation], None]
    on_edits_dropped: Callable[[], None]
    all_edits_received: asyncio.Event

    @property
    def text(self) -> str: ...

    @property
    def revision(self) -> int:
        """The number of operations applied to the text."""

    @property
    def unacked_keystroke_count(self) -> int:
        """The number of unacknowledged local keystrokes."""

    @property
    def is_editing_blocked(self) -> bool:
        """Whether local edits are currently blocked."""

    async def open(self) -> None:
        """Connect to the shared document and start receiving remote edits."""

    def edit(self, operation: Operation, keystroke_count: int) -> None:
        """Submit a local edit that combines `keystroke_count` keystrokes."""

    def finish_typing(self) -> None:
        """Announce that the user has finished typing."""
