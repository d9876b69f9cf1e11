"""The queue with which the fault-injecting proxy delays the data in one direction of a connection. Does no I/O.

Invariants:
- Order is FIFO regardless of delays, as in a byte stream: a chunk with a shorter delay waits for earlier chunks.
- During a partition, chunks are kept but not released. This mimics TCP, which retransmits once the network heals.
- The proxy bounds the queue by not reading from the sender while `full` is true.
"""

from collections import deque
from collections.abc import Callable, Iterable

import msgspec

from cluster.core.types import Micros, Rng
from cluster.faults.bandwidth import Reservation, Throttle
from cluster.faults.plan import LinkFault, decide, decide_stream

WAITING_BYTES_MAX = 256 * 1024


class DelayQueue:
    """A FIFO queue of chunks with release times.

    A `lossy` queue also simulates message loss by dropping chunks. Use it only if every chunk is a whole message.
    """

    def __init__(self, rng: Rng, *, lossy: bool) -> None:
        self._rng = rng
        self._lossy = lossy
        self._waiting: deque[tuple[Micros, bytes]] = deque()
        self._waiting_bytes = 0
        self._ended = False
        self._fault: LinkFault | None = None
        self._last_due_us: Micros = 0
        self._throttle: Throttle | None = None
        self._reservation: Reservation | None = None  # for the start of the first chunk
        self._is_healthy = True
        self.cut = False
        self.on_effects: Callable[[Iterable[str]], None] = lambda verbs: None  # receives `Decision.effects`

    def set_fault(self, fault: LinkFault, throttle: Throttle | None = None) -> None:
        """Apply `fault`, and the link's bandwidth limit if any, from now on. Queued chunks keep their delays."""
        self.cut = fault.cut
        self._fault = msgspec.structs.replace(fault, cut=False, loss=fault.loss if self._lossy else 0.0)
        self._is_healthy = throttle is None and fault == LinkFault(fault.source, fault.target)
        if throttle is not self._throttle:
            self._throttle = throttle
            self._reservation = None

    def limit_delays(self, latest_us: Micros) -> None:
        """Make every queued chunk due no later than `latest_us`.

        Call this when a latency fault ends or shrinks. Chunks with the old delay would otherwise block the stream.
        """
        if self._last_due_us > latest_us:
            self._last_due_us = latest_us
            self._waiting = deque((min(due_us, latest_us), chunk) for due_us, chunk in self._waiting)

    def put(self, chunk: bytes, now_us: Micros) -> None:
        """Queue a chunk with the link's current delay. A lossy queue may drop it instead."""
        decision = (decide if self._lossy else decide_stream)(self._fault, len(chunk), self._rng)
        self.on_effects(decision.effects)
        for delay_us in decision.delays_us:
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
            chunk = self._waiting.popleft()[1] if self._throttle is None else self._take_slice(self._throttle, now_us)
            if chunk is None:
                break
            taken.append(chunk)
            self._waiting_bytes -= len(chunk)
        return taken

    def _take_slice(self, throttle: Throttle, now_us: Micros) -> bytes | None:
        """Remove and return as much of the first chunk as the throttle allows, or None if it must wait."""
        due_us, chunk = self._waiting[0]
        if self._reservation is None:
            assert self._fault is not None, "the throttle is set with a fault"
            self._reservation = throttle.reserve(len(chunk), self._fault.bytes_per_s, due_us, now_us)
        if self._reservation.due_us > now_us:
            return None
        size_bytes = self._reservation.size_bytes
        self._reservation = None
        if size_bytes < len(chunk):
            self._waiting[0] = (due_us, chunk[size_bytes:])
        else:
            self._waiting.popleft()
        return chunk[:size_bytes]

    @property
    def is_transparent(self) -> bool:
        """Whether a new chunk would be released at once and unchanged, so that it can bypass the queue."""
        return self._is_healthy and not self._waiting

    @property
    def waiting_bytes(self) -> int:
        return self._waiting_bytes

    @property
    def full(self) -> bool:
        return self._waiting_bytes > WAITING_BYTES_MAX

    @property
    def finished(self) -> bool:
        """Whether the stream has ended, all chunks were released, and the link is not partitioned."""
        return self._ended and not self._waiting and not self.cut

    @property
    def next_due_us(self) -> Micros | None:
        """The release time of the next chunk, or None if the queue is empty or partitioned."""
        if not self._waiting or self.cut:
            return None
        return self._waiting[0][0] if self._reservation is None else self._reservation.due_us
