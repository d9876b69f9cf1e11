"""Runs amqtt's MQTT broker, with fixes that make it meet the session guarantees of MQTT 3.1.1.

For example, amqtt 0.12.1 loses a message if the subscriber disconnects before acknowledging it. This broker resends it.
Only the broker process imports this module.

A *persistent* session keeps a client's subscriptions and messages while the client is offline. A *clean* session does
not. A *message flow* is the exchange of packets that delivers and acknowledges one message.

Invariants:
- When a persistent session reconnects, its unacknowledged messages are resent first, marked as duplicates
  [MQTT-4.4.0-1]. The messages that were queued while it was offline follow.
- A pending acknowledgement blocks only its own message.
- A session is connected while its newest connection is open. A clean session ends with that connection [MQTT-3.1.2-6].
"""

import asyncio
import hmac
from collections.abc import Coroutine
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import amqtt.broker
from amqtt.broker import Broker
from amqtt.errors import AMQTTError
from amqtt.mqtt.protocol.broker_handler import BrokerProtocolHandler
from amqtt.mqtt.pubrel import PubrelPacket
from amqtt.plugins.base import BaseAuthPlugin
from amqtt.session import INCOMING, Session

_QOS_0 = 0
_QOS_1 = 1


class PersistentHandler(BrokerProtocolHandler):
    """The protocol handler for one connection. The class attribute `tasks` is the broker-wide task group."""

    tasks: asyncio.TaskGroup

    async def start(self) -> None:
        # amqtt treats a client as offline if it reconnects before its old connection is seen to close.
        if not self.session.transitions.is_connected():  # the old connection closed in the meantime
            self.session.transitions.connect()
        await super().start()

    async def _handle_message_flow(self, app_message: Any) -> None:
        """Run the message flow of one message. Keep an outgoing message for resending until it is acknowledged."""
        if app_message.direction == INCOMING or app_message.qos == _QOS_0:
            await super()._handle_message_flow(app_message)
            return
        # amqtt discards an unacknowledged message (in a `finally`) on a disconnect, or after five seconds.
        in_flight = self.session.inflight_out
        packet_id = app_message.packet_id
        in_flight[packet_id] = app_message
        if app_message.qos == _QOS_1:
            app_message.puback_packet = await self._send_and_await_ack(
                self._puback_waiters, packet_id, self._build_publish_packet(app_message)
            )
        else:
            if app_message.pubrec_packet is None:
                app_message.pubrec_packet = await self._send_and_await_ack(
                    self._pubrec_waiters, packet_id, self._build_publish_packet(app_message)
                )
            app_message.pubrel_packet = PubrelPacket.build(packet_id)
            app_message.pubcomp_packet = await self._send_and_await_ack(
                self._pubcomp_waiters, packet_id, app_message.pubrel_packet
            )
        in_flight.pop(packet_id, None)

    def _build_publish_packet(self, app_message: Any) -> Any:
        app_message.publish_packet = app_message.build_publish_packet(dup=app_message.publish_packet is not None)
        return app_message.publish_packet

    async def _send_and_await_ack(self, waiters: dict[int, Any], packet_id: int, packet: Any) -> Any:
        waiters[packet_id] = asyncio.get_running_loop().create_future()
        try:
            await self._send_packet(packet)
            return await waiters[packet_id]
        finally:
            waiters.pop(packet_id, None)

    async def _retry_deliveries(self) -> None:
        """Resume the message flows that were in flight when the previous connection closed."""
        awaiting_ack = {*self._puback_waiters, *self._pubrec_waiters, *self._pubcomp_waiters}
        outgoing = [
            message for packet_id, message in self.session.inflight_out.items() if packet_id not in awaiting_ack
        ]
        incoming = list(self.session.inflight_in.values())
        for message in (*incoming, *outgoing):
            self.tasks.create_task(_run_delivery_flow(self._handle_message_flow(message)))
        await asyncio.sleep(0)  # let each task queue its write, in this order


async def _run_delivery_flow(flow: Coroutine[Any, Any, Any]) -> None:
    with suppress(AMQTTError):  # the connection closed; the message stays in flight
        await flow


class PersistentBroker(Broker):
    """An amqtt broker with corrected disconnect handling and delivery of queued messages."""

    async def _handle_disconnect(
        self, client_session: Session, handler: BrokerProtocolHandler, disconnect_waiter: Any
    ) -> None:
        """Mark the session as disconnected, unless a newer connection has replaced this one."""
        # Unlike amqtt's method, this one does not publish the client's last-will message or notify plugins.
        await self._stop_handler(handler)
        if self._get_handler(client_session) is handler:
            client_session.transitions.disconnect()
            if client_session.clean_session:
                # amqtt would resume the clean session on the next connection.
                await self._delete_session(client_session.client_id or "")

    async def _publish_session_retained_messages(self, session: Session) -> None:
        """Deliver the messages that were queued while the subscriber was offline."""
        # amqtt delivers them as retained messages, and serves no SUBSCRIBE until all of them are acknowledged.
        handler = self._get_handler(session)
        while handler is not None and not session.retained_messages.empty():
            queued = session.retained_messages.get_nowait()
            flow = handler.mqtt_publish(queued.topic, queued.data, queued.qos, retain=False)
            PersistentHandler.tasks.create_task(_run_delivery_flow(flow))


class PasswordAuthPlugin(BaseAuthPlugin):
    """An authentication plugin that checks the password shared by all clients of a run."""

    async def authenticate(self, *, session: Session) -> bool:
        return hmac.compare_digest(session.password or "", self.config.secret)

    @dataclass
    class Config:
        """The plugin's configuration. `secret` is the password."""

        secret: str


async def run_broker(port: int, secret: str) -> None:
    """Serve on loopback until this process ends."""
    amqtt.broker.BrokerProtocolHandler = PersistentHandler
    listener = {"type": "tcp", "bind": f"127.0.0.1:{port}", "max_connections": 200}
    plugins = {f"{__name__}.{PasswordAuthPlugin.__name__}": {"secret": secret}}
    async with asyncio.TaskGroup() as PersistentHandler.tasks:
        await PersistentBroker({"listeners": {"default": listener}, "plugins": plugins}).start()
        await asyncio.get_running_loop().create_future()
