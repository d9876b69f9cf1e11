"""Detects traffic that bypasses the proxies, and so a network fault. On private networks, only a Unix socket can.

Traffic that bypasses a partition makes the run vacuous. Traffic that bypasses another fault, or that only might exist,
causes a warning.

The servers' sockets are sampled, which misses the connections that `short_connections` looks for. The kernel does not
record who sends to a UDP port, so a port whose proxy has carried a datagram is trusted, unless a socket is connected
directly to it.
"""

import asyncio
import socket
import time
from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import psutil

from cluster.commands.targets import is_port
from cluster.core.types import NodeId
from cluster.faults.plan import FaultPlan
from cluster.runtime.platform.socket_owners import access_descriptors
from cluster.runtime.platform.sockets import ephemeral_ports
from cluster.runtime.platform.unix_sockets import UnixSocket, UnixSocketTable
from cluster.user_systems.protocol.control import ProblemKind
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.proxy.routes import Route
from cluster.user_systems.router.process_groups import find_members

_INTERVAL_MIN_S: Final = 1.0
# Sampling many processes is slow, so the wait after a sample is at least this many times as long as the sample took.
_IDLE_RATIO: Final = 10
_PRIVATE_ADVICE: Final = '; on Linux, network = "private" covers every port'


class DirectConnection(NamedTuple):
    """A connection that `caller` opened to the `port` on which `target` itself listens."""

    caller: NodeId
    target: NodeId
    port: int


class UdpSocket(NamedTuple):
    """A UDP socket of `server`. `remote_port` is 0 unless the socket is connected."""

    server: NodeId
    port: int
    remote_port: int


class UnixConnection(NamedTuple):
    caller: NodeId
    target: NodeId
    path: str


class Sockets(NamedTuple):
    direct: list[DirectConnection]
    udp: list[UdpSocket]


def _read_port(address: tuple[str, int] | tuple[()]) -> int:
    """Return the port, or 0 for the empty address of an unbound or unconnected socket."""
    return address[1] if address else 0


def sample_sockets(groups: Mapping[int, NodeId]) -> Sockets:
    """Return the TCP connections between different servers, and all UDP sockets. `groups` maps PGIDs to servers."""
    listening: set[tuple[NodeId, int]] = set()
    owners: dict[tuple[int, int], NodeId] = {}  # by local and remote port
    udp: set[UdpSocket] = set()
    for group, processes in find_members(groups).items():
        for process in processes:
            with suppress(psutil.Error), access_descriptors(process.pid):
                for each in process.net_connections("inet"):
                    if each.type == socket.SOCK_DGRAM:
                        if port := _read_port(each.laddr):
                            udp.add(UdpSocket(groups[group], port, _read_port(each.raddr)))
                    elif each.status == psutil.CONN_LISTEN:
                        listening.add((groups[group], each.laddr.port))
                    elif each.raddr:
                        owners[each.laddr.port, each.raddr.port] = groups[group]
    direct = {
        DirectConnection(caller, target, port)
        for (port, caller_port), target in owners.items()
        if (target, port) in listening and (caller := owners.get((caller_port, port), target)) != target
    }
    return Sockets(sorted(direct), sorted(udp))


def sample_unix_connections(groups: Mapping[int, NodeId], lookups: Iterable[socket.socket]) -> list[UnixConnection]:
    """Return the connections between different servers. `lookups` are those of `UnixSocketTable`."""
    table = UnixSocketTable(lookups)
    sockets: list[tuple[NodeId, UnixSocket]] = []
    for group, processes in find_members(groups).items():
        for process in processes:
            with suppress(OSError, psutil.Error), access_descriptors(process.pid):
                sockets += ((groups[group], each) for each in table.list_sockets(process))
    owners = defaultdict[str, set[NodeId]](set)
    for server, each in sockets:
        owners[each.id].add(server)
    connections = set()
    for caller, each in sockets:
        if each.peer_path and caller not in owners[each.peer_id]:
            connections |= {UnixConnection(caller, target, each.peer_path) for target in owners[each.peer_id]}
    return sorted(connections)


def find_udp_receiver(
    sockets: list[UdpSocket], pair: frozenset[str], relayed_ports: Container[int] = ()
) -> tuple[UdpSocket, bool] | None:
    """Return a UDP socket through which one of `pair` can reach the other, and whether the other has a socket to use.

    A socket that is unconnected and has an ephemeral port is not taken for a receiver, because metrics and DNS clients
    have those.
    """
    ephemeral = ephemeral_ports()
    candidates = []
    for receiver in sockets:
        if receiver.server not in pair:
            continue
        destinations = {each.remote_port for each in sockets if each.server in pair - {receiver.server}}
        if receiver.port in destinations:
            return receiver, True
        if not receiver.remote_port and receiver.port not in ephemeral and receiver.port not in relayed_ports:
            candidates.append((receiver, 0 in destinations))
    return max(candidates, key=lambda candidate: candidate[1], default=None)


class _FaultyPair(NamedTuple):
    endpoints: frozenset[str]
    is_partitioned: bool

    @property
    def noun(self) -> str:
        return "partition" if self.is_partitioned else "fault"


class BypassDetector:
    """Reports a problem the first time that it finds a bypass between the two endpoints of a faulty link.

    `pids` maps each running server to its process group ID. The caller keeps it up to date. `names` has the servers'
    display names. `relayed_ports` has the servers' ports whose proxies have carried UDP, and is also kept up to date.
    `lookups` has a result of `open_lookup` for each network, where the system has them.

    Attributes:
        is_busy: Whether a sample is due or in progress.
    """

    def __init__(
        self,
        names: Mapping[NodeId, str],
        pids: Mapping[NodeId, int],
        routes: Iterable[Route],
        relayed_ports: Container[int],
        outbox: Outbox,
        *,
        lookups: Sequence[socket.socket],
        has_private_networks: bool,
    ) -> None:
        self._lookups = lookups
        self._has_private_networks = has_private_networks
        self._names = names
        self._pids = pids
        self._endpoint_by_port = {route.target_port: route.endpoint for route in routes}
        self._relayed_ports = relayed_ports
        self._outbox = outbox
        self._doubts: dict[_FaultyPair, list[UdpSocket]] = {}  # the samples that have a UDP socket behind a proxy
        self._partitioned: set[_FaultyPair] = set()
        self._unsampled: set[_FaultyPair] = set()  # includes the pairs that have healed since the last sample
        self._reported: set[_FaultyPair] = set()
        self._reported_udp: set[tuple[UdpSocket, ProblemKind]] = set()
        self._has_changed = asyncio.Event()
        self.is_busy = False

    def set_plan(self, plan: FaultPlan) -> None:
        faulty = {_FaultyPair(frozenset((link.source, link.target)), link.cut) for link in plan.links}
        self._partitioned = {pair for pair in faulty if pair.is_partitioned}
        self._unsampled |= faulty
        self.is_busy = True
        self._has_changed.set()

    async def run(self) -> None:
        """Sample the sockets when a fault begins, and periodically while a partition lasts."""
        while True:
            self._has_changed.clear()
            pairs = (self._unsampled | self._partitioned) - self._reported
            self._unsampled = set()
            began_s = time.monotonic()
            if pairs:
                self.is_busy = True
                await self._sample(pairs)
            self.is_busy = self._has_changed.is_set()
            interval_s = max(_INTERVAL_MIN_S, _IDLE_RATIO * (time.monotonic() - began_s))
            with suppress(TimeoutError):
                await asyncio.wait_for(self._has_changed.wait(), interval_s if pairs else None)

    def close(self) -> None:
        for lookup in self._lookups:
            lookup.close()

    def report_unused_proxies(self) -> None:
        """Report the UDP ports whose proxies carried no datagram. Call this at the end, since they may be used late."""
        for pair, sockets in self._doubts.items():
            self._report_udp(pair, sockets, self._relayed_ports)

    async def _sample(self, pairs: set[_FaultyPair]) -> None:
        groups = {pid: node for node, pid in self._pids.items()}
        sockets = Sockets([], []) if self._has_private_networks else await asyncio.to_thread(sample_sockets, groups)
        unix_connections = await asyncio.to_thread(sample_unix_connections, groups, self._lookups)
        for pair in sorted(pairs, key=lambda pair: sorted(pair.endpoints)):
            is_direct = self._report_direct_connection(pair, sockets.direct)
            is_direct = is_direct or self._report_unix_connection(pair, unix_connections)
            if is_direct or self._report_udp(pair, sockets.udp, self._endpoint_by_port):
                self._reported.add(pair)
            elif find_udp_receiver(sockets.udp, pair.endpoints, self._relayed_ports):
                self._doubts[pair] = sockets.udp

    def _report_direct_connection(self, pair: _FaultyPair, connections: list[DirectConnection]) -> bool:
        for caller, target, port in connections:
            if any(pair.endpoints == {caller, other} for other in (target, self._endpoint_by_port.get(port))):
                text = (
                    f"{self._names[caller]} bypasses the {pair.noun}: it is connected directly to port {port} of "
                    f"{self._names[target]}; {self._advise(caller, target, port)}"
                )
                self._report_connection(pair, caller, target, text)
                return True
        return False

    def _report_unix_connection(self, pair: _FaultyPair, connections: list[UnixConnection]) -> bool:
        for caller, target, path in connections:
            if pair.endpoints == {caller, target}:
                text = (
                    f"{self._names[caller]} bypasses the {pair.noun}: it is connected to {self._names[target]} by the "
                    f"Unix socket {path}; connect them by TCP, or start both with one server's command"
                )
                self._report_connection(pair, caller, target, text)
                return True
        return False

    def _report_connection(self, pair: _FaultyPair, caller: NodeId, target: NodeId, text: str) -> None:
        kind = ProblemKind.BYPASS if pair.is_partitioned else ProblemKind.WARNING
        self._outbox.report_problem(caller, f"bypass {target} {kind}", text, kind)

    def _advise(self, caller: NodeId, target: NodeId, port: int) -> str:
        name = self._names[target]
        if port not in self._endpoint_by_port:
            return f"list that port in proxied, and make {name} advertise its {{PORT.proxy}}{_PRIVATE_ADVICE}"
        proxy = f"{self._endpoint_by_port[port].partition('.')[2]}.proxy"
        return (
            f"that port has a proxy, so give {self._names.get(caller, caller)} {{{name}.{proxy}}}; if {name} announces "
            f"its own port, make it announce {{{proxy}}} or turn off address discovery{_PRIVATE_ADVICE}"
        )

    def _report_udp(self, pair: _FaultyPair, sockets: list[UdpSocket], relayed_ports: Container[int]) -> bool:
        """Report a UDP socket that the fault does not cover. Return whether further samples are pointless."""
        if any(map(is_port, pair.endpoints)):  # the fault is for one TCP port
            return False
        found = find_udp_receiver(sockets, pair.endpoints, relayed_ports)
        if found is None:
            return False
        receiver, has_sender = found
        sender = min(pair.endpoints - {receiver.server}, default=receiver.server)
        kind = ProblemKind.BYPASS if pair.is_partitioned and has_sender else ProblemKind.WARNING
        text = (
            f"{self._names[receiver.server]} receives UDP on port {receiver.port}, which bypasses the {pair.noun}: "
            f"{self._advise(sender, receiver.server, receiver.port)}"
        )
        if (receiver, kind) not in self._reported_udp:
            self._reported_udp.add((receiver, kind))
            self._outbox.report_problem(receiver.server, f"udp {kind}", text, kind)
        return has_sender
