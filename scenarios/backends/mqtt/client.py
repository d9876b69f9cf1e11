"""The MQTT client that processes use in an incident.

It is built on aiomqtt. Import this module only in processes that need it.

QoS (quality of service) 0, 1 and 2 mean delivery at most once, at least once and exactly once.

Invariants:
- `publish` returns after the full acknowledgement flow of its QoS level. QoS 0 has none.
- With `auto_ack` (aiomqtt's default), a message is acknowledged on receipt, before the application sees it.
  Otherwise the broker keeps it for the session until `ack` is called, even if this process dies.
- A lost connection raises an error. The client never reconnects automatically.
"""

import asyncio
import secrets
from types import TracebackType
from typing import Self

import msgspec
from aiomqtt import Client, MqttError

from cluster.core.errors import EnvironmentFailed
from cluster.processes.environment import bypass_proxy_for_loopback
from scenarios.backends.address import MQTT, parse_urls
from scenarios.backends.reachability import RESPONSE_TIMEOUT_S, build_tls_context

TIMEOUT_S = 30.0
# The prefix of every topic that a run uses. Permissions on this prefix are sufficient.
TOPIC_PREFIX = "faultline:"


class Message(msgspec.Struct, frozen=True):
    """A received message. `packet_id` identifies it within the session, and stays the same in a redelivery."""

    topic: str
    payload: bytes
    qos: int
    packet_id: int


class MqttClient:
    """One MQTT session. If `persistent`, the broker keeps its subscriptions and queues messages while it is offline."""

    def __init__(self, url: str, client_id: str, *, persistent: bool = False, auto_ack: bool = True) -> None:
        (broker,) = parse_urls(MQTT, url)
        bypass_proxy_for_loopback(broker.host)  # paho obeys mqtt_proxy if PySocks is installed
        self._client = Client(
            broker.host,
            broker.port,
            username=broker.user or None,
            password=broker.password or None,
            identifier=client_id,
            clean_session=not persistent,
            timeout=TIMEOUT_S,
            tls_context=build_tls_context(**broker.options) if broker.scheme == MQTT.tls_scheme else None,
        )
        # aiomqtt 2 has no manual acknowledgement option, but the underlying paho client has a public one.
        self._client._client.manual_ack_set(not auto_ack)

    async def __aenter__(self) -> Self:
        """Connect to the broker. Raise `EnvironmentFailed` on failure."""
        try:
            await self._client.__aenter__()
        except MqttError as error:
            raise EnvironmentFailed(f"cannot connect to the MQTT broker: {error}") from error
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._client.__aexit__(kind, error, trace)

    async def publish(self, topic: str, payload: bytes, qos: int) -> None:
        """Publish a message. Raise `MqttError` if it is unknown whether the broker received it."""
        await self._client.publish(topic, payload, qos)

    async def subscribe(self, topic: str, qos: int) -> None:
        await self._client.subscribe(topic, qos)

    async def next(self) -> Message:
        """Wait for the next message. Raise `EnvironmentFailed` if the connection closes."""
        try:
            message = await anext(self._client.messages)
        except MqttError as error:
            raise EnvironmentFailed(f"the MQTT broker closed the connection: {error}") from error
        assert isinstance(message.payload, bytes)
        return Message(message.topic.value, message.payload, message.qos, message.mid)

    def ack(self, message: Message) -> None:
        """Acknowledge a processed message. Has no effect with `auto_ack`."""
        self._client._client.ack(message.packet_id, message.qos)


async def check(url: str) -> int:
    """Verify that a run can publish and subscribe at `url`, or raise `EnvironmentFailed`.

    Return 0. The `check` functions of other backends, such as etcd, return the server's minimum lease TTL, but MQTT has
    no leases.
    """
    name = f"{TOPIC_PREFIX}check:{secrets.token_hex(8)}"
    async with MqttClient(url, name) as client:
        await client.subscribe(name, 1)
        await client.publish(name, b"", 1)
        try:
            async with asyncio.timeout(RESPONSE_TIMEOUT_S):
                await client.next()
        except TimeoutError:
            # A broker silently drops messages that the client is not permitted to publish.
            raise EnvironmentFailed(
                f"messages published to topics with the prefix {TOPIC_PREFIX!r} are not delivered: "
                "check this user's permissions"
            ) from None
    return 0
