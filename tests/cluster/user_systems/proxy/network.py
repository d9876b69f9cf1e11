"""A `ServerProxy` in front of listeners that the test owns, with callers that belong to real process groups."""

import asyncio
import errno
import os
import random
import signal
import socket
import subprocess
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack, asynccontextmanager, closing, contextmanager

from cluster.commands import Roster, parse
from cluster.commands.dialect import server_dialect
from cluster.faults.fault_table import FaultTable
from cluster.faults.plan import LinkFault
from cluster.processes import ports
from cluster.user_systems.proxy.links import LinkCounters
from cluster.user_systems.proxy.routes import Route
from cluster.user_systems.proxy.server_proxy import ServerProxy

TARGET = "n2"


@contextmanager
def process_group_holding(connection: socket.socket, script: str = "echo; read line") -> Iterator[int]:
    """Run a shell script that inherits the socket as stderr, and yield its process group once it prints a line."""
    with subprocess.Popen(
        ["/bin/sh", "-c", script],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=connection.fileno(),
        start_new_session=True,
    ) as process:
        process.stdout.readline()
        try:
            yield process.pid
        finally:
            os.killpg(process.pid, signal.SIGKILL)


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(30):
        while not condition():  # noqa: ASYNC110 - the proxy has counters, but no events
            # allow(sleep): the proxy changes its counters without a notification
            await asyncio.sleep(0.001)  # a busy loop would keep the GIL from the thread that looks up callers


async def send(connection: socket.socket, data: bytes) -> None:
    await asyncio.get_running_loop().sock_sendall(connection, data)


async def receive(connection: socket.socket, size_bytes: int = 1) -> bytes:
    """Read `size_bytes`, or fewer at EOF."""
    data = bytearray()
    async with asyncio.timeout(30):
        while len(data) < size_bytes:
            chunk = await asyncio.get_running_loop().sock_recv(connection, size_bytes - len(data))
            if not chunk:
                break
            data += chunk
    return bytes(data)


def is_silent(connection: socket.socket) -> bool:
    """Return whether neither data nor EOF has arrived."""
    try:
        connection.recv(1, socket.MSG_PEEK)
    except BlockingIOError:
        return True
    return False


def is_refused(port: int) -> bool:
    with socket.socket() as caller:
        return caller.connect_ex(("127.0.0.1", port)) == errno.ECONNREFUSED


class Network:
    """The proxy of the server `TARGET`, and the listener behind it."""

    def __init__(self, tasks: asyncio.TaskGroup, resources: ExitStack, is_attached: bool, seed: int, **options) -> None:
        self._faults = FaultTable()
        self._resources = resources
        self.port, self._target_port = resources.enter_context(closing(ports.allocate(2))).ports
        self.start_listening()
        self.proxy = ServerProxy(tasks, random.Random(seed), **options)
        self.proxy.listen(Route(TARGET, "main", self.port, self._target_port, is_attached=is_attached))

    def start_listening(self) -> None:
        self.listener = self._resources.enter_context(socket.create_server(("127.0.0.1", self._target_port)))
        self.listener.setblocking(False)

    def stop_listening(self) -> None:
        self.listener.close()

    def set_faults(self, *faults: LinkFault) -> None:
        self.proxy.set_faults(faults)

    def inject(self, text: str) -> None:
        """Add the fault of a command, in which `TARGET` is named db."""
        roster = Roster(nodes=("n1", TARGET), voters=("n1", TARGET))
        self._faults.add(parse(text, server_dialect({"db": (TARGET,)})), roster, text, "test", 0)
        self.proxy.set_faults(link for fault in self._faults.active() for link in fault.plan.links)

    def heal(self) -> None:
        for fault in self._faults.active():
            self._faults.end(fault.id)
        self.set_faults()

    async def send_and_close(self, data: bytes) -> None:
        """Close a connection before the proxy can accept it, and wait until the proxy has handled it."""
        before = self._count_handled()
        with socket.create_connection(("127.0.0.1", self.port)) as caller:
            caller.sendall(data)
        await until(lambda: self._count_handled() > before)

    def counters(self, source: str, target: str) -> LinkCounters:
        matches = (link for link in self.proxy.counters() if (link.source, link.target) == (source, target))
        return next(matches, LinkCounters(source, target))

    def new_socket(self) -> socket.socket:
        return self._resources.enter_context(socket.socket())

    async def dial(self, server: str | None = None) -> socket.socket:
        """Connect as a server or as a client, and wait until the proxy has identified or refused the connection."""
        caller = self.new_socket()
        with ExitStack() as holder:
            if server is not None:
                self.proxy.set_process_group(server, holder.enter_context(process_group_holding(caller)))
            before = self._count_handled()
            caller.connect(("127.0.0.1", self.port))
            caller.setblocking(False)
            await until(lambda: self._count_handled() > before)
        return caller

    def _count_handled(self) -> int:
        return sum(link.connections for link in self.proxy.counters()) + self.proxy.refusals.total()

    async def accept(self) -> socket.socket:
        async with asyncio.timeout(30):
            accepted, _ = await asyncio.get_running_loop().sock_accept(self.listener)
        return self._resources.enter_context(accepted)

    async def connect(self, server: str | None = None) -> tuple[socket.socket, socket.socket]:
        """Return the caller's and the target's socket of a new connection that has carried one byte to the target."""
        caller = await self.dial(server)
        target = await self.accept()
        await send(caller, b"!")
        assert await receive(target) == b"!"
        return caller, target


@asynccontextmanager
async def running_network(*, is_attached: bool = True, seed: int = 1, **options) -> AsyncIterator[Network]:
    with ExitStack() as resources:
        async with asyncio.TaskGroup() as tasks:
            network = Network(tasks, resources, is_attached, seed, **options)
            try:
                yield network
            finally:
                network.proxy.close()
        await asyncio.sleep(0)  # transports close their sockets in the next iteration
