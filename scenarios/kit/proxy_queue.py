"""The queue with which the fault-injecting proxy delays the data in one direction of a connection. Does no I/O.

Invariants:
- Order is FIFO regardless of delays, as in a byte stream: a chunk with a shorter delay waits for earlier chunks.
- During a partition nothing is released and nothing is lost, as when a network heals before a connection times out.
- The proxy bounds the queue by not reading from the sender while `full` is true.
"""

from __future__ import annotations

from collections import deque

import msgspec

from cluster.core.types import Micros, Rng
from cluster.faults.plan import LinkFault, decide

WAITING_BYTES_MAX = 256 * 1024


class DelayQueue:
    """A FIFO queue of chunks with release times. Set `lossy` only if chunks are whole messages, which may be lost."""

    def __init__(self, rng: Rng, *, lossy: bool) -> None:
        self._rng = rng
        self._lossy = lossy
        self._waiting: deque[tuple[Micros, bytes]] = deque()
        self._waiting_bytes = 0
        self._ended = False
        self._fault: LinkFault | None = None
        self._last_due_us: Micros = 0
        self.cut = False

    def set_fault(self, fault: LinkFault) -> None:
        """Apply `fault` from now on. Queued chunks keep their release times."""
        self.cut = fault.cut
        self._fault = msgspec.structs.replace(fault, cut=False, loss=fault.loss if self._lossy else 0.0)

    def put(self, chunk: bytes, now_us: Micros) -> None:
        """Queue a chunk with the link's current delay. A lossy queue may drop it instead."""
        for delay_us in decide(self._fault, len(chunk), self._rng).delays_us:
            self._last_due_us = max(self._last_due_us, now_us + delay_us)
            self._waiting.append((self._last_due_us, chunk))
            self._waiting_bytes += len(chunk)

    def end(self) -> None:
        """Mark the end of the stream. The receiver sees it after all queued chunks."""
        self._ended = True

    def take(self, now_us: Micros) -> list[bytes]:
        """Remove and return the chunks that are due."""
        taken: list[bytes] = []
        while self._waiting and self._waiting[0][0] <= now_us and not self.cut:
            taken.append(self._waiting.popleft()[1])
            self._waiting_bytes -= len(taken[-1])
        return taken

    @property
    def full(self) -> bool:
        return self._waiting_bytes > WAITING_BYTES_MAX

    @property
    def finished(self) -> bool:
        """Whether the stream has ended, all chunks were released, and no partition hides the end."""
        return self._ended and not self._waiting and not self.cut

    @property
    def next_due_us(self) -> Micros | None:
        """The release time of the next chunk, or None if the queue is empty or partitioned."""
        return self._waiting[0][0] if self._waiting and not self.cut else None
