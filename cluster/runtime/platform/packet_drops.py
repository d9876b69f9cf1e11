"""Makes the kernel drop the packets that arrive for one TCP socket, without privileges. Works on Linux only.

The socket requires a TTL of 255 (`IP_MINTTL`, RFC 5082), and ordinary packets start with 64. The kernel drops them
before TCP sees them, so the peer receives neither acknowledgements nor resets.
"""

import socket
import struct
from functools import cache
from typing import Final

from cluster.runtime.platform.system import IS_LINUX

_IP_MINTTL: Final = 21
_IPV6_MINHOPCOUNT: Final = 73
_TCP_KEEPIDLE: Final = 4
_SO_MEMINFO: Final = 55
_MEMINFO_DROPS: Final = struct.Struct("=32xI")
_TTL_MAX: Final = 255


@cache
def supports_packet_drops() -> bool:
    """Return whether the other functions work. Some sandboxes lack the socket options, or ignore them."""
    if not IS_LINUX:
        return False
    with socket.socket() as probe:
        try:
            set_dropping(probe, True)
            count_drops(probe)
            return probe.getsockopt(socket.IPPROTO_IP, _IP_MINTTL) == _TTL_MAX
        except OSError, struct.error:
            return False


def set_dropping(endpoint: socket.socket, is_dropping: bool) -> None:
    """Start or stop dropping the packets for a connection or a listener."""
    is_ipv6 = endpoint.family == socket.AF_INET6
    level, option = (socket.IPPROTO_IPV6, _IPV6_MINHOPCOUNT) if is_ipv6 else (socket.IPPROTO_IP, _IP_MINTTL)
    endpoint.setsockopt(level, option, _TTL_MAX if is_dropping else 0)


def set_probing(connection: socket.socket, is_probing: bool) -> None:
    """Start or stop sending a keepalive probe after each idle second, which finds a peer whose reset was dropped."""
    connection.setsockopt(socket.IPPROTO_TCP, _TCP_KEEPIDLE, 1)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, is_probing)


def count_drops(endpoint: socket.socket) -> int:
    """Return the number of packets that the socket has dropped since it was created."""
    return int(_MEMINFO_DROPS.unpack(endpoint.getsockopt(socket.SOL_SOCKET, _SO_MEMINFO, _MEMINFO_DROPS.size))[0])


class PacketDropper:
    """Drops the packets for one socket on demand, and counts them."""

    def __init__(self, endpoint: socket.socket, *, is_connection: bool) -> None:
        self._endpoint = endpoint
        self._is_connection = is_connection
        self._counted = 0
        self.is_active = False

    def set_active(self, is_active: bool) -> None:
        """Start or stop dropping. Do nothing on a system that cannot drop packets."""
        if is_active == self.is_active or not supports_packet_drops():
            return
        self.is_active = is_active
        self._counted = count_drops(self._endpoint)
        set_dropping(self._endpoint, is_active)
        if self._is_connection:
            set_probing(self._endpoint, not is_active)

    def take_count(self) -> int:
        """Return the number of packets that were dropped since the previous call."""
        if not self.is_active:
            return 0
        before = self._counted
        self._counted = count_drops(self._endpoint)
        return self._counted - before
