"""The built-in MQTT backend: password-protected amqtt brokers on loopback, which exit with their parent process.

Invariants:
- The password never appears on a command line. The broker receives it in its launch parameters, which are sent over a
  socket. Clients receive it in the broker's URL.
- A broker is ready when it accepts a CONNECT, not when its port is open.
"""

import asyncio
import secrets

import msgspec

from cluster.lab.workload.run_clock import loop_with_lab_clock
from scenarios.backends.address import MQTT
from scenarios.backends.group import Group, GroupSpec, Launch, Trace

# Import lazily, so that only the broker process loads amqtt.
lazy from scenarios.backends.mqtt.broker import run_broker

# The attributes of a backend module, as documented in `scenarios.backends.group.BackendModule`.
REQUIRED_PACKAGES = ("aiomqtt", "amqtt")
PRELOAD_MODULES = ("scenarios.backends.mqtt.client",)
URL_FORMAT = MQTT
CHECK_FUNCTION = "scenarios.backends.mqtt.client:check"
PORTS_PER_SERVER = 1

USER = "faultline"
_BROKER_ENTRY_POINT = "scenarios.backends.mqtt.embedded:serve"
_RETRY_INTERVAL_S = 0.02
_CONNACK_ACCEPTED = b"\x20\x02\x00\x00"


class Server(msgspec.Struct, frozen=True):
    """The launch parameters of one broker."""

    port: int
    password: str
    clock: str = ""  # see `GroupSpec.clock_path`

    @property
    def url(self) -> str:
        return f"mqtt://{USER}:{self.password}@127.0.0.1:{self.port}"


class AmqttGroup(Group):
    def __init__(self, servers: dict[str, Server]) -> None:
        self._servers = servers
        self.urls = tuple(server.url for server in servers.values())

    def build_launch(self, name: str, peer_urls: tuple[str, ...] = ()) -> Launch:
        return Launch(_BROKER_ENTRY_POINT, msgspec.msgpack.encode(self._servers[name]))

    async def wait_ready(self, name: str) -> None:
        await wait_for_broker(self._servers[name])


def prepare(spec: GroupSpec, trace: Trace) -> AmqttGroup:
    """Create the group, with a new password for each broker."""
    return AmqttGroup(
        {
            name: Server(port, secrets.token_hex(16), spec.clock_path)
            for name, port in zip(spec.names, spec.ports, strict=True)
        }
    )


def serve(payload: bytes) -> None:
    """Run the broker in a forked process. `payload` is a MessagePack-encoded `Server`."""
    server = msgspec.msgpack.decode(payload, type=Server)
    with asyncio.Runner(loop_factory=loop_with_lab_clock(server.clock)) as runner:
        runner.run(run_broker(server.port, server.password))


async def wait_for_broker(server: Server) -> None:
    """Wait, without a timeout, until the broker accepts a session."""
    while True:
        try:
            reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
        except OSError:
            await asyncio.sleep(_RETRY_INTERVAL_S)
            continue
        try:
            writer.write(_build_connect_packet(server))
            if await reader.readexactly(len(_CONNACK_ACCEPTED)) == _CONNACK_ACCEPTED:
                writer.write(b"\xe0\x00")  # DISCONNECT
                return
        except asyncio.IncompleteReadError, ConnectionError:
            pass
        finally:
            writer.close()
        await asyncio.sleep(_RETRY_INTERVAL_S)


def _build_connect_packet(server: Server) -> bytes:
    """Build a CONNECT packet (MQTT 3.1.1 §3.1) with a clean session, credentials and no keep-alive."""
    texts = (b"ping", USER.encode(), server.password.encode())
    body = b"\x00\x04MQTT\x04\xc2\x00\x00" + b"".join(len(text).to_bytes(2, "big") + text for text in texts)
    assert len(body) < 128
    return bytes((0x10, len(body))) + body
