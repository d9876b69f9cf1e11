"""faultline's adapter for the throughput benchmark: real nodes without a supervisor, with telemetry discarded."""

import asyncio
import secrets
import sys
import time
from typing import Final, cast

import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.core.kv.ops import Put
from cluster.core.types import MS, NodeId
from cluster.lab.node.listener import set_nodelay
from cluster.lab.supervisor.profiles import PROFILES
from cluster.net import wire
from cluster.net.framing import FrameSplitter
from cluster.telemetry.control import NodeEventBatch
from cluster.telemetry.events import RoleReported
from cluster.telemetry.specs import NodeSpec
from cluster.text.output_files import write_atomically
from tui.tools.bench.baselines.interface import LoadCounter, LoadResult, encode_requests, slots_per_connection
from tui.tools.bench.baselines.measure import measure_load
from tui.tools.bench.baselines.sandbox import ServerProcesses

LEADER_TIMEOUT_S: Final = 15.0
# The same timing as etcd: a 100 ms heartbeat and a one-second election timeout.
PROFILE: Final = "lan"
STATE_INTERVAL_US: Final = 100 * MS  # the time between a node's status reports


class Faultline:
    """A cluster of faultline nodes. Each starts in a new interpreter, not from the fork server that a lab uses."""

    name = "faultline"

    def __init__(self) -> None:
        self._secret = secrets.token_bytes(16)
        self._servers: ServerProcesses | None = None
        self._server: asyncio.Server | None = None
        self._leader_found: asyncio.Future[NodeId] | None = None
        self._members: dict[NodeId, int] = {}
        self._control_connections: list[asyncio.BaseTransport] = []

    @property
    def pids(self) -> list[int]:
        assert self._servers is not None, "start() must be called first"
        return self._servers.pids

    async def start(self, node_count: int) -> None:
        loop = asyncio.get_running_loop()
        self._servers = servers = ServerProcesses(self.name, node_count)
        self._leader_found = leader_found = loop.create_future()
        control = str(servers.path / "control.sock")
        self._server = await loop.create_unix_server(
            lambda: _LeaderListener(leader_found, self._control_connections), control
        )
        self._members = {f"n{number}": port for number, port in enumerate(servers.ports, 1)}
        for number, node in enumerate(self._members, 1):
            spec = NodeSpec(
                node=node,
                epoch=1,
                ports=self._members,
                voters=tuple(self._members),
                policy=PROFILES[PROFILE],
                secret=self._secret,
                data_dir=str(servers.path / node),
                control_path=control,
                seed=number,
                state_interval_us=STATE_INTERVAL_US,
                niceness=0,  # the same priority as the baseline systems
            )
            path = servers.path / f"{node}.spec"
            write_atomically(path, msgspec.msgpack.encode(spec))
            servers.spawn(node, [sys.executable, "-P", "-m", "cluster.lab.node", str(path)])
        try:
            await asyncio.wait_for(asyncio.shield(leader_found), LEADER_TIMEOUT_S)
        except TimeoutError:
            raise EnvironmentFailed(
                f"faultline elected no leader within {LEADER_TIMEOUT_S:g} s: {servers.last_error_line('n1')}"
            ) from None

    async def run_load(self, in_flight: int, duration_s: float) -> LoadResult:
        assert self._leader_found is not None, "start() must be called first"
        port = self._members[self._leader_found.result()]
        counter = LoadCounter()
        loads = [_LoadConnection(self._secret, share, counter) for share in slots_per_connection(in_flight)]
        loop = asyncio.get_running_loop()
        for load in loads:
            await loop.create_connection(lambda load=load: load, "127.0.0.1", port)  # type: ignore[misc]
            await load.accepted
        for load in loads:
            load.begin()
        result = await measure_load(counter, self.pids, duration_s)
        for load in loads:
            load.close()
        return result

    def close_control_connections(self) -> None:
        """Disconnect from the nodes, as a supervisor does when it dies."""
        for connection in self._control_connections:
            connection.close()

    async def stop(self) -> None:
        if self._server is not None:
            self._server.close()
        if self._servers is not None:
            self._servers.close()


class _LeaderListener(asyncio.Protocol):
    """Receives a node's control connection in place of the supervisor, and reports the first leader."""

    def __init__(self, leader_found: asyncio.Future[NodeId], connections: list[asyncio.BaseTransport]) -> None:
        self._leader_found = leader_found
        self._connections = connections
        self._splitter = FrameSplitter()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._connections.append(transport)

    def data_received(self, data: bytes) -> None:
        bodies = self._splitter.feed(data)
        if self._leader_found.done():
            return
        for body in bodies:
            message = wire.CONTROL.decode_body(body)
            for event in message.events if isinstance(message, NodeEventBatch) else ():
                if isinstance(event, RoleReported) and event.role == "leader" and not self._leader_found.done():
                    self._leader_found.set_result(event.node)


class _LoadConnection(asyncio.Protocol):
    """One connection that keeps `slot_count` puts in flight.

    Each slot sends its next put when the previous one completes. A request's ID is its slot number, so frames can be
    encoded in advance.
    """

    def __init__(self, secret: bytes, slot_count: int, counter: LoadCounter) -> None:
        self._secret = secret
        self._counter = counter
        self._frames = encode_requests(
            slot_count, lambda slot, key, value: wire.CLIENT.encode(wire.ClientRequest(slot, Put(key, value)))
        )
        self._next_request = [0] * slot_count
        self._sent_ns = [0] * slot_count
        self._splitter = FrameSplitter()
        self.accepted: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._transport: asyncio.Transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        set_nodelay(self._transport)

    def begin(self) -> None:
        now_ns = time.perf_counter_ns()
        self._sent_ns = [now_ns] * len(self._frames)
        self._transport.write(b"".join(frames[0] for frames in self._frames))

    def close(self) -> None:
        self._transport.abort()

    def data_received(self, data: bytes) -> None:
        bodies = self._splitter.feed(data)
        if self.accepted.done():
            self._handle_replies(bodies)
        else:
            for body in bodies:
                self._handshake(wire.HANDSHAKE.decode_body(body))

    def _handshake(self, message: wire.Handshake) -> None:
        if isinstance(message, wire.Challenge):
            proof = wire.prove(self._secret, message.nonce, "client", "bench", 0)
            self._transport.write(wire.HANDSHAKE.encode(proof))
        else:
            self.accepted.set_result(None)

    def _handle_replies(self, bodies: list[bytes]) -> None:
        now_ns = time.perf_counter_ns()
        out = []
        counter = self._counter
        for message in [reply for body in bodies for reply in wire.decode_replies(body)]:
            slot = message.id
            counter.record(message.reply.outcome == "ok", now_ns - self._sent_ns[slot])
            if counter.running:
                frames = self._frames[slot]
                self._next_request[slot] = request_index = (self._next_request[slot] + 1) % len(frames)
                self._sent_ns[slot] = now_ns
                out.append(frames[request_index])
        if out:
            self._transport.write(b"".join(out))
