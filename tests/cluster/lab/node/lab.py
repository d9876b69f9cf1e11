"""A fake supervisor, free ports, and nodes that run in this process or in their own."""

import asyncio
import random
import socket
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any, cast

import msgspec

from cluster.clock.monotonic import now_us
from cluster.core.kv.ops import Read, Reply, Write
from cluster.core.policy import ClientPolicy, Policy
from cluster.core.types import SECOND, NodeId
from cluster.faults.plan import FaultPlan
from cluster.lab.node.node import Node
from cluster.lab.workload.kv_client import KeyValueClient
from cluster.lab.workload.router import Router
from cluster.net import wire
from cluster.net.framing import FrameSplitter
from cluster.telemetry.control import Hello, NodeEventBatch, NodeRequest, SetFaultPlan
from cluster.telemetry.events import NodeState
from cluster.telemetry.specs import NodeSpec

SECRET = b"a secret of this run"
PATIENCE_S = 60.0  # reached only if the awaited event never occurs
PATIENCE_US = int(PATIENCE_S * SECOND)


def free_ports(count: int) -> list[int]:
    """Return ports that are currently free for both TCP and UDP."""
    held: list[socket.socket] = []
    ports: list[int] = []
    while len(ports) < count:
        tcp = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
        udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        held += [tcp, udp]
        tcp.bind(("127.0.0.1", 0))
        try:
            udp.bind(tcp.getsockname())
        except OSError:
            continue
        ports.append(tcp.getsockname()[1])
    for each in held:
        each.close()
    return ports


class ControlConnection(asyncio.Protocol):
    """The supervisor's end of one node's control connection."""

    def __init__(self, owner: Supervisor) -> None:
        self._owner = owner
        self._splitter = FrameSplitter()
        self.transport: asyncio.Transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        for body in self._splitter.feed(data):
            self._owner.take(self, wire.CONTROL.decode_body(body))


class Supervisor:
    """Listens on the control socket, records every event, and lets tests wait for events."""

    def __init__(self, path: Path) -> None:
        self.path = str(path)
        self.events: list[Any] = []
        self.hellos: list[Hello] = []
        self.lines: dict[NodeId, ControlConnection] = {}
        self._news: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._server: asyncio.Server | None = None

    async def open(self) -> None:
        self._server = await asyncio.get_running_loop().create_unix_server(lambda: ControlConnection(self), self.path)

    async def close(self) -> None:
        for line in self.lines.values():
            line.transport.abort()
        if self._server is not None:
            self._server.close()
            await self._server.wait_closed()

    def hang_up(self, node: NodeId) -> None:
        self.lines.pop(node).transport.abort()

    def tell(self, node: NodeId, message: SetFaultPlan | NodeRequest) -> None:
        self.lines[node].transport.write(wire.CONTROL.encode(message))

    async def plan(self, plan: FaultPlan) -> None:
        """Send a fault plan to every node and wait until all have acknowledged it."""
        since = len(self.events)
        for node in self.lines:
            self.tell(node, SetFaultPlan(plan))
        for node in list(self.lines):
            await self.wait_for_event(
                "fault-ack", lambda e, n=node: e.node == n and e.version == plan.version, since=since
            )

    async def wait_for_event(self, tag: str, wanted: Callable[[Any], bool] = lambda _: True, since: int = 0) -> Any:
        """Wait for the first event with this tag, from number `since` on, that satisfies `wanted`."""
        seen = since
        async with asyncio.timeout(PATIENCE_S):
            while True:
                for event in self.events[seen:]:
                    if type(event).__struct_config__.tag == tag and wanted(event):
                        return event
                seen = len(self.events)
                await asyncio.shield(self._news)

    async def leader(self, nodes: list[NodeId]) -> NodeState:
        """Wait until new reports of all `nodes` agree on a term and on a leader among them. Return the leader's."""
        began_us = now_us()
        states: dict[NodeId, NodeState] = {}

        def completes_agreement(state: NodeState) -> bool:
            if state.node in nodes and state.at_us > began_us:
                states[state.node] = state
            agreeing = [each for each in states.values() if (each.term, each.leader) == (state.term, state.leader)]
            return state.leader in nodes and len(agreeing) == len(nodes)

        return states[(await self.state(completes_agreement)).leader]

    async def state(self, wanted: Callable[[NodeState], bool]) -> NodeState:
        return await self.wait_for_event("state", wanted, since=len(self.events))

    def take(self, line: ControlConnection, message: object) -> None:
        """Handle a message from the node connected through `line`."""
        if isinstance(message, Hello):
            self.hellos.append(message)
            self.lines[message.name] = line
        elif isinstance(message, NodeEventBatch):
            self.events += message.events
        news, self._news = self._news, asyncio.get_running_loop().create_future()
        news.set_result(None)


def specs(run_dir: Path, count: int, voters: int | None = None, policy: Policy | None = None) -> dict[NodeId, NodeSpec]:
    """Build the specs of n1…n`count` for one run."""
    nodes = [f"n{number}" for number in range(1, count + 1)]
    members = dict(zip(nodes, free_ports(count), strict=True))
    return {
        node: NodeSpec(
            node=node,
            epoch=1,
            ports=members,
            voters=tuple(nodes[: voters or count]),
            policy=policy or Policy(),
            secret=SECRET,
            data_dir=str(run_dir / node),
            control_path=str(run_dir / "s"),
            seed=7,
            state_interval_us=50_000,
        )
        for node in nodes
    }


class Nodes:
    """Nodes of one run inside this process."""

    def __init__(self, specs: dict[NodeId, NodeSpec]) -> None:
        self.specs = specs
        self.nodes: dict[NodeId, Node] = {}
        self.runs: dict[NodeId, asyncio.Task[int]] = {}

    def start(self, name: NodeId) -> Node:
        node = self.nodes[name] = Node(self.specs[name], lambda reason: node.end())
        self.runs[name] = asyncio.create_task(node.run())
        return node

    async def stop(self, name: NodeId) -> int:
        self.nodes[name].end()
        return await self.runs.pop(name)

    async def restart(self, name: NodeId) -> None:
        await self.stop(name)
        self.specs[name] = msgspec.structs.replace(self.specs[name], epoch=self.specs[name].epoch + 1)
        self.start(name)

    def open_router(self) -> Router:
        spec = self.specs["n1"]
        return Router("c1", spec.ports, spec.voters, spec.secret, random.Random(5))

    async def request(self, operation: Read | Write) -> Reply:
        """Run an operation exactly once, following the leader through any election."""
        with closing(self.open_router()) as router:
            client = KeyValueClient(router, ClientPolicy(attempts=2))  # more than one attempt makes it use a session
            send = client.read if isinstance(operation, Read) else client.write
            reply, _ = await send(operation, PATIENCE_US)
        return reply


class Processes:
    """Nodes of one run, each in a process of its own."""

    def __init__(self, run_dir: Path) -> None:
        self._run_dir = run_dir
        self.running: dict[NodeId, subprocess.Popen[bytes]] = {}

    def start(self, spec: NodeSpec) -> subprocess.Popen[bytes]:
        return self.start_from(spec.node, msgspec.msgpack.encode(spec))

    def start_from(self, node: NodeId, spec: bytes) -> subprocess.Popen[bytes]:
        path = self._run_dir / f"{node}.spec"
        path.write_bytes(spec)
        return self.start_command(node, ["-m", "cluster.lab.node", str(path)])

    def start_command(self, name: str, arguments: list[str]) -> subprocess.Popen[bytes]:
        process = subprocess.Popen([sys.executable, *arguments], stderr=subprocess.PIPE, cwd=Path.cwd())
        self.running[name] = process
        return process

    def end(self) -> None:
        for process in self.running.values():
            process.kill()
            process.communicate()


async def wait_for_exit(process: subprocess.Popen[bytes]) -> tuple[int, str]:
    """Wait for a process to exit, and return its exit code and standard error."""
    _, stderr = await asyncio.to_thread(process.communicate, timeout=PATIENCE_S)
    return process.returncode, stderr.decode()


async def poll_until(holds: Callable[[], bool]) -> None:
    """Poll, with a deadline, for a condition that no event announces."""
    async with asyncio.timeout(PATIENCE_S):
        while not holds():  # noqa: ASYNC110 - the thing under test has no event for it
            await asyncio.sleep(0.001)  # allow(sleep): another connection changes the state without a notification
