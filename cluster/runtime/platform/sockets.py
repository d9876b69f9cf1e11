"""Socket limits and options that differ between systems."""

import errno
import socket
from pathlib import Path
from typing import Final

from cluster.runtime.platform.system import IS_LINUX

# `sun_path` holds 108 bytes on Linux and 104 on macOS. One limit for both keeps a run directory valid on either.
SOCKET_PATH_BYTES_MAX: Final = 100

_EPHEMERAL_PORTS_FILE = Path("/proc/sys/net/ipv4/ip_local_port_range")
_DEFAULT_EPHEMERAL_PORTS: Final = range(32_768, 61_000) if IS_LINUX else range(49_152, 65_536)
_BUFFERED_DATAGRAMS: Final = 8


def ephemeral_ports() -> range:
    """Return the ports that the system assigns to outgoing connections."""
    try:
        first, last = (int(word) for word in _EPHEMERAL_PORTS_FILE.read_text().split())
    except OSError, ValueError:
        return _DEFAULT_EPHEMERAL_PORTS
    return range(first, last + 1)


def set_connection_option(connection: socket.socket, level: int, option: int, value: int | bytes) -> None:
    """Set an option on a connection that the peer may have reset. macOS then fails with EINVAL, which is ignored."""
    try:
        connection.setsockopt(level, option, value)
    except OSError as error:
        if IS_LINUX or error.errno != errno.EINVAL:
            raise


def allow_datagram_size(endpoint: socket.socket, size_bytes: int) -> None:
    """Enlarge a datagram socket's buffers so that it can send and receive messages of this size."""
    # On macOS a datagram must fit the socket buffers, whose defaults allow 9,216 bytes for UDP and 2,048 for Unix
    # sockets.
    wanted_bytes = _BUFFERED_DATAGRAMS * size_bytes
    for option in (socket.SO_SNDBUF, socket.SO_RCVBUF):
        if endpoint.getsockopt(socket.SOL_SOCKET, option) < wanted_bytes:
            endpoint.setsockopt(socket.SOL_SOCKET, option, wanted_bytes)
