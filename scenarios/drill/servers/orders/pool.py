"""The connection pool of a server drill's application."""

import asyncio
from collections import deque


class Pool:
    """Lends connections in the order of the requests. Unlike a semaphore, it can be resized while in use."""

    def __init__(self, size: int) -> None:
        self.size = size
        self.in_use = 0
        self._waiters: deque[asyncio.Future[None]] = deque()

    @property
    def queued(self) -> int:
        return len(self._waiters)

    async def acquire(self, timeout_s: float) -> bool:
        """Return whether a connection became free in time. If so, the caller must release it."""
        if self.in_use < self.size:
            self.in_use += 1
            return True
        waiter = asyncio.get_running_loop().create_future()
        self._waiters.append(waiter)
        try:
            await asyncio.wait([waiter], timeout=timeout_s)
        except asyncio.CancelledError:
            if waiter.done():
                self.release()
            raise
        finally:
            if not waiter.done():
                self._waiters.remove(waiter)
        return waiter.done()

    def release(self) -> None:
        self.in_use -= 1
        self._serve_waiters()

    def resize(self, size: int) -> None:
        self.size = size
        self._serve_waiters()

    def _serve_waiters(self) -> None:
        while self._waiters and self.in_use < self.size:
            self.in_use += 1
            self._waiters.popleft().set_result(None)
