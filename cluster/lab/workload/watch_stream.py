"""The client side of a watch: a stream of batches of key changes. A node sends only a few unacknowledged batches.

Invariants:
- The stream acknowledges a batch only when the consumer requests the next one. A node therefore stops sending to a
  slow consumer, and eventually cancels the watch.
- A stream always ends with a reply: "ok" if closed, "fail" with the node's reason, or "unknown" on a lost connection.
"""

import asyncio
from collections.abc import Callable

from cluster.core.errors import ProtocolError
from cluster.core.kv.ops import Acknowledge, Changes, Operation, Reply, Unwatch
from cluster.core.kv.watch import INITIAL_CREDIT

# The limit on queued replies: the batches that a node may send without an acknowledgement, plus the watch
# confirmation, the final reply and a connection loss.
_QUEUED_REPLIES_MAX = INITIAL_CREDIT + 3


class WatchStream:
    """An async iterator of replies that each carry a batch of `Changes`.

    The first batch is empty, and confirms the watch. Once iteration stops, `end` holds the final reply.
    """

    def __init__(self, request_id: int, send: Callable[[Operation], None]) -> None:
        self.end: Reply | None = None
        self._id = request_id
        self._send = send
        self._waiting: asyncio.Queue[Reply] = asyncio.Queue(_QUEUED_REPLIES_MAX)
        self._unacknowledged = 0
        self._closing = False

    def feed(self, reply: Reply) -> bool:
        """Queue a reply from the connection, and return whether the stream continues."""
        continues = isinstance(reply.body, Changes)
        if continues and self._waiting.qsize() > INITIAL_CREDIT:
            raise ProtocolError("a node sent more unacknowledged watch batches than allowed")
        self._waiting.put_nowait(reply)
        return continues

    def close(self) -> None:
        """Request cancellation. The confirmation arrives as the stream's final reply."""
        if self.end is None and not self._closing:
            self._closing = True
            self._send(Unwatch(self._id))

    def __aiter__(self) -> WatchStream:
        return self

    async def __anext__(self) -> Reply:
        if self.end is not None:
            raise StopAsyncIteration
        if self._unacknowledged and not self._closing:
            self._send(Acknowledge(self._id, self._unacknowledged))
            self._unacknowledged = 0
        reply = await self._waiting.get()
        if not isinstance(reply.body, Changes):
            self.end = reply
            raise StopAsyncIteration
        self._unacknowledged = 1 if reply.body.changes else 0
        return reply
