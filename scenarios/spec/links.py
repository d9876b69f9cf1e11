"""The `[[link]]` tables of an incident spec, and the logic that turns network faults into rules and proxies.

A *link* is the one-way network path from one process to another. A `[[link]]` table routes a connection through a proxy
process, so that faults can affect the links in both directions. For example, between the worker w1 and Redis:

    [[link]]
    src = "w1"
    dst = "redis"

`dst` may name a *backend*, which is a cluster of servers: `kv` stands for `kv1`, `kv2` and so on. The links between the
servers of one backend need no table:
- In a built-in backend, which faultline implements, the servers apply faults to their own links.
- In a real etcd that the run starts, each server gets a *shared proxy*, through which all other servers reach it.

A network fault selects links with a *target*: `A > B` is the link from A to B, and `A B | C D` is every link between
the two groups, in both directions. The faults that are active on one link are combined into its *rule* (`LinkRule`).

Invariant: the order of overlapping faults does not matter. Any partition blocks the link, losses are independent, and
delays add up.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping

import msgspec

from cluster.faults.plan import LinkFault, compose_links
from scenarios.spec.parts import DurationSpec, SpecTable

Pair = tuple[str, str]  # a directed link: (source process, destination process)
_TARGET_NAME = re.compile(r"[a-z][a-z0-9]*(?:\.[a-z]+(?:[+.]\d+)?)?\Z")
PROXY_PREFIX = "x"  # proxies are named x1, x2, …
PROXY_STARTED_EVENT = "proxy.stands"  # a proxy's first trace event, which names its two ends


class Link(SpecTable, frozen=True):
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


class LinkTarget(msgspec.Struct, frozen=True):
    """A parsed link target: `A B | C D`, or `A > B` with `one_way` set. `groups` holds the names on each side."""

    groups: tuple[tuple[str, ...], ...]
    one_way: bool


# ---- targets


def parse_link_target(target: str) -> LinkTarget | None:
    """Parse a link target, or return None if it is invalid."""
    one_way = ">" in target
    groups = tuple(tuple(part.split()) for part in target.split(">" if one_way else "|"))
    valid = len(groups) == 2 if one_way else len(groups) >= 2
    names = [name for group in groups for name in group]
    if not valid or not all(groups) or not all(map(_TARGET_NAME.match, names)) or len(set(names)) < len(names):
        return None
    return LinkTarget(groups, one_way)


def parse_one_way_link(target: str) -> Pair | None:
    """Parse `A > B` with exactly one name on each side, or return None."""
    link_target = parse_link_target(target)
    if link_target is None or not link_target.one_way or any(len(group) != 1 for group in link_target.groups):
        return None
    return link_target.groups[0][0], link_target.groups[1][0]


def crossing_pairs(link_target: LinkTarget, resolve_target: Callable[[str], Iterable[str]]) -> frozenset[Pair]:
    """Return the directed links that a target selects. `resolve_target` expands a name such as `kv` to processes."""
    groups = [{name for word in group for name in resolve_target(word)} for group in link_target.groups]
    forward = {
        (a, b) for i, left in enumerate(groups) for right in groups[i + 1 :] for a in left for b in right if a != b
    }
    return frozenset(forward if link_target.one_way else forward | {(b, a) for a, b in forward})


# ---- rules


class ResponseFault(msgspec.Struct, frozen=True, array_like=True):
    """A fault that drops or delays the responses to selected RPC requests.

    Attributes:
        step: The index of the fault in the run.
        field: The name of the request field by which requests are selected, such as "order".
        values: The values of that field that select a request.
        hits: How many responses are affected for each value.
        method: The RPC method to select, or "" for any.
        hold_ms: How long to delay each response, or None to drop it.
    """

    step: int
    field: str  # "" together with the values ("",) selects every request
    values: tuple[str, ...]
    hits: int
    method: str = ""
    hold_ms: float | None = None


class LinkRule(msgspec.Struct, frozen=True, array_like=True):
    """The combined faults of one directed link.

    Attributes:
        fault: The link's partition, message loss and latency.
        response_faults: The faults that drop or delay responses.
        rejects_connections: New connections are rejected.
        resets: How many times the link's connections have been reset so far.
    """

    fault: LinkFault
    response_faults: tuple[ResponseFault, ...] = ()
    rejects_connections: bool = False
    resets: int = 0


class ActiveLinkFault(msgspec.Struct, frozen=True):
    """A link fault that is in effect. Its delays are final values in milliseconds, unlike those in the spec.

    Attributes:
        step: The index of the fault in the run.
        fault_type: The fault type, such as "loss".
        pairs: The directed links that it affects.
        percent: The percentage of messages that are lost.
    """

    step: int
    fault_type: str
    pairs: frozenset[Pair]
    delay_ms: float = 0.0
    jitter_ms: float = 0.0
    percent: float = 0.0
    response_fault: ResponseFault | None = None


def rules_by_link(active_faults: Iterable[ActiveLinkFault], reset_counts: Mapping[Pair, int]) -> dict[Pair, LinkRule]:
    """Return the rule of every link that has an active fault or has ever been reset.

    `reset_counts` holds the number of `reset` faults on each link so far, including those that have ended.
    """
    rules = {pair: _build_reset_rule(pair, count) for pair, count in reset_counts.items()}
    for step in sorted(active_faults, key=lambda step: step.step):
        for pair in step.pairs:
            rule = rules.get(pair) or LinkRule(LinkFault(*pair))
            rules[pair] = LinkRule(
                fault=compose_links(rule.fault, _build_link_fault(step, pair)),
                response_faults=(*rule.response_faults, *([step.response_fault] if step.response_fault else [])),
                rejects_connections=rule.rejects_connections or step.fault_type == "reset",
                resets=rule.resets,
            )
    return rules


def _build_reset_rule(pair: Pair, reset_count: int) -> LinkRule:
    return LinkRule(LinkFault(*pair), resets=reset_count)


def _build_link_fault(fault: ActiveLinkFault, pair: Pair) -> LinkFault:
    return LinkFault(
        *pair,
        cut=fault.fault_type == "cut",
        loss=fault.percent / 100,
        delay_us=round(fault.delay_ms * 1_000),
        jitter_us=round(fault.jitter_ms * 1_000),
        lease=fault.step + 1,
    )


# ---- proxies


class LinkProxy(msgspec.Struct, frozen=True):
    """One proxy process, named like `x1`, between `src` and `dst`.

    Attributes:
        src: The process that connects through the proxy. For a shared proxy, the name of the backend.
        backend: The backend that `dst` belongs to; empty if `dst` is not a server.
        server_index: The 0-based index of `dst` among the backend's servers.
        cluster_members: For a shared proxy, all servers of the backend. Otherwise empty.
    """

    name: str
    src: str
    dst: str
    link: Link
    backend: str = ""
    server_index: int = 0
    cluster_members: tuple[str, ...] = ()

    @property
    def callers(self) -> tuple[str, ...]:
        """The processes that connect through this proxy."""
        return tuple(server for server in self.cluster_members if server != self.dst) or (self.src,)

    @property
    def pairs(self) -> frozenset[Pair]:
        """The directed links that this proxy controls, in both directions."""
        return frozenset(pair for caller in self.callers for pair in ((caller, self.dst), (self.dst, caller)))


def plan_proxies(links: Iterable[Link], servers_by_backend: Mapping[str, tuple[str, ...]]) -> tuple[LinkProxy, ...]:
    """Return one proxy for each table and destination server, so that the path to each server can fail separately.

    A server gets no proxy to itself.
    """
    ends = (
        (link, end) for link in links for end in _expand_destination(link.dst, servers_by_backend) if end[2] != link.src
    )
    return tuple(
        LinkProxy(f"{PROXY_PREFIX}{i}", link.src, end[2], link, end[0], end[1]) for i, (link, end) in enumerate(ends, 1)
    )


def proxies_between_members(backend: str, servers: tuple[str, ...]) -> tuple[LinkProxy, ...]:
    """Return a shared proxy for each server. Their names cannot collide with a spec's process names."""
    return tuple(
        LinkProxy(f"{PROXY_PREFIX}-{server}", backend, server, Link(backend, server), backend, rank, servers)
        for rank, server in enumerate(servers)
    )


def backend_of(name: str, servers_by_backend: Mapping[str, tuple[str, ...]]) -> str:
    """Return the backend that has this name or has a server with this name. Return "" for any other process."""
    return next((backend for backend, servers in servers_by_backend.items() if name == backend or name in servers), "")


def _expand_destination(name: str, servers_by_backend: Mapping[str, tuple[str, ...]]) -> list[tuple[str, int, str]]:
    """Return (backend, server index, process name) for each process that a link's `dst` stands for.

    The backend is "" for an application process.
    """
    backend = backend_of(name, servers_by_backend)
    if not backend:
        return [("", 0, name)]
    return [
        (backend, rank, server) for rank, server in enumerate(servers_by_backend[backend]) if name in (backend, server)
    ]


def faultable_pairs(
    links: Iterable[Link], servers_by_backend: Mapping[str, tuple[str, ...]], builtin_clusters: Iterable[str]
) -> Iterator[Pair]:
    """Yield every directed link that supports faults: those with a proxy, and those inside a built-in backend."""
    for proxy in plan_proxies(links, servers_by_backend):
        yield from proxy.pairs
    for group in builtin_clusters:
        yield from ((a, b) for a in servers_by_backend[group] for b in servers_by_backend[group] if a != b)
