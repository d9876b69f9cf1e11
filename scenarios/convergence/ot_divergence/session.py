"""The interface between an editor and its collaborators, implemented by `ServerSession` and `PeerSession`."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Protocol

from scenarios.convergence.ot_divergence.operation import Operation


class Session(Protocol):
    """An editor's connection to the shared document.

    Attributes:
        changed: Called with the operation that a remote edit or an acknowledgment applied to the text.
        dropped: Called when the pending edits are discarded and will never be sent.
        settled: Set once all editors have left and all their operations have arrived.
    """

    changed: Callable[[Operation], None]
    dropped: Callable[[], None]
    settled: asyncio.Event

    @property
    def text(self) -> str: ...

    @property
    def revision(self) -> int:
        """The number of operations applied to the text."""

    @property
    def pending(self) -> int:
        """The number of unacknowledged local keystrokes."""

    @property
    def is_locked(self) -> bool:
        """Whether local edits are currently blocked."""

    async def open(self) -> None:
        """Connect to the shared document and start receiving remote edits."""

    def edit(self, operation: Operation, keys: int) -> None:
        """Submit a local edit that combines `keys` keystrokes."""

    def leave(self) -> None:
        """Announce that the user has finished typing."""
