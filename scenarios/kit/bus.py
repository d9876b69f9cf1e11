"""A message bus interface over MQTT or Redis, with a selectable quality of service (QoS).

- QoS 0: at most once. Only connected subscribers receive a message; nothing is stored.
- QoS 1: at least once. Unacknowledged messages are redelivered, also after the subscriber restarts.
- QoS 2 (MQTT only): exactly once to the client library, which does not mean exactly once to the application.

Invariants:
- With QoS 1 or 2, `publish` returns after the broker has accepted the message.
- With QoS 1 or 2, a subscription outlives its subscriber. Subscribe before any fault that may kill the process.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, Protocol

from cluster.core.errors import UsageError
from scenarios.kit.delivery import Delivery as Delivery
from scenarios.kit.process import Process
lazy from scenarios.kit.mqtt_bus import MqttBus
lazy from scenarios.kit.redis_bus import PubSubBus, StreamBus


class Bus(Protocol):
    """One process's connection to the bus. Topics are prefixed per run, so runs can share a server."""

    async def publish(self, topic: str, body: dict[str, Any]) -> None:
        """Publish a JSON-serializable body to a topic."""

    async def subscribe(self, topic: str) -> None:
        """Subscribe to a topic, and wait for the broker to confirm."""

    async def next(self) -> Delivery:
        """Wait for the next message. Each topic is delivered in publication order, with redeliveries first."""

    async def ack(self, delivery: Delivery) -> None:
        """Acknowledge a delivery so that it is not redelivered. Has no effect with QoS 0 or `auto_ack`."""


@asynccontextmanager
async def open_bus(process: Process, kind: str, *, qos: int, auto_ack: bool) -> AsyncIterator[Bus]:
    """Connect to a message bus for the duration of the context. Open at most one bus per process.

    Args:
        kind: Backend name: "mqtt", or "redis" (streams for QoS 1, pub/sub for QoS 0).
        qos: 0, 1 or 2.
        auto_ack: If true, the library acknowledges on receipt, so a crash loses received but unprocessed
            messages. If false, the application must call `ack`.

    Raises:
        UsageError: The combination of `kind` and `qos` is not supported.
        EnvironmentFailed: The server is unreachable.
    """
    bus: Any
    if kind == "mqtt":
        bus = MqttBus(process.backends[kind][0], process.key_prefix, process.name, qos=qos, auto_ack=auto_ack)
    elif kind == "redis" and qos < 2:
        url = process.backends[kind][0]
        prefix = process.key_prefix
        bus = StreamBus(url, prefix, process.name, auto_ack=auto_ack) if qos else PubSubBus(url, prefix)
    else:
        raise UsageError(f"unsupported message bus {kind!r} with QoS {qos}: use 'mqtt', or 'redis' with QoS 0 or 1")
    async with bus:
        yield bus
