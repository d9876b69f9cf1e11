"""A Redis messaging client: streams with consumer groups, which track unacknowledged entries, and pub/sub.

Invariants:
- A group has one consumer at a time, so `claim` takes over all pending entries without a minimum idle time.
- A stream expires an hour after its last entry, so a run leaves no streams behind on an external server.
"""

from collections import deque
from typing import Any, cast

from redis.asyncio import Redis
from redis.exceptions import RedisError, ResponseError

from cluster.core.errors import EnvironmentFailed
from scenarios.backends.redis.client import CONNECT_TIMEOUT_S

STREAM_TTL_S = 3_600
BATCH_SIZE = 10  # the most entries that one request fetches from a stream
_BODY_FIELD = b"body"  # the only field of a stream entry

Entry = tuple[str, str, bytes]  # stream, id, body


class StreamClient:
    """A client for streams and pub/sub. It adds no prefix to stream or channel names."""

    def __init__(self, url: str) -> None:
        self._redis = Redis.from_url(url, socket_timeout=None, socket_connect_timeout=CONNECT_TIMEOUT_S, retry=None)
        self._pubsub: Any = None
        self._received_messages: deque[tuple[str, bytes]] = deque()

    async def ping(self) -> None:
        """Check the connection. Raise `EnvironmentFailed` if the server is unreachable or rejects the command."""
        try:
            await cast(Any, self._redis.ping())
        except (RedisError, OSError) as error:
            raise EnvironmentFailed(f"cannot reach the Redis server: {error}") from error

    async def close(self) -> None:
        if self._pubsub is not None:
            await self._pubsub.aclose()
        await self._redis.aclose()

    # ---- streams ------------------------------------------------------------------------------------------------

    async def append(self, stream: str, body: bytes) -> str:
        """Append an entry (XADD), and return its ID."""
        entry = await self._redis.xadd(stream, {_BODY_FIELD: body})
        await self._redis.expire(stream, STREAM_TTL_S)
        return _decode_text(entry)

    async def join(self, stream: str, group: str) -> None:
        """Create a consumer group that reads from the start of the stream, unless the group exists."""
        try:
            await self._redis.xgroup_create(stream, group, id="0", mkstream=True)
        except ResponseError as error:
            if not str(error).startswith("BUSYGROUP"):  # allow(prose): Redis's error code is the first word
                raise

    async def claim(self, stream: str, group: str, consumer: str) -> list[Entry]:
        """Claim and return all delivered but unacknowledged entries, oldest first.

        Uses XPENDING and XCLAIM, because XAUTOCLAIM requires Redis 6.2.
        """
        found: list[Entry] = []
        start = "-"
        while pending := await self._redis.xpending_range(stream, group, min=start, max="+", count=BATCH_SIZE):
            ids: list[Any] = [_decode_text(item["message_id"]) for item in pending]
            entries: Any = await self._redis.xclaim(stream, group, consumer, 0, ids)
            found += [(stream, _decode_text(entry), fields[_BODY_FIELD]) for entry, fields in entries]
            since_ms, _, number = ids[-1].partition("-")
            start = f"{since_ms}-{int(number) + 1}"
        return found

    async def read(self, streams: tuple[str, ...], group: str, consumer: str, *, auto_ack: bool) -> list[Entry]:
        """Wait for new entries (XREADGROUP). With `auto_ack` (NOACK), delivery counts as acknowledgement."""
        positions: dict[Any, Any] = dict.fromkeys(streams, ">")
        response = await self._redis.xreadgroup(group, consumer, positions, count=BATCH_SIZE, block=0, noack=auto_ack)
        return [
            (_decode_text(stream), _decode_text(entry), fields[_BODY_FIELD])
            for stream, entries in _entries_by_stream(response)
            for entry, fields in entries
        ]

    async def acknowledge(self, stream: str, group: str, entry: str) -> None:
        await self._redis.xack(stream, group, entry)

    # ---- pub/sub ------------------------------------------------------------------------------------------------

    async def publish(self, channel: str, body: bytes) -> None:
        """Publish a message to the channel's current subscribers."""
        await self._redis.publish(channel, body)

    async def subscribe(self, channel: str) -> None:
        """Subscribe to a channel, and wait for the server to confirm."""
        if self._pubsub is None:
            self._pubsub = self._redis.pubsub()
        await self._pubsub.subscribe(channel)
        while (await self._next_pubsub_message())["type"] != "subscribe":
            pass

    async def receive(self) -> tuple[str, bytes]:
        """Wait for the next pub/sub message, and return `(channel, body)`."""
        while not self._received_messages:
            await self._next_pubsub_message()
        return self._received_messages.popleft()

    async def _next_pubsub_message(self) -> dict[str, Any]:
        """Wait for the next pub/sub event, such as a message or a subscription confirmation, and return it.

        A message is also queued for `receive`, so that it is not lost if it arrives while `subscribe` is waiting.
        """
        while (event := await self._pubsub.get_message(timeout=None)) is None:
            pass
        if event["type"] == "message":
            self._received_messages.append((_decode_text(event["channel"]), event["data"]))
        return cast("dict[str, Any]", event)


def _decode_text(value: Any) -> str:
    return value.decode() if isinstance(value, bytes) else str(value)


def _entries_by_stream(response: Any) -> list[tuple[Any, Any]]:
    """Normalize an XREADGROUP response to `(stream, entries)` pairs. RESP2 sends pairs, and RESP3 sends a map."""
    if isinstance(response, dict):
        return [(stream, [entry for entries in parts for entry in entries]) for stream, parts in response.items()]
    return list(response or ())
