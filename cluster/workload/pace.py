"""Paces a client's operations at a steady rate, however long each takes. A rate of 0 pauses the client."""

from __future__ import annotations

import asyncio

# Missed operations to make up after a stall. Sending the whole backlog at once would distort the measurements.
CATCH_UP_OPERATIONS = 2


class Pacer:
    """A rate limiter. Await `wait` before every operation."""

    def __init__(self, rate: float) -> None:
        self.rate = rate
        self._due = 0.0
        self._changed = asyncio.Event()

    def set(self, rate: float) -> None:
        """Change the rate, in operations per second."""
        if rate != self.rate:
            self.rate = rate
            self._due = 0.0
            self._changed.set()

    async def wait(self) -> None:
        """Wait until the next operation is due."""
        loop = asyncio.get_running_loop()
        while True:
            self._changed.clear()
            wait_s = self._reserve_next_start(loop.time())
            if wait_s is not None and wait_s <= 0:
                return
            try:
                await asyncio.wait_for(self._changed.wait(), wait_s)
            except TimeoutError:
                return

    def _reserve_next_start(self, now: float) -> float | None:
        """Reserve the next start time and return the seconds until it, or None if the rate is 0."""
        if self.rate <= 0:
            return None
        interval = 1.0 / self.rate
        self._due = max(self._due + interval, now - CATCH_UP_OPERATIONS * interval)
        return self._due - now
