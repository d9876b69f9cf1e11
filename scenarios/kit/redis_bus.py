"""The Redis implementations of the message bus interface `scenarios.kit.bus.Bus`: streams and pub/sub."""

from collections import deque
from typing import Any, Self

from scenarios.backends.redis.streams import Entry, StreamClient
from scenarios.kit.delivery import Delivery, decode, encode


class _RedisBus:
    def __init__(self, url: str, prefix: str) -> None:
        self._prefix = prefix
        self._client = StreamClient(url)

    async def __aenter__(self) -> Self:
        await self._client.ping()
        return self

    async def __aexit__(self, *_failure: object) -> None:
        await self._client.close()


class StreamBus(_RedisBus):
    """An at-least-once (QoS 1) bus with one Redis stream per topic and one consumer group per process.

    With `auto_ack`, a message is acknowledged when it is read, so a crash before it is processed loses it.
    """

    def __init__(self, url: str, prefix: str, name: str, *, auto_ack: bool) -> None:
        super().__init__(url, prefix)
        self._name = name
        self._auto_ack = auto_ack
        self._streams: tuple[str, ...] = ()
        self._waiting: deque[Entry] = deque()

    async def publish(self, topic: str, body: dict[str, Any]) -> None:
        await self._client.append(self._prefix + topic, encode(body))

    async def subscribe(self, topic: str) -> None:
        stream = self._prefix + topic
        await self._client.join(stream, self._name)
        self._waiting += await self._client.claim(stream, self._name, self._name)
        self._streams += (stream,)

    async def next(self) -> Delivery:
        while not self._waiting:
            self._waiting += await self._client.read(self._streams, self._name, self._name, auto_ack=self._auto_ack)
        entry = self._waiting.popleft()
        stream, number, body = entry
        return Delivery(stream.removeprefix(self._prefix), decode(body), number, entry)

    async def ack(self, delivery: Delivery) -> None:
        if not self._auto_ack:
            stream, number, _ = delivery.handle
            await self._client.acknowledge(stream, self._name, number)


class PubSubBus(_RedisBus):
    """An at-most-once (QoS 0) bus on Redis pub/sub. Only connected subscribers receive a message."""

    def __init__(self, url: str, prefix: str) -> None:
        super().__init__(url, prefix)
        self._received_count = 0

    async def publish(self, topic: str, body: dict[str, Any]) -> None:
        await self._client.publish(self._prefix + topic, encode(body))

    async def subscribe(self, topic: str) -> None:
        await self._client.subscribe(self._prefix + topic)

    async def next(self) -> Delivery:
        channel, body = await self._client.receive()
        self._received_count += 1
        return Delivery(channel.removeprefix(self._prefix), decode(body), str(self._received_count), None)

    async def ack(self, _delivery: Delivery) -> None:
        """Do nothing: pub/sub has no acknowledgements."""
