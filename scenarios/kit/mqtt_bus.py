"""The MQTT implementation of the message bus interface `scenarios.kit.bus.Bus`.

With QoS 1 or 2, it uses a persistent session named after the process, so that subscriptions survive a restart.
"""

import asyncio
from contextlib import suppress
from typing import Any, Self

from cluster.core.errors import EnvironmentFailed
from scenarios.backends.mqtt.client import MqttClient
from scenarios.kit.delivery import Delivery, decode, encode

DISCONNECT_TIMEOUT_S = 0.5


class MqttBus:
    """A `Bus` on an MQTT broker. `prefix` separates the topics and client IDs of runs that share a broker."""

    def __init__(self, url: str, prefix: str, name: str, *, qos: int, auto_ack: bool) -> None:
        self._url = url
        self._prefix = prefix
        self._client_id = f"{prefix}{name}"
        self._qos = qos
        self._client = MqttClient(url, self._client_id, persistent=qos > 0, auto_ack=auto_ack)

    async def __aenter__(self) -> Self:
        await self._client.__aenter__()
        return self

    async def __aexit__(self, *failure: Any) -> None:
        """Disconnect, and delete the persistent session so that an external broker does not keep it.

        This is best effort, because the run's own broker may have exited first.
        """
        with suppress(EnvironmentFailed, TimeoutError):
            async with asyncio.timeout(DISCONNECT_TIMEOUT_S):
                await self._client.__aexit__(*failure)
                if self._qos:
                    async with MqttClient(self._url, self._client_id):
                        pass

    async def publish(self, topic: str, body: dict[str, Any]) -> None:
        await self._client.publish(self._prefix + topic, encode(body), self._qos)

    async def subscribe(self, topic: str) -> None:
        await self._client.subscribe(self._prefix + topic, self._qos)

    async def next(self) -> Delivery:
        message = await self._client.next()
        return Delivery(
            message.topic.removeprefix(self._prefix), decode(message.payload), str(message.packet_id), message
        )

    async def ack(self, delivery: Delivery) -> None:
        self._client.ack(delivery.handle)
