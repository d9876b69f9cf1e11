"""Freezes a whole incident run, so that the user can inspect it or choose its next fault.

A freeze stops the run's processes together with its clock. No lease, timeout or delay elapses, and the records exclude
the frozen time.

Invariants:
- A freeze is not recorded as a fault, and a process that a `pause` fault has stopped stays stopped after the freeze.
- A freeze ends after `FREEZE_TIMEOUT_S` at the latest.
"""

import asyncio
import time
from collections.abc import Callable

from cluster.clock.lab_clock import REAL_TIME_SPEED, LabClockWriter
from cluster.clock.monotonic import now_us
from cluster.lab.workload.run_clock import install_clock
from scenarios.faults.processes import ProcessFaults
from scenarios.run.processes import Processes
from scenarios.run.servers import Servers

FREEZE_TIMEOUT_S = 600.0


class RunFreezer:
    """Freezes and unfreezes a run, on the user's request or for a *question*: a prompt such as which fault to inject.

    Args:
        clock_path: The file through which the processes share the run's clock; "" if the run cannot be frozen.
        process_faults: Tracks which processes are running, and which ones a fault has paused.
    """

    def __init__(self, clock_path: str, process_faults: ProcessFaults, processes: Processes, servers: Servers) -> None:
        self._clock_path = clock_path
        self._clock_writer = LabClockWriter(clock_path)
        self._process_faults = process_faults
        self._processes = processes
        self._servers = servers
        self._freeze_requested = False
        self._dismiss_question: Callable[[], object] | None = None  # set while a question is open
        self._frozen_since_ns = 0  # machine time at which the freeze began; 0 while running
        self._tasks: asyncio.TaskGroup
        self._expiry_suspended = asyncio.Event()
        self._timeout: asyncio.TimerHandle | None = None

    def begin(self, tasks: asyncio.TaskGroup) -> None:
        """Install the run's clock. Call this before any process starts."""
        if not self._clock_path:
            return
        self._tasks = tasks
        install_clock(self._clock_writer)
        self._processes.use_clock(self._clock_writer)

    def frozen_ns(self) -> int:
        """Return how long the current freeze has lasted, or 0."""
        return time.monotonic_ns() - self._frozen_since_ns if self._frozen_since_ns else 0

    def request_freeze(self) -> None:
        """Freeze the run, unless it is frozen already."""
        self._freeze_requested = True
        if not self._frozen_since_ns:
            self._freeze()

    def request_unfreeze(self) -> None:
        """End the current freeze, if any. An open question is dismissed."""
        self._freeze_requested = False
        if self._dismiss_question is not None:
            self._dismiss_question()
        elif self._timeout is not None:
            self._cancel_timeout()
            self._tasks.create_task(self._unfreeze_unless_requested_again())

    def freeze_for_question(self, dismiss: Callable[[], object]) -> None:
        """Freeze the run until `unfreeze_after_answer` is called.

        If the freeze has to end earlier, `dismiss` is called, and must give the question its default answer.
        """
        self._dismiss_question = dismiss
        self._freeze()

    def unfreeze_after_answer(self, record_answer: Callable[[], None]) -> None:
        """End a question's freeze. `record_answer` is called after the clock restarts and before the processes do."""
        self._dismiss_question = None
        self._cancel_timeout()
        self._tasks.create_task(self._unfreeze(record_answer))

    def _freeze(self) -> None:
        self._frozen_since_ns = time.monotonic_ns()
        self._clock_writer.set_speed(0, now_us())  # stop the clock before any process
        states = self._process_faults.states.items()
        self._processes.freeze(
            [name for name, state in states if state == "up" and name not in self._servers.exempt_from_freeze]
        )
        self._expiry_suspended.clear()
        self._tasks.create_task(self._suspend_expiry())
        self._cancel_timeout()  # a question can open during a requested freeze
        self._timeout = asyncio.get_running_loop().call_later(FREEZE_TIMEOUT_S, self.request_unfreeze)

    async def _suspend_expiry(self) -> None:
        await self._servers.suspend_expiry()
        self._expiry_suspended.set()

    def _cancel_timeout(self) -> None:
        if self._timeout is not None:
            self._timeout.cancel()
            self._timeout = None

    async def _unfreeze_unless_requested_again(self) -> None:
        await self._unfreeze()
        if self._freeze_requested:  # the request arrived while the previous freeze was ending
            self._freeze()

    async def _unfreeze(self, before_processes_resume: Callable[[], None] = lambda: None) -> None:
        """Resume the expiry of the servers' leases and TTLs, then restart the clock, then resume the processes."""
        await self._processes.wait_until_frozen()
        if self._frozen_since_ns:
            await self._expiry_suspended.wait()
            await self._servers.resume_expiry()
            self._frozen_since_ns = 0
            self._clock_writer.set_speed(REAL_TIME_SPEED, now_us())
        before_processes_resume()
        self._processes.resume(self._process_faults.pending_pauses)
