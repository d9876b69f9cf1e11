"""A node's send queue for one peer. Frames are buffered during a step (one batch of inputs) and sent in one write.

Invariants:
- Without a connection, messages are dropped: Raft retransmits, and stale messages only do harm. The exception is
  startup: up to `PRECONNECT_MESSAGES_MAX` messages wait for the first connection, because nodes that start together
  request votes before they connect.
- If the peer reads too slowly and the queue reaches `QUEUE_BYTES_MAX`, new messages are dropped. Queued messages are
  kept, in order.
"""

import asyncio
from typing import Final

from cluster.core.types import FRAME_BYTES_MAX

# Per peer: room for a few frames of the maximum size.
QUEUE_BYTES_MAX: Final = 4 * FRAME_BYTES_MAX
PRECONNECT_MESSAGES_MAX: Final = 4


class SendQueue:
    """Buffers frames until `flush`. `is_full` is set while the connection's own write buffer is full."""

    def __init__(self) -> None:
        self.overflowed = 0  # messages dropped because the peer reads too slowly
        self.unconnected = 0  # messages dropped because there was no connection
        self.is_full = False
        self._was_open = False
        self._connection: asyncio.Transport | None = None
        self._queue: list[bytes] = []
        self._queued_bytes = 0

    @property
    def connected(self) -> bool:
        return self._connection is not None

    def send(self, frame: bytes) -> bool:
        """Queue a frame for `flush`. Return False if it was dropped."""
        if self._connection is None and (self._was_open or len(self._queue) == PRECONNECT_MESSAGES_MAX):
            self.unconnected += 1
            return False
        if self._queued_bytes + len(frame) > QUEUE_BYTES_MAX:
            self.overflowed += 1
            return False
        self._queue.append(frame)
        self._queued_bytes += len(frame)
        return True

    def flush(self) -> None:
        """Send all queued frames in one write. Do nothing if there is no connection or `is_full` is set."""
        if self._queue and self._connection is not None and not self.is_full:
            queue = self._queue
            self._connection.write(queue[0] if len(queue) == 1 else b"".join(queue))
            queue.clear()
            self._queued_bytes = 0

    def attach(self, connection: asyncio.Transport) -> None:
        """Start sending on a connection that the peer has accepted."""
        self._connection = connection
        self.is_full = False
        self._was_open = True
        self.flush()

    def disconnect(self) -> None:
        """Abort the connection and discard the queue, so that no stale frame reaches the next connection."""
        if self._connection is not None:
            self._connection.abort()
        self._connection = None
        self._queue.clear()
        self._queued_bytes = 0
