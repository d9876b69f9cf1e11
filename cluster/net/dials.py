"""Records the TCP connections that this process opens to chosen ports.

The kernel keeps the ports of a closed connection for a while, but not its process. With this record, the router can
tell its own connections to a server, such as those of probes and proxies, from those of other programs.
"""

import asyncio
from collections import Counter
from collections.abc import Container
from typing import Final, NamedTuple


class Dials(NamedTuple):
    """The connections to the watched ports.

    Attributes:
        connected: The local and the remote port of each connection.
        unfinished: The attempts that have not reported their local port, by remote port. They may have connected.
    """

    connected: set[tuple[int, int]]
    unfinished: Counter[int]


class DialLog:
    """It records nothing until `watched_ports` is set. Call `take` periodically from then on."""

    def __init__(self) -> None:
        self.watched_ports: Container[int] = ()
        self._dials = Dials(set(), Counter())

    def begin(self, port: int) -> None:
        if port in self.watched_ports:
            self._dials.unfinished[port] += 1

    def finish(self, port: int, transport: asyncio.BaseTransport) -> None:
        if port in self.watched_ports and (address := transport.get_extra_info("sockname")):
            self._dials.connected.add((address[1], port))
            self._dials.unfinished[port] = max(self._dials.unfinished[port] - 1, 0)  # `take` may have intervened

    def take(self) -> Dials:
        dials = self._dials
        self._dials = Dials(set(), Counter())
        return dials


OWN_DIALS: Final = DialLog()
