"""Finds the routes that avoid the proxies, on which a run in real time sees no requests.

Neither of its two kinds of evidence is enough alone. A sample of the sockets finds a pool's connections, however the
caller has learned the port, but misses a connection that lasts for one request. The server file shows which programs
are given another server's own port, but not whether they connect to it.
"""

import itertools
import re
from collections.abc import Container, Iterable, Iterator
from typing import Final, NamedTuple

from cluster.core.types import NodeId
from cluster.server_file.model import Allocation, Server, ServerFile
from cluster.server_file.placeholders import expand_servers
from cluster.telemetry.applications.work import RequestKind

# The ports of a trial expansion are numbers that no file spells out.
_FIRST_TRIAL_PORT: Final = 917_364_820_000
_TRIAL_PORT: Final = re.compile(r"91736482\d{4}")


class DirectPort(NamedTuple):
    """`port` is the name of a port on which `target` itself listens, or "" if the file does not declare it."""

    caller: NodeId
    target: NodeId
    port: str


class UnseenRoute(NamedTuple):
    """`caller` and `target` name tables. `server` is the instance of `target` that has the `port`.

    Attributes:
        is_connected: Whether a connection was found. Otherwise the caller is only given the port.
    """

    caller: str
    target: str
    server: str
    port: str
    has_proxy: bool
    is_connected: bool


def list_unseen_routes(
    file: ServerFile, connected: Iterable[DirectPort], kinds: Iterable[RequestKind]
) -> tuple[UnseenRoute, ...]:
    """`connected` is from a sample of the baseline's sockets, and `kinds` are the requests that its proxies saw."""
    if file.has_private_networks:  # faultline then relays every port
        return ()
    servers = {server.node: server for server in file.servers}
    given = _list_given_ports(file, seen={(kind.caller, kind.target) for kind in kinds})
    routes: dict[tuple[str, str], UnseenRoute] = {}
    for ports, is_connected in ((connected, True), (given, False)):
        for each in ports:
            caller = servers[each.caller]
            target = servers[each.target]
            if caller.is_suite:  # its requests get no rows anyway
                continue
            has_proxy = each.port in target.proxied
            route = UnseenRoute(caller.group, target.group, target.name, each.port, has_proxy, is_connected)
            routes.setdefault((caller.group, target.group), route)
    return tuple(routes.values())


def _list_given_ports(file: ServerFile, seen: Container[tuple[str, str]]) -> Iterator[DirectPort]:
    """Expand the file, so that a port is found in an `each` list too. `seen` has the tables of the proxied routes."""
    numbers = itertools.count(_FIRST_TRIAL_PORT)
    allocations = {}
    for program in file.programs:
        ports = {name: next(numbers) for name in program.ports}
        proxy_ports = {name: next(numbers) for name in program.ports}
        allocations[program.node] = Allocation(data_dir="/data", ports=ports, proxy_ports=proxy_ports)
    servers = expand_servers(file, allocations, "trial")[: len(file.servers)]
    given = {server.node: _find_trial_ports(server) for server in servers}
    for caller, target in itertools.permutations(servers, 2):
        allocation = allocations[target.node]
        for name, number in allocation.ports.items():
            # A program that calls the proxy can need the other number too, as for a `Host` header.
            calls_proxy = allocation.proxy_ports[name] in given[caller.node] and (caller.group, target.group) in seen
            if number in given[caller.node] and not calls_proxy:
                yield DirectPort(caller.node, target.node, name)


def _find_trial_ports(server: Server) -> set[int]:
    """Its probes, its actions and its `init` send none of the application's requests."""
    text = "\n".join((*server.command, *server.env.values(), *server.files.values()))
    return set(map(int, _TRIAL_PORT.findall(text)))
