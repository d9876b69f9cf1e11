"""`Checkers`, the base class of the safety checks of a live lab. Each kind of lab has a subclass.

The main input is the client history. The output is a status for each check: "ok", "violated" or, if it cannot be
decided, "unknown".

Invariant: no check relies on a node's own assessment of its safety.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Callable

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.core.types import Micros
from cluster.lab.supervisor.operation_stats import OperationStats
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import CheckStatusChanged, Event
from cluster.telemetry.history.history_line import HistoryLine

Publish = Callable[[Event], None]


class Checkers(ABC):
    """The checks of one lab, and the statistics of its client operations.

    Args:
        publish: Emits an event, such as a changed status.
        record_line: Saves a history line to the lab's output files.
        clock: The lab's clock, which stops while the lab is frozen.
    """

    def __init__(
        self, publish: Publish, record_line: Callable[[HistoryLine], None], clock: LabClock | None = None
    ) -> None:
        self._publish = publish
        self._record_line = record_line
        self._clock = clock or LabClock()
        self._statuses: dict[str, tuple[str, str, int]] = {}  # check -> (state, evidence, number checked)
        self.stats = OperationStats(self._to_lab_time)

    def _to_lab_time(self, at_us: Micros) -> Micros:
        return self._clock.past_lab_time(at_us)

    def finish_stats(self) -> None:
        """End the measurement of outages, because the clients are about to stop for good."""
        self.stats.service.finish()

    @abstractmethod
    def add_history(self, history: HistoryBatch, now: Micros) -> None:
        """Record a batch of history lines, and feed it to the checks and to `stats`."""

    @abstractmethod
    def handle_event(self, event: Event) -> None:
        """Feed one of the lab's events to the checks."""

    @abstractmethod
    def tick(self, now: Micros, received_until_us: Micros | None = None) -> None:
        """Emit the statuses that changed. Call this a few times per second.

        `received_until_us` is the time up to which all history has been added (see `drain_sockets`). The default is
        `now`.
        """

    def _set_status(
        self,
        check: str,
        state: str,
        evidence: str,
        checked_count: int,
        now: Micros,
        detail: ViolationDetail | None = None,
    ) -> None:
        """Emit the check's status, as a `CheckStatusChanged` event, if it differs from the last one emitted."""
        before = self._statuses.get(check)
        if before is not None and before[:2] == (state, evidence) and before[2] == checked_count:
            return
        self._statuses[check] = (state, evidence, checked_count)
        self._publish(CheckStatusChanged(now, check, state, evidence, checked_count, detail))


async def drain_sockets() -> Micros:
    """Wait for the event loop to read all sockets. Return a time such that all data received by then has been read."""
    # On a busy machine one loop iteration can take seconds, so the time after the wait would not be a safe bound.
    began_us = now_us()
    for _ in range(2):  # in the first iteration, this task resumes before the sockets are read
        await asyncio.sleep(0)
    return began_us
