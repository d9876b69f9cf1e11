"""`Phases`: announces the phase of a live run, and aborts a run that has failed."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND
from cluster.lab.supervisor.event_hub import EventHub
from cluster.telemetry.event_types import traffic


class Phases:
    def __init__(
        self,
        event_hub: EventHub,
        tasks: asyncio.TaskGroup,
        request_shutdown: Callable[[str], None],
        is_shutting_down: Callable[[], bool],
    ) -> None:
        self._event_hub = event_hub
        self._tasks = tasks
        self._request_shutdown = request_shutdown
        self.is_shutting_down = is_shutting_down
        self._schedules: list[asyncio.Task[None]] = []

    @property
    def current(self) -> str:
        """The run's phase: one of the `PHASE_*` constants of `cluster.telemetry.event_types.traffic`."""
        return self._event_hub.view.traffic.phase

    @property
    def is_running(self) -> bool:
        return self.current == traffic.PHASE_RUNNING and not self.is_shutting_down()

    @property
    def is_aborted(self) -> bool:
        """Whether the run has failed or the lab is shutting down. No program may start then."""
        return self.current == traffic.PHASE_FAILED or self.is_shutting_down()

    def enter(self, phase: str) -> None:
        self._event_hub.emit(traffic.PhaseChanged(now_us(), phase))

    def fail(self, reason: str, *, is_usage_error: bool = False) -> None:
        """Abort the run with the error `reason`, and shut down the lab even if the user asked to keep it (`--keep`)."""
        if not self.is_aborted:
            self._event_hub.emit(traffic.PhaseChanged(now_us(), traffic.PHASE_FAILED, reason, is_usage_error))
            self.cancel_schedules()
            self._tasks.create_task(self._shut_down_after_failure())

    async def _shut_down_after_failure(self) -> None:
        await self._event_hub.wait_until(lambda view: bool(view.operators), 5 * SECOND)  # so that one sees the error
        self._request_shutdown("the run failed")

    def schedule(self, work: Coroutine[Any, Any, None]) -> None:
        """Run `work` until the run fails, or until `cancel_schedules`."""
        self._schedules.append(self._tasks.create_task(work))

    def cancel_schedules(self) -> None:
        """Stop the nemesis, and the timer that ends the run."""
        while self._schedules:
            self._schedules.pop().cancel()
