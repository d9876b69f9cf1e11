"""A headless lab client for benchmarks, which submits commands and waits for conditions on the cluster view.

Measurements use the timestamps in the events, so delivery delays do not affect them.
"""

import asyncio
from collections.abc import Callable

from cluster.core.errors import EnvironmentFailed
from cluster.lab.session.live import LiveSession
from cluster.telemetry.events import Event
from cluster.telemetry.fold import fold_all
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView

EventListener = Callable[[Event], None]


class BenchLab:
    """A connection to a live lab. A background task applies the lab's events to `view` and wakes waiting callers."""

    def __init__(self, session: LiveSession, tasks: asyncio.TaskGroup) -> None:
        self._session = session
        self.view: ClusterView = session.initial
        self._view_changed = asyncio.Event()
        self._listener: EventListener = lambda event: None
        self._receiver = tasks.create_task(self._receive_events())

    @classmethod
    async def open(cls, spec: LabSpec, tasks: asyncio.TaskGroup) -> BenchLab:
        """Start a lab and connect to it. The task that receives its events runs in `tasks`."""
        return cls(await LiveSession.open(spec, "bench"), tasks)

    async def _receive_events(self) -> None:
        async for batch in self._session.events():
            for event in batch:
                self._listener(event)
            self.view = fold_all(self.view, batch)
            self._view_changed.set()
        self._view_changed.set()  # the lab has stopped

    def listen(self, on_event: EventListener) -> None:
        """Pass each later event to `on_event` before it is applied to `view`. Replaces the previous callback."""
        self._listener = on_event

    async def submit(self, text: str) -> None:
        await self._session.submit(text)

    async def require(self, condition: Callable[[ClusterView], bool], description: str, timeout_s: float) -> None:
        """Wait like `wait_for`, but raise `EnvironmentFailed` on a timeout too."""
        if not await self.wait_for(condition, description, timeout_s):
            raise EnvironmentFailed(f"timed out after {timeout_s:g} s waiting for {description}")

    async def wait_for(self, condition: Callable[[ClusterView], bool], description: str, timeout_s: float) -> bool:
        """Wait until `condition(view)` is true. Return False if that takes more than `timeout_s` seconds.

        Raise `EnvironmentFailed` if the lab stops; `description` names the condition in the message.
        """
        try:
            async with asyncio.timeout(timeout_s):
                while not condition(self.view):
                    if self._receiver.done():
                        raise EnvironmentFailed(f"the lab stopped while waiting for {description}")
                    self._view_changed.clear()
                    await self._view_changed.wait()
        except TimeoutError:
            return False
        return True

    async def close(self) -> None:
        """Stop the lab and disconnect."""
        await self._session.close(end=True)
