"""The *keeper*: the process that owns a lab's namespaces, and its client.

A process that joins a user namespace can never leave it, and the router also needs the host's network. So the router
stays outside, and the keeper makes its sockets. A socket remains in the network in which it was made.

Invariant: the keeper is killed when the router exits. The kernel removes a namespace with its last process.
"""

import errno
import os
import select
import signal
import socket
import sys
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Final, NoReturn
lazy import asyncio  # a drill's shell and its tools start faster without it

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import NodeId
from cluster.runtime.platform import namespaces, volumes
from cluster.runtime.platform.processes import die_with_parent

_REQUEST_BYTES_MAX: Final = 4_096


class _Enter(msgspec.Struct, frozen=True, array_like=True, tag=True):
    node: NodeId


class _CreateSocket(msgspec.Struct, frozen=True, array_like=True, tag=True):
    node: NodeId
    family: int
    kind: int
    protocol: int


class _ResizeVolume(msgspec.Struct, frozen=True, array_like=True, tag=True):
    node: NodeId
    size_bytes: int


_Request = _Enter | _CreateSocket | _ResizeVolume


def find_keeper(lab_socket_path: str) -> str:
    """Return the path of the keeper's socket, given that of any other socket of the lab."""
    return str(Path(lab_socket_path).with_name("keeper.sock"))


class Namespaces:
    """A connection to the keeper. The methods block, and raise `OSError` on failure."""

    def __init__(self, path: str) -> None:
        self.connection = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        try:
            self.connection.connect(path)
        except OSError:
            self.connection.close()
            raise

    def enter(self, node: NodeId = "") -> None:
        """Move this single-threaded process to the lab's mounts, and to the private network of `node` if it has one."""
        for descriptor in self._request(_Enter(node)):
            namespaces.join(descriptor)
            os.close(descriptor)

    def create_socket(self, node: NodeId, family: int, kind: int, protocol: int = 0) -> socket.socket:
        """Return a new socket in the private network of `node`."""
        return socket.socket(family, kind, protocol, *self._request(_CreateSocket(node, family, kind, protocol)))

    def resize_volume(self, node: NodeId, size_bytes: int) -> None:
        """Change the size of a server's volume. Raise `UsageError` if it has none, or cannot have this size."""
        reasons = {
            errno.ENOENT: "the server has no volume",
            errno.EINVAL: "the files need more space than that",
            errno.ENOMEM: f"all volumes together can have at most {volumes.total_bytes_max() // 10**6}MB",
        }
        try:
            self._request(_ResizeVolume(node, min(size_bytes, volumes.total_bytes_max() + 1)))
        except OSError as error:
            if error.errno not in reasons:
                raise
            raise UsageError(f"cannot resize the volume: {reasons[error.errno]}") from None

    def close(self) -> None:
        self.connection.close()

    def _request(self, request: _Request) -> list[int]:
        self.connection.send(msgspec.msgpack.encode(request))
        return namespaces.receive_result(self.connection)


async def fail_when_keeper_exits(path: str) -> NoReturn:
    with closing(Namespaces(path)) as keeper, suppress(ConnectionError):
        keeper.connection.setblocking(False)
        await asyncio.get_running_loop().sock_recv(keeper.connection, 1)
    raise EnvironmentFailed("the process that keeps the servers' namespaces has exited")


def start_keeper(
    path: str, private_nodes: Sequence[NodeId], volumes_dir: Path, volume_sizes: Mapping[NodeId, int]
) -> None:
    """Fork the keeper, and wait until it is ready. Call this while the process has one thread."""
    parent = os.getpid()
    ours, theirs = socket.socketpair()
    with ours:
        with theirs:
            if os.fork() == 0:
                try:
                    die_with_parent(parent)
                    signal.signal(signal.SIGTERM, signal.SIG_IGN)  # the router needs it during its own shutdown
                    keeper = _Keeper(volumes_dir, volume_sizes)
                    namespaces.send_result(theirs, partial(keeper.open, path, private_nodes))
                    keeper.serve()
                finally:
                    os._exit(1)
        try:
            namespaces.receive_result(ours)
        except OSError as error:
            sys.stderr.write(f"cannot create the servers' namespaces: {error.strerror}\n")
            raise SystemExit(1) from None


class _Keeper:
    def __init__(self, volumes_dir: Path, volume_sizes: Mapping[NodeId, int]) -> None:
        self._volumes_dir = volumes_dir
        self._volume_sizes = volume_sizes
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._mounts: list[int] = []
        self._networks: dict[NodeId, list[int]] = {}

    def open(self, path: str, private_nodes: Sequence[NodeId]) -> list[int]:
        self._listener.bind(path)
        self._listener.listen()
        self._mounts = namespaces.enter_new_mount_namespace()
        if self._volume_sizes:
            self._mounts += volumes.mount_volumes(self._volumes_dir, self._volume_sizes)
        self._networks = {node: namespaces.create_network() for node in private_nodes}
        return []

    def serve(self) -> NoReturn:
        connections = {self._listener.fileno(): self._listener}
        poller = select.poll()
        poller.register(self._listener, select.POLLIN)
        while True:
            for descriptor, _ in poller.poll():
                if connections[descriptor] is self._listener:
                    connection, _ = self._listener.accept()
                    connections[connection.fileno()] = connection
                    poller.register(connection, select.POLLIN)
                elif not self._respond(connections[descriptor]):
                    poller.unregister(descriptor)
                    connections.pop(descriptor).close()

    def _respond(self, connection: socket.socket) -> bool:
        """Handle one request. Return False if the client has disconnected."""
        data = b""
        with suppress(ConnectionError):
            data = connection.recv(_REQUEST_BYTES_MAX)
        if data:
            namespaces.send_result(connection, partial(self._execute, msgspec.msgpack.decode(data, type=_Request)))
        return bool(data)

    def _execute(self, request: _Request) -> list[int]:
        match request:
            case _Enter(node=node) if node not in self._networks and not self._volume_sizes:
                return []  # nothing differs for this process, and a user namespace would break its setuid programs
            case _Enter(node=node):
                return [os.dup(descriptor) for descriptor in self._mounts + self._networks.get(node, [])]
            case _ResizeVolume(node=node, size_bytes=size_bytes):
                volumes.resize_volume(self._volumes_dir / node, size_bytes)
                return []
            case _CreateSocket(node=node, family=family, kind=kind, protocol=protocol):
                namespaces.call_libc("setns", self._networks[node][-1], 0)
                return [socket.socket(family, kind, protocol).detach()]
