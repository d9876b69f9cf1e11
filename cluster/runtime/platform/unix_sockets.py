"""Finds the Unix sockets of a process, and their peers. Linux reports a peer only through sock_diag(7)."""

import os
import socket
import struct
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final, NamedTuple

import psutil

from cluster.runtime.platform.system import IS_LINUX

# nlmsghdr with SOCK_DIAG_BY_FAMILY and NLM_F_DUMP, and unix_diag_req for all states with UDIAG_SHOW_NAME and _PEER
_DUMP_REQUEST: Final = struct.pack("=IHH8x B3xI4xI8x", 40, 20, 0x301, socket.AF_UNIX, 0xFFFF_FFFF, 0x5)
_MESSAGE: Final = struct.Struct("=IH10x")  # the length and the type in nlmsghdr
_SOCKET: Final = struct.Struct("=4xI8x")  # the inode in unix_diag_msg
_ATTRIBUTE: Final = struct.Struct("=HH")  # its length and its type
_END_TYPES: Final = (2, 3)  # NLMSG_ERROR and NLMSG_DONE
_NAME: Final = 0
_PEER: Final = 2
_RESPONSE_BYTES_MAX: Final = 65_536  # the kernel sends at most 32 KiB at once


class UnixSocket(NamedTuple):
    """`id` and `peer_id` are inodes on Linux, and paths elsewhere. `peer_path` is "" unless the peer has an address."""

    id: str
    peer_id: str
    peer_path: str


class UnixSocketTable:
    """The sockets at one moment. On Linux, it covers the networks of the `lookups`, which come from `open_lookup`."""

    def __init__(self, lookups: Iterable[socket.socket]) -> None:
        self._paths: dict[str, str] = {}
        self._peers: dict[str, str] = {}
        for lookup in lookups:
            with suppress(OSError):
                for message in _dump(lookup):
                    self._add(message)

    def _add(self, message: bytes) -> None:
        inode = str(*_SOCKET.unpack_from(message))
        self._paths[inode] = ""
        for kind, value in _split(message[_SOCKET.size :], _ATTRIBUTE):
            if kind == _NAME:
                self._paths[inode] = value.rstrip(b"\0").replace(b"\0", b"@").decode(errors="replace")
            elif kind == _PEER:
                self._peers[inode] = str(*struct.unpack("=I", value))

    def list_sockets(self, process: psutil.Process) -> Iterator[UnixSocket]:
        """Yield the sockets of a process. May raise `OSError` or `psutil.Error`."""
        if not IS_LINUX:
            for each in process.net_connections("unix"):
                yield UnixSocket(str(each.laddr), str(each.raddr), str(each.raddr))
            return
        folder = f"/proc/{process.pid}/fd"
        for descriptor in os.listdir(folder):
            with suppress(OSError):
                inode = os.readlink(f"{folder}/{descriptor}").removeprefix("socket:[").removesuffix("]")
                if inode in self._paths:
                    peer = self._peers.get(inode, "")
                    yield UnixSocket(inode, peer, self._paths.get(peer, ""))


def _dump(lookup: socket.socket) -> Iterator[bytes]:
    lookup.send(_DUMP_REQUEST)
    while True:
        for kind, message in _split(lookup.recv(_RESPONSE_BYTES_MAX, socket.MSG_DONTWAIT), _MESSAGE):
            if kind in _END_TYPES:  # a kernel without unix_diag responds with an error
                return
            yield message


def _split(data: bytes, header: struct.Struct) -> Iterator[tuple[int, bytes]]:
    """Yield the type and the payload of each netlink message or attribute. Each is aligned to 4 bytes."""
    offset = 0
    while offset < len(data):
        length, kind = header.unpack_from(data, offset)
        yield kind, data[offset + header.size : offset + length]
        offset += (length + 3) // 4 * 4
