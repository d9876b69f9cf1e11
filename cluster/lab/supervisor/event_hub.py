"""The lab's event bus. Every event passes through once, into the view, the recording, the checkers and the clients.

Invariants:
- All listeners see events in the same order. An event that a listener emits is delivered after the current one.
- Events that originate in the supervisor, such as faults, are timestamped there, so they all use one clock.
"""

import asyncio
from collections import deque
from collections.abc import Callable

from cluster.core.types import SECOND, Micros
from cluster.telemetry.events import Event
from cluster.telemetry.fold import fold
from cluster.telemetry.view import EMPTY, ClusterView

Listener = Callable[[Event], None]


class EventHub:
    """Applies each event to `view`, the lab's current state, and delivers the event to the listeners.

    Every event first passes through `redact`, so neither the view nor a listener has a server's password.
    """

    def __init__(self) -> None:
        self.view: ClusterView = EMPTY
        self.redact: Callable[[Event], Event] = lambda event: event
        self.unmasked: Event | None = None  # the original of the event that is being delivered
        self._listeners: list[Listener] = []
        self._waiting_events: deque[Event] = deque()
        self._is_dispatching = False
        self._waiting_conditions: list[tuple[Callable[[ClusterView], bool], asyncio.Future[bool]]] = []

    def listen(self, listener: Listener) -> None:
        self._listeners.append(listener)

    def emit(self, *events: Event) -> None:
        """Deliver the events to each listener, in the order of the listeners' registration."""
        self._waiting_events.extend(events)
        if self._is_dispatching:  # called from a listener: the outer call delivers them
            return
        self._is_dispatching = True
        try:
            while self._waiting_events:
                self.unmasked = self._waiting_events.popleft()
                event = self.redact(self.unmasked)
                self.view = fold(self.view, event)
                for listener in self._listeners:
                    listener(event)
        finally:
            self._is_dispatching = False
        self._wake()

    def _wake(self) -> None:
        for waiting in list(self._waiting_conditions):
            condition, future = waiting
            if not future.done() and condition(self.view):
                future.set_result(True)

    async def wait_until(self, condition: Callable[[ClusterView], bool], within_us: Micros) -> bool:
        """Wait until the view satisfies `condition`. Return False on timeout."""
        if condition(self.view):
            return True
        future: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        waiting = (condition, future)
        self._waiting_conditions.append(waiting)
        try:
            return await asyncio.wait_for(future, within_us / SECOND)
        except TimeoutError:
            return False
        finally:
            self._waiting_conditions.remove(waiting)
