"""`Session`: the interface through which a UI sends commands to a lab and receives its events.

Implementations connect to a live lab, replay a recording, or act as a placeholder while no lab is running.

Runs that reproduce an incident use a separate interface, `scenarios.watch.client`. They emit different events, and they
end when the UI exits.

Invariant: the screen changes only in response to an event, never because a command was submitted.
"""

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
        """Detach. The lab stops when its last non-observer client detaches, unless it was started with `--keep`."""
        ...
