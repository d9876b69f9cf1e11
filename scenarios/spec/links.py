"""The `[[link]]` tables of an incident spec, and the proxies that they require.

Each of these TOML tables routes a connection through a proxy process, so that network faults can affect the connection
in either direction. For example, this table puts a proxy between the worker w1 and Redis:

    [[link]]
    src = "w1"
    dst = "redis"

`dst` may name a backend: `kv` stands for `kv1`, `kv2` and so on. Connections between the servers of one backend need no
table. faultline's own (*built-in*) servers apply faults themselves, and each server of a real etcd gets a proxy
automatically.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

import msgspec

from scenarios.spec.link_targets import DirectedLink
from scenarios.spec.parts import DurationSpec, SpecTable

PROXY_PREFIX = "x"  # proxies are named x1, x2, …
PROXY_STARTED_EVENT = "proxy.stands"  # a proxy's first trace event, which names its two ends


class LinkSpec(SpecTable, frozen=True):
    """A `[[link]]` table, which puts a transparent proxy between two endpoints.

    Attributes:
        src: The process that opens the connection. It may be a replica server that replicates from `dst`.
        dst: A process, a server, or a backend (one proxy per server).
        delay_ms: The link's base latency.
        when: A condition, "SETTING=VALUE". The table applies only if the condition holds and both ends are in the run.
    """

    src: str
    dst: str
    delay_ms: DurationSpec = 0
    jitter_ms: DurationSpec = 0
    when: str = ""


class ProxyRoute(msgspec.Struct, frozen=True):
    """The connection that one proxy process relays, from `src` to `dst`.

    Attributes:
        name: The name of the proxy process, such as "x1".
        link: The table that configures it.
        backend: The backend that `dst` belongs to; empty if `dst` is not a server.
        server_index: The 0-based index of `dst` among the backend's servers.
    """

    name: str
    src: str
    dst: str
    link: LinkSpec
    backend: str = ""
    server_index: int = 0

    @property
    def callers(self) -> tuple[str, ...]:
        """The processes that connect through this proxy."""
        return (self.src,)

    @property
    def links(self) -> frozenset[DirectedLink]:
        """The links that this proxy controls, in both directions."""
        return frozenset(pair for caller in self.callers for pair in ((caller, self.dst), (self.dst, caller)))

    def replaces_address_for(self, process: str) -> bool:
        """Return whether `process` is given the proxy's address in place of the address of `dst`."""
        return process == self.src


class PeerProxyRoute(ProxyRoute, frozen=True):
    """The route to the server `dst` from its peers, the other `servers` of its backend. `src` names the backend."""

    servers: tuple[str, ...] = ()

    @property
    def callers(self) -> tuple[str, ...]:
        return tuple(server for server in self.servers if server != self.dst) or (self.src,)

    def replaces_address_for(self, process: str) -> bool:
        return process in (self.src, *self.servers)


class _Destination(NamedTuple):
    process: str
    backend: str = ""  # empty if the process is not a server
    server_index: int = 0


def plan_proxies(
    links: Iterable[LinkSpec], servers_by_backend: Mapping[str, tuple[str, ...]]
) -> tuple[ProxyRoute, ...]:
    """Return one proxy for each table and destination server, so that the path to each server can fail separately."""
    connections = (
        (link, destination)
        for link in links
        for destination in _expand_destination(link.dst, servers_by_backend)
        if destination.process != link.src  # a server needs no proxy to itself
    )
    return tuple(
        ProxyRoute(
            f"{PROXY_PREFIX}{i}", link.src, destination.process, link, destination.backend, destination.server_index
        )
        for i, (link, destination) in enumerate(connections, 1)
    )


def plan_peer_proxies(backend: str, servers: tuple[str, ...]) -> tuple[PeerProxyRoute, ...]:
    """Return a proxy for each server of a backend. Their names cannot collide with a spec's process names."""
    return tuple(
        PeerProxyRoute(f"{PROXY_PREFIX}-{server}", backend, server, LinkSpec(backend, server), backend, rank, servers)
        for rank, server in enumerate(servers)
    )


def backend_of(name: str, servers_by_backend: Mapping[str, tuple[str, ...]]) -> str:
    """Return the backend that has this name or has a server with this name. Return "" for any other process."""
    return next((backend for backend, servers in servers_by_backend.items() if name == backend or name in servers), "")


def _expand_destination(name: str, servers_by_backend: Mapping[str, tuple[str, ...]]) -> list[_Destination]:
    """Return the processes that a table's `dst` stands for."""
    backend = backend_of(name, servers_by_backend)
    if not backend:
        return [_Destination(name)]
    return [
        _Destination(server, backend, index)
        for index, server in enumerate(servers_by_backend[backend])
        if name in (backend, server)
    ]


def faultable_pairs(
    links: Iterable[LinkSpec], servers_by_backend: Mapping[str, tuple[str, ...]], builtin_clusters: Iterable[str]
) -> Iterator[DirectedLink]:
    """Yield every link that supports faults: those with a proxy, and those within a built-in backend."""
    for proxy in plan_proxies(links, servers_by_backend):
        yield from proxy.links
    for backend in builtin_clusters:
        yield from ((a, b) for a in servers_by_backend[backend] for b in servers_by_backend[backend] if a != b)
