"""The router's clock, which also tracks whether the lab is frozen."""

import asyncio

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.user_systems.protocol.outbox import Clock


class LiveClock(Clock):
    """A `Clock` that reads the real time. Call `update` after every wait.

    Attributes:
        freezes: The number of freezes so far. If it changes during a probe of a server, the probe's result is
            meaningless, because the server was stopped.
    """

    __slots__ = ("_running", "freezes", "is_frozen", "lab_clock")

    def __init__(self, clock_path: str) -> None:
        super().__init__()
        self.lab_clock = LabClock(clock_path)
        self._running = asyncio.Event()
        self._running.set()
        self.freezes = 0
        self.is_frozen = False
        self.update()

    def update(self) -> None:
        self.machine_us = now_us()
        self.lab_us = self.lab_clock.now(self.machine_us)

    def set_frozen(self, is_frozen: bool) -> None:
        self.freezes += is_frozen
        self.is_frozen = is_frozen
        if is_frozen:
            self._running.clear()
        else:
            self._running.set()

    async def wait_until_running(self) -> None:
        await self._running.wait()
