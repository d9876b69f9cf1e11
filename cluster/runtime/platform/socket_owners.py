"""Finds the process that owns a TCP socket, on Linux only.

The module uses sock_diag(7), which finds one socket in microseconds. Reading /proc/net/tcp would list every socket.
"""

import os
import socket
import struct
from collections.abc import Callable, Container, Iterator
from contextlib import contextmanager, nullcontext, suppress
from functools import cache
from typing import Final, NamedTuple
lazy import ctypes

lazy import psutil  # slow to import, and Linux does not need it

from cluster.runtime.platform.system import IS_LINUX

TcpAddress = tuple[str, int]

_NETLINK_SOCK_DIAG: Final = 4
_SOCK_DIAG_BY_FAMILY: Final = 20
_NLM_F_REQUEST: Final = 1
_ALL_TCP_STATES: Final = 0xFFFF_FFFF
_UNCONNECTED_STATE: Final = "07"
_TIME_WAIT_STATE: Final = "06"
_LISTEN_STATE: Final = "0A"
_NO_COOKIE: Final = 0xFFFF_FFFF_FFFF_FFFF
_DIAG_REQUEST: Final = "=IHH8x BB2xI 36s4xQ"  # nlmsghdr, inet_diag_req_v2 and its inet_diag_sockid
_DIAG_RESPONSE: Final = "=4xH10x 64xII"  # the type in nlmsghdr; the UID and inode in inet_diag_msg


class SocketIdentity(NamedTuple):
    uid: int
    inode: int


class TcpConnections(NamedTuple):
    """Each connection is a pair of the caller's port and the port that it called."""

    open: set[tuple[int, int]]
    closed: set[tuple[int, int]]


@cache
def supports_socket_lookup() -> bool:
    """Return whether `find_tcp_socket` and `has_socket_inode` work. Some Linux kernels and sandboxes lack sock_diag."""
    if not IS_LINUX:
        return False
    with socket.create_server(("127.0.0.1", 0)) as probe:
        try:
            found = find_tcp_socket(probe.getsockname(), ("127.0.0.1", 0))
        except OSError:
            return False
        return found is not None and has_socket_inode(os.getpid(), found.inode)


def open_lookup(create_socket: Callable[[int, int, int], socket.socket] = socket.socket) -> socket.socket:
    """Return a connection to the kernel, which finds the sockets in the network of `create_socket`."""
    return create_socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG)


def find_tcp_socket(
    local: TcpAddress, remote: TcpAddress, lookup: socket.socket | None = None
) -> SocketIdentity | None:
    """Look up the socket with these IPv4 addresses. Return None if no process has it open. May raise `OSError`.

    `lookup`, from `open_lookup`, selects another network than this process's.
    """
    found = query_tcp_socket(local, remote, lookup)
    return found if found is not None and found.inode else None


def query_tcp_socket(
    local: TcpAddress, remote: TcpAddress, lookup: socket.socket | None = None
) -> SocketIdentity | None:
    """Like `find_tcp_socket`, but also find a socket that its process has closed, while the kernel still keeps it.

    Its inode is 0. So is its UID, at once on older kernels, and otherwise when its FIN has been acknowledged.
    """
    addresses = struct.pack("!HH16s16s", local[1], remote[1], socket.inet_aton(local[0]), socket.inet_aton(remote[0]))
    header = (struct.calcsize(_DIAG_REQUEST), _SOCK_DIAG_BY_FAMILY, _NLM_F_REQUEST)
    query = (socket.AF_INET, socket.IPPROTO_TCP, _ALL_TCP_STATES, addresses, _NO_COOKIE)
    with open_lookup() if lookup is None else nullcontext(lookup) as kernel:
        kernel.send(struct.pack(_DIAG_REQUEST, *header, *query))
        response = kernel.recv(4_096, socket.MSG_DONTWAIT)  # the kernel responds during `send`
    if len(response) < struct.calcsize(_DIAG_RESPONSE):
        return None
    message_type, uid, inode = struct.unpack_from(_DIAG_RESPONSE, response)
    return SocketIdentity(uid, inode) if message_type == _SOCK_DIAG_BY_FAMILY else None


def list_listening_ports(pid: int, protocol: str = "tcp") -> set[int]:
    """Return the ports on which any process listens in the network of `pid`. psutil sees only this network."""
    wanted = _LISTEN_STATE if protocol == "tcp" else _UNCONNECTED_STATE
    return {local for local, _, state in _read_socket_table(pid, protocol) if state == wanted}


def list_tcp_connections(ports: Container[int]) -> TcpConnections:
    """Return the connections to `ports`. One that closed without a reset stays for 60 s. Other systems report none."""
    connections = TcpConnections(open=set(), closed=set())
    for local, remote, state in _read_socket_table(os.getpid(), "tcp"):
        found = connections.closed if state == _TIME_WAIT_STATE else connections.open
        if remote in ports:
            found.add((local, remote))
        elif local in ports:  # only the end that closes first is kept, which can be the server's
            found.add((remote, local))
    return connections


def _read_socket_table(pid: int, protocol: str) -> Iterator[tuple[int, int, str]]:
    """Yield the local port, the remote port and the state of each socket in the network of `pid`."""
    for table in (protocol, f"{protocol}6"):
        with suppress(OSError), open(f"/proc/{pid}/net/{table}", encoding="ascii") as rows:
            rows.readline()  # the header
            for _, local, remote, state, *_ in map(str.split, rows):
                yield int(local.rpartition(":")[2], 16), int(remote.rpartition(":")[2], 16), state


def list_udp_ports(pid: int) -> set[int]:
    if IS_LINUX:  # psutil cannot see a private network
        return list_listening_ports(pid, "udp")
    with suppress(psutil.Error):
        addresses = (each.laddr for each in psutil.Process(pid).net_connections("udp"))
        return {address.port for address in filter(None, addresses)}  # an unbound socket has none
    return set()


@contextmanager
def access_descriptors(pid: int) -> Iterator[None]:
    """Let this thread read the descriptors of another user's process, if it runs as root in a container.

    There root lacks CAP_SYS_PTRACE, so it must take the owner's file system IDs. They apply to one thread only.
    """
    owner = None
    if IS_LINUX and os.geteuid() == 0:
        try:
            os.readlink(f"/proc/{pid}/cwd")
        except PermissionError:
            with suppress(OSError):
                owner = os.stat(f"/proc/{pid}")
        except OSError:  # it has exited
            pass
    if owner is None:
        yield
        return
    libc = ctypes.CDLL(None)
    libc.setfsgid(owner.st_gid)
    libc.setfsuid(owner.st_uid)
    try:
        yield
    finally:
        libc.setfsuid(0)
        libc.setfsgid(os.getegid())


def has_socket_inode(pid: int, inode: int) -> bool:
    """Return whether a process has the socket open. Return False if it has exited or may not be inspected."""
    with access_descriptors(pid):
        return _has_socket_inode(pid, inode)


def _has_socket_inode(pid: int, inode: int) -> bool:
    try:
        descriptors = os.listdir(f"/proc/{pid}/fd")
    except FileNotFoundError, ProcessLookupError, PermissionError:
        return False
    wanted = f"socket:[{inode}]"
    for descriptor in reversed(descriptors):  # a new socket tends to have a high number
        with suppress(OSError):
            if os.readlink(f"/proc/{pid}/fd/{descriptor}") == wanted:
                return True
    return False
