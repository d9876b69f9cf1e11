"""`Session`: the interface through which a UI uses a live lab, a recording, or no lab at all.

Incident runs have a separate interface in `scenarios.watch.client`: they emit other events, and their runner exits with
the UI.

Invariant: the screen changes only in response to an event, never because a command was submitted.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Protocol

from cluster.telemetry.events import Event


class Session(Protocol):
    """A client's connection to a lab: commands go in, and events come out."""

    @property
    def observer(self) -> bool:
        """Whether commands are rejected, as in a recording or with `attach --observe`."""
        ...

    async def submit(self, text: str) -> int:
        """Send one command, and return the request number that its `CommandDone` event will carry.

        Raise `UsageError` immediately if the command does not parse or this client is an observer.
        """
        ...

    def events(self) -> AsyncIterator[tuple[Event, ...]]:
        """Yield batches of events in arrival order, until the lab stops."""
        ...

    async def close(self) -> None:
        """Detach. When the last operator detaches, the lab stops unless it was started with `--keep`."""
        ...
