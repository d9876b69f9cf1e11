"""The `Session` to use when no lab is running."""

import asyncio
from collections.abc import AsyncIterator

from cluster.core.errors import UsageError
from cluster.telemetry.events import Event


class IdleSession:
    """Yields no events until it is closed, and rejects every command with the message `reason`."""

    observer = False
    name = ""

    def __init__(self, reason: str = "no lab is running") -> None:
        self._reason = reason
        self._closed = asyncio.Event()

    async def submit(self, text: str) -> int:
        raise UsageError(self._reason)

    async def events(self) -> AsyncIterator[tuple[Event, ...]]:
        await self._closed.wait()
        nothing: tuple[tuple[Event, ...], ...] = ()
        for batch in nothing:
            yield batch

    async def close(self) -> None:
        self._closed.set()
