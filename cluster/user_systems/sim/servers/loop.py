"""An asyncio event loop that runs on the simulator's clock. It does no I/O, and the driver advances it.

Invariant: callbacks run in the order of their times, and then in the order in which they were scheduled.
"""

import asyncio
import heapq
import itertools
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextlib import contextmanager
from contextvars import Context
from typing import Any, cast

import msgspec

from cluster.core.types import SECOND, Micros
from cluster.user_systems.router.live_clock import LiveClock

Connect = Callable[[Callable[[], asyncio.Protocol], str, int], Awaitable[tuple[asyncio.Transport, asyncio.Protocol]]]


class VirtualClock(LiveClock):
    """A clock that only the driver sets."""

    def __init__(self) -> None:
        super().__init__("")

    def update(self) -> None:
        """Do nothing: no time passes during a step."""


class Timer(msgspec.Struct, eq=False):
    callback: Callable[..., object] | None
    arguments: tuple[object, ...]

    def cancel(self) -> None:
        self.callback = None


class VirtualLoop:
    """The part of `asyncio.AbstractEventLoop` that tasks, timeouts and streams use.

    Attributes:
        create_connection: Opens a connection for `asyncio.open_connection`. The owner sets it.
    """

    create_connection: Connect

    def __init__(self, clock: VirtualClock) -> None:
        self.clock = clock
        self._timers: list[tuple[Micros, int, Timer]] = []
        self._numbers = itertools.count()
        self._as_asyncio = cast("asyncio.AbstractEventLoop", self)

    def schedule(self, at_us: Micros, callback: Callable[..., object], *arguments: object) -> Timer:
        return self._add_timer(at_us, callback, arguments, None)

    def _add_timer(
        self, at_us: Micros, callback: Callable[..., object], arguments: tuple[object, ...], context: Context | None
    ) -> Timer:
        timer = Timer(callback, arguments) if context is None else Timer(context.run, (callback, *arguments))
        heapq.heappush(self._timers, (at_us, next(self._numbers), timer))
        return timer

    @property
    def next_due_us(self) -> Micros | None:
        timers = self._timers
        while timers and timers[0][2].callback is None:
            heapq.heappop(timers)
        return timers[0][0] if timers else None

    def advance(self) -> None:
        """Run the callbacks that are due, including those that they schedule."""
        timers = self._timers
        while timers and timers[0][0] <= self.clock.lab_us:
            timer = heapq.heappop(timers)[2]
            if timer.callback is not None:
                timer.callback(*timer.arguments)

    @contextmanager
    def activate(self) -> Iterator[None]:
        """Be this thread's running loop. An async test that calls the simulator has its own, which waits meanwhile."""
        outer_loop = asyncio._get_running_loop()
        outer_task = asyncio.current_task() if outer_loop else None
        if outer_task is not None:
            asyncio._leave_task(outer_task.get_loop(), outer_task)
        asyncio._set_running_loop(self._as_asyncio)
        try:
            yield
        finally:
            asyncio._set_running_loop(outer_loop)
            if outer_task is not None:
                asyncio._enter_task(outer_task.get_loop(), outer_task)

    # ---- called by asyncio ------------------------------------------------------------------------------------------

    def time(self) -> float:
        return self.clock.lab_us / SECOND

    def call_at(
        self, when_s: float, callback: Callable[..., object], *arguments: object, context: Context | None = None
    ) -> Timer:
        return self._add_timer(round(when_s * SECOND), callback, arguments, context)

    def call_later(self, delay_s: float, callback: Callable[..., object], *arguments: object) -> Timer:
        return self._add_timer(round((self.time() + delay_s) * SECOND), callback, arguments, None)

    def call_soon(self, callback: Callable[..., object], *arguments: object, context: Context | None = None) -> Timer:
        return self._add_timer(self.clock.lab_us, callback, arguments, context)

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self._as_asyncio)

    def create_task(self, coroutine: Coroutine[Any, Any, Any], **options: Any) -> asyncio.Task[Any]:
        return asyncio.Task(coroutine, loop=self._as_asyncio, **options)

    def get_debug(self) -> bool:
        return False

    def is_closed(self) -> bool:
        return False

    def call_exception_handler(self, _context: dict[str, Any]) -> None:
        """Ignore what an interrupted run leaves behind. A task's error reaches the driver through its task group."""
