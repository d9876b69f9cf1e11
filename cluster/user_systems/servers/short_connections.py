"""Detects direct connections between servers that are too short for a sample of their sockets, on Linux.

For example, n1 sends its heartbeats through n2's proxy, but replicates each write over a new connection to n2's own
port. A partition then blocks some traffic, and still does not separate them.

The kernel keeps a closed connection for a minute, but not its process. The caller could therefore be a user's client.
A server is only blamed if its command, variables or files contain the port, and faultline did not open the connection.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from cluster.core.types import SECOND, Micros
from cluster.faults.plan import FaultPlan
from cluster.net.dials import OWN_DIALS
from cluster.runtime.platform.socket_owners import list_tcp_connections
from cluster.server_file.model import Server
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.proxy.routes import Route

_INTERVAL_US: Final[Micros] = 20 * SECOND  # well within the 60 s of TIME_WAIT


class _GivenPort(NamedTuple):
    """`caller` knows a `port` on which `target` itself listens. `endpoints` are the names that faults have for it."""

    caller: Server
    target: Server
    port: int
    endpoints: frozenset[str]


def _list_given_ports(servers: Sequence[Server], routes: Collection[Route]) -> Iterator[_GivenPort]:
    proxy_ports = {route.port for route in routes} | {route.target_port for route in routes if route.socket_path}
    for caller in servers:
        text = "\n".join((*caller.command, *caller.env.values(), *caller.files.values()))
        numbers = set(re.findall(r"\b[0-9]{4,5}\b", text))
        for target in servers:
            if target is caller or target.is_attached:  # an attached server has callers outside the lab
                continue
            for port in sorted(set(map(int, numbers.intersection(target.aliases))) - proxy_ports):
                endpoints = {route.endpoint for route in routes if route.target_port == port}
                yield _GivenPort(caller, target, port, frozenset({target.node, *endpoints}))


class ShortConnectionDetector:
    """Reports a bypass if a given port has had connections while a partition separated it from a server that knows it.

    It reads the kernel's table only during such a partition, and on the event loop, so that no dial of this process
    begins between that read and `OWN_DIALS.take`.
    """

    def __init__(self, servers: Sequence[Server], routes: Collection[Route], clock: Clock, outbox: Outbox) -> None:
        self._given = list(_list_given_ports(servers, routes))
        self._clock = clock
        self._outbox = outbox
        self._partitioned: list[_GivenPort] = []
        self._earlier: set[tuple[int, int]] = set()
        self._checked_us: Micros = 0

    def set_plan(self, plan: FaultPlan) -> None:
        cuts = {frozenset((link.source, link.target)) for link in plan.links if link.cut}
        partitioned = [given for given in self._given if _is_cut(given, cuts)]
        if partitioned != self._partitioned:
            self._check_and_watch(partitioned)

    def tick(self) -> None:
        if self._clock.machine_us - self._checked_us >= _INTERVAL_US:
            self.check()

    def check(self) -> None:
        """Call this at the end of the run too."""
        if self._partitioned:
            self._check_and_watch(self._partitioned)

    def _check_and_watch(self, partitioned: list[_GivenPort]) -> None:
        """Judge the connections since the previous call, and then watch the ports of `partitioned`."""
        connections = list_tcp_connections({given.port for given in (*self._partitioned, *partitioned)})
        dials = OWN_DIALS.take()
        new = connections.closed - dials.connected - self._earlier
        unexplained = Counter(port for _, port in new) - dials.unfinished
        for given in self._partitioned:
            if unexplained[given.port]:
                self._report(given)
                self._given = partitioned = []  # one bypass settles the verdict
                break
        self._partitioned = partitioned
        self._earlier = connections.closed | connections.open
        self._checked_us = self._clock.machine_us
        OWN_DIALS.watched_ports = {given.port for given in partitioned}

    def _report(self, given: _GivenPort) -> None:
        text = (
            f"{given.caller.name} may bypass the partition: it is given port {given.port} of {given.target.name}, "
            "which had a direct connection too short to identify; give it that port's proxy instead, "
            'or set network = "private"'
        )
        self._outbox.report_problem(given.caller.node, "short connections", text, ProblemKind.BYPASS)


def _is_cut(given: _GivenPort, cuts: Collection[frozenset[str]]) -> bool:
    return any(frozenset((given.caller.node, endpoint)) in cuts for endpoint in given.endpoints)
