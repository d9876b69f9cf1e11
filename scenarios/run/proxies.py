"""Plans the fault-injecting proxies of one incident run, and gives each process the addresses that lead through them.

To partition or delay the link between two processes, a run routes it through a proxy process (`scenarios.kit.proxy`).
A proxy relays one of two kinds of traffic:
- RPCs between two of the incident's own processes, over Unix sockets.
- A TCP byte stream to a server of a backend.

Invariants:
- Proxies are transparent. A process receives the proxy's address in place of the server's.
- If the run's settings leave a backend unused, the links to that backend get no proxy.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import SplitResult, urlsplit

import msgspec

from cluster.core.errors import UsageError
from cluster.processes import ports
from scenarios.backends.address import ETCD, MQTT, REDIS
from scenarios.backends.group import pid_file
from scenarios.process_messages import RunnerMessage, SetLinkRules
from scenarios.records import RunParams
from scenarios.run.servers import UrlsByBackend
from scenarios.spec.link_rules import LinkRule
from scenarios.spec.link_targets import DirectedLink
from scenarios.spec.links import LinkSpec, PeerProxyRoute, ProxyRoute, backend_of, plan_peer_proxies, plan_proxies
from scenarios.spec.parts import duration_ms

PROXY_APP = "kit.proxy"  # the module that a proxy process runs, relative to `scenarios`
NamesByBackend = Mapping[str, tuple[str, ...]]  # backend name -> the process name of each server


class ProxyConfig(msgspec.Struct, frozen=True):
    """The startup configuration of one proxy process.

    Attributes:
        args: The arguments of its process.
        url: The URL that replaces the server's. Empty if the target is another incident process.
    """

    route: ProxyRoute
    args: dict[str, Any]
    url: str = ""


class Proxies:
    """The proxies of a run, by name. `servers_by_backend` holds the server names of each backend."""

    def __init__(self, proxies: Iterable[ProxyConfig], servers_by_backend: NamesByBackend) -> None:
        self._proxies = {proxy.route.name: proxy for proxy in proxies}
        self._servers_by_backend = servers_by_backend

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(self._proxies)

    @property
    def servers_by_backend(self) -> dict[str, tuple[str, ...]]:
        """The server names of each proxied backend. For external servers, their number can differ from the spec."""
        proxied = {proxy.route.backend for proxy in self._proxies.values()}
        return {name: servers for name, servers in self._servers_by_backend.items() if name in proxied}

    @property
    def stream_links(self) -> frozenset[DirectedLink]:
        """The links that carry byte streams to a server, rather than RPCs (`scenarios.kit.rpc`)."""
        return frozenset(
            pair for proxy in self._proxies.values() if not proxy.args["calls"] for pair in proxy.route.links
        )

    @property
    def rpc_links(self) -> frozenset[DirectedLink]:
        """The (caller, callee) links that carry RPCs between incident processes."""
        return frozenset((proxy.route.src, proxy.route.dst) for proxy in self._proxies.values() if proxy.args["calls"])

    def process_args(self, name: str) -> dict[str, Any]:
        return self._proxies[name].args

    def rpc_routes(self, process: str) -> dict[str, str]:
        """Map each process that `process` calls through a proxy to the path of that proxy's socket."""
        own = (proxy for proxy in self._proxies.values() if proxy.route.src == process and not proxy.url)
        return {proxy.route.dst: proxy.args["listen"] for proxy in own}

    def proxied_urls(self, process: str, urls: UrlsByBackend) -> dict[str, tuple[str, ...]]:
        """Return a copy of `urls` in which each server that `process` reaches through a proxy has that proxy's URL.

        `process` can itself be a backend's server, which reaches its peers through proxies.
        """
        found = {name: list(given) for name, given in urls.items()}
        for proxy in self._proxies.values():
            if proxy.route.replaces_address_for(process) and proxy.url:
                found[proxy.route.backend][proxy.route.server_index] = proxy.url
        return {name: tuple(given) for name, given in found.items()}

    def injectors(self, send: Callable[[str, RunnerMessage], None]) -> tuple[ProxyInjector, ...]:
        """Return a link injector for each proxy. `send` delivers a control message to a proxy process."""
        return tuple(ProxyInjector(proxy.route, send) for proxy in self._proxies.values())


class ProxyInjector:
    """A `LinkInjector` that sends link fault rules to a proxy process, which confirms them with `RulesApplied`."""

    reports_traffic = True

    def __init__(self, route: ProxyRoute, send: Callable[[str, RunnerMessage], None]) -> None:
        self.name = route.name
        self.links = route.links
        self._send = send

    def apply(self, version: int, rules: Mapping[DirectedLink, LinkRule]) -> None:
        self._send(self.name, SetLinkRules(version, tuple(rule for _, rule in sorted(rules.items()))))


def prepare_proxies(
    links: Iterable[LinkSpec],
    params: RunParams,
    server_names: NamesByBackend,
    server_urls: UrlsByBackend,
    work_dir: Path,
    stack: ExitStack,
    peer_addresses: UrlsByBackend | None = None,
) -> Proxies:
    """Plan the proxies for a run's links and allocate their ports.

    Args:
        server_urls: The server URLs of each backend that the run needs.
        work_dir: The run's private directory, which holds the Unix sockets.
        stack: Releases the ports when it closes.
        peer_addresses: The addresses at which the servers of a backend reach each other. Each one gets a proxy.

    Raises:
        UsageError: An external backend has too few servers, or a proxied URL uses TLS or has no port.
    """
    peer_addresses = peer_addresses or {}
    wanted = [link for link in links if backend_of(link.dst, server_names) in {"", *server_urls}]
    servers = {name: _name_per_url(name, server_names[name], server_urls[name]) for name in server_urls}
    for link in wanted:
        if (backend := backend_of(link.dst, server_names)) and not backend_of(link.dst, servers):
            raise UsageError(
                f"{backend}: this incident needs server {link.dst}, "
                f"but the backend has too few servers ({len(server_urls[backend])} given)"
            )
    routes = (
        *plan_proxies(wanted, servers),
        *(route for name in peer_addresses for route in plan_peer_proxies(name, servers[name])),
    )
    to_servers = [route for route in routes if route.backend]
    allocated = ports.allocate(len(to_servers)) if to_servers else None
    if allocated is not None:
        stack.callback(allocated.close)
    port_by_proxy = dict(zip((route.name for route in to_servers), allocated.ports if allocated else (), strict=True))
    return Proxies(
        (
            _build_config(
                route,
                port_by_proxy,
                peer_addresses if isinstance(route, PeerProxyRoute) else server_urls,
                params,
                work_dir,
            )
            for route in routes
        ),
        servers,
    )


def _name_per_url(backend_name: str, spec_names: tuple[str, ...], urls: tuple[str, ...]) -> tuple[str, ...]:
    """Return one server name per URL. An external backend may have more or fewer servers than the incident spec."""
    return spec_names if len(spec_names) == len(urls) else tuple(f"{backend_name}{i}" for i in range(1, len(urls) + 1))


def _build_config(
    route: ProxyRoute, port_by_proxy: Mapping[str, int], urls: UrlsByBackend, params: RunParams, work_dir: Path
) -> ProxyConfig:
    """Build a proxy's process arguments: for RPC between two processes, or for a byte stream to a server."""
    delay_ms, jitter_ms = (
        duration_ms(duration, params.settings, params.scale) for duration in (route.link.delay_ms, route.link.jitter_ms)
    )
    args: dict[str, Any] = {"src": route.src, "dst": route.dst, "delay_ms": delay_ms, "jitter_ms": jitter_ms}
    if not route.backend:
        return ProxyConfig(
            route,
            {
                **args,
                "calls": True,
                "listen": str(work_dir / f"{route.name}.sock"),
                "target": str(work_dir / f"{route.dst}.sock"),
            },
        )
    port = port_by_proxy[route.name]
    target = urlsplit(urls[route.backend][route.server_index])
    if target.port is None or target.scheme in {form.tls_scheme for form in (ETCD, REDIS, MQTT)}:
        # The proxy's address would not match the TLS certificate. Do not quote the URL: it may contain a password.
        raise UsageError(
            f"--backend {route.backend}: this incident proxies the connection, "
            "so the address must be HOST:PORT without TLS"
        )
    if isinstance(route, PeerProxyRoute):
        args["callers"] = {caller: str(pid_file(work_dir / route.backend, caller)) for caller in route.callers}
    return ProxyConfig(
        route,
        {**args, "calls": False, "listen": port, "target": f"{target.hostname}:{target.port}"},
        _with_proxy_address(target, port),
    )


def _with_proxy_address(target: SplitResult, port: int) -> str:
    """Return the URL with its host and port replaced by the proxy's."""
    credentials, at, _ = target.netloc.rpartition("@")
    return target._replace(netloc=f"{credentials}{at}127.0.0.1:{port}").geturl()
