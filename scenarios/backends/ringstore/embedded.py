"""Lets the incident runner control a ring store.

Each node is a process, such as `db1`, with a control connection to the runner. The process name is also the node ID, so
that logs match the UI.

The nodes inject network faults themselves. To partition `db1`, for example, the runner sends every node a new fault
plan. The partition is in effect once every running node has confirmed the plan.

A restarted node may have to contact a seed node to rejoin the ring. The seeds are either configured, or looked up in a
key-value store, the *registry*.
"""

import asyncio
import secrets
from collections.abc import Mapping
from typing import Any

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.policy import Policy
from cluster.core.ringstore.consistency import ALL, ONE
from cluster.core.ringstore.messages import Read
from cluster.core.ringstore.ring import MemberStatus, RingEntry, even_tokens
from cluster.core.types import MS, SECOND, NodeId
from cluster.faults.plan import FaultPlan, LinkFault, compose
from cluster.net.connection import CallbackConnection
from cluster.processes.zygote import Exited, Report
from scenarios.backends.group import Group, GroupSpec, Launch, Trace
from scenarios.backends.ringstore.client import StoreClient, format_node_url
from scenarios.backends.ringstore.policy import build_policy, data_centers
from scenarios.backends.ringstore.protocol import (
    EXIT_NO_SEEDS,
    FROM_NODE,
    TO_NODE,
    PlanApplied,
    SeedRegistry,
    SetPlan,
    SetPolicy,
    StoreSpec,
    TraceEvent,
)

# The attributes of a backend module, as documented in `scenarios.backends.group.BackendModule`.
REQUIRED_PACKAGES: tuple[str, ...] = ()
PRELOAD_MODULES = ("scenarios.backends.ringstore.process", "scenarios.backends.ringstore.client")
URL_FORMAT = None  # no external server can replace this backend
CHECK_FUNCTION = ""
PORTS_PER_SERVER = 1

_NODE_ENTRY_POINT = "scenarios.backends.ringstore.process:run"
_FAULT_CONFIRM_TIMEOUT_S = 5.0
_READINESS_READ_TIMEOUT_US = 1_000 * MS
# The TTL of the seed's registry entry. A starting node searches for a seed for longer than this, so the entry of a dead
# seed expires before the node gives up.
_REGISTRY_TTL_MS = 2_000
# Special values of `policy.seeds` in an incident's spec.
SEEDS_NONE = "none"  # a restarted node needs no seed
SEEDS_FROM_REGISTRY = "registry"  # a restarted node looks the seed up in a key-value store


class Layout(msgspec.Struct, frozen=True):
    """The topology of a ring store.

    Attributes:
        seeds: The seed nodes. None means that a restarted node needs no seed and uses its stored ring. An empty tuple
            means that it looks the seed up in a key-value store (see `scenarios.backends.ringstore.process`).
        delayed_nodes: The nodes that restart after the others, according to the spec's `policy.order`.
    """

    ring: dict[NodeId, RingEntry]
    seeds: tuple[NodeId, ...] | None
    delayed_nodes: frozenset[NodeId]


def build_layout(nodes: tuple[NodeId, ...], dcs: tuple[str, ...], policy_fields: Mapping[str, str]) -> Layout:
    """Assign nodes, in order, to the data centers `dcs` and their racks.

    `policy_fields` is the spec's `policy` table, already validated. Its keys `racks`, `tokens`, `seeds` and `order`
    affect the layout.

    Tokens are evenly spaced and alternate between data centers and racks, so that each node owns a similar share.
    """
    per_dc = -(-len(nodes) // len(dcs))
    racks = int(policy_fields.get("racks", per_dc))
    per_rack = -(-per_dc // racks)
    ring_order = sorted(range(len(nodes)), key=lambda i: (i % per_dc % per_rack, i % per_dc // per_rack, i // per_dc))
    tokens = even_tokens([nodes[i] for i in ring_order], int(policy_fields.get("tokens", 1)))
    ring = {}
    for i, node in enumerate(nodes):
        dc, position = divmod(i, per_dc)
        rack = dc * racks + position // per_rack + 1
        ring[node] = RingEntry(1, MemberStatus.NORMAL, dcs[dc], f"r{rack}", tokens[node])
    seeds = _select_seeds(ring, policy_fields.get("seeds", "none"))
    delayed = _delayed_nodes(nodes, seeds, policy_fields.get("order", "together")) if seeds else ()
    return Layout(ring, seeds, frozenset(delayed))


def nodes_in_rack(ring: Mapping[NodeId, RingEntry], rack: str) -> tuple[NodeId, ...]:
    return tuple(node for node, member in ring.items() if member.rack == rack)


def _delayed_nodes(nodes: tuple[NodeId, ...], seeds: tuple[NodeId, ...], restart_order: str) -> tuple[NodeId, ...]:
    others = tuple(node for node in nodes if node not in seeds)
    return {"together": (), "seeds_last": seeds, "seeds_first": others}[restart_order]


def _select_seeds(ring: Mapping[NodeId, RingEntry], seeds_policy: str) -> tuple[NodeId, ...] | None:
    """Select the seeds for the policy field `seeds`. See `Layout.seeds` for the meaning of None and ()."""
    if seeds_policy in (SEEDS_NONE, SEEDS_FROM_REGISTRY):
        return None if seeds_policy == SEEDS_NONE else ()
    first: dict[str, NodeId] = {}
    for node, member in ring.items():
        first.setdefault(member.rack, node)
    return tuple(first.values())[: 1 if seeds_policy == "one" else None]


def prepare(spec: GroupSpec, trace: Trace) -> StoreGroup:
    """Create the group without starting it. Raise `UsageError` for an invalid policy or timer."""
    return StoreGroup(spec, trace, build_policy(spec.options, spec.scale))


class StoreGroup(Group):
    """The nodes of one ring store, and the control connections to them."""

    injects_link_faults = True
    voluntary_exit_status = EXIT_NO_SEEDS

    def __init__(self, spec: GroupSpec, trace: Trace, policy: Policy) -> None:
        self._spec = spec
        self._trace = trace
        self._policy = policy
        self._secret = secrets.token_bytes(32)
        self._ports = dict(zip(spec.names, spec.ports, strict=True))
        self._layout = build_layout(spec.names, data_centers(spec.options), spec.options.get("policy", {}))
        self._registry = None
        if self._layout.seeds == ():
            self._registry = SeedRegistry(
                spec.registry, f"faultline:store:{secrets.token_hex(8)}:", round(_REGISTRY_TTL_MS * spec.scale)
            )
        self._start_counts = dict.fromkeys(spec.names, 0)
        # Nodes that exited for lack of seeds. Their restart is not delayed by the configured restart order.
        self._exited_voluntarily: set[NodeId] = set()
        self._plan = FaultPlan()
        self._plan_versions: dict[NodeId, int] = {}  # the confirmed fault plan version of each running node
        self._node_by_connection: dict[CallbackConnection[Any], NodeId] = {}
        self._state_changed = asyncio.Event()
        self._server: asyncio.Server | None = None
        self.urls = tuple(
            format_node_url(name, port, self._secret) for name, port in zip(spec.names, spec.ports, strict=True)
        )

    async def open(self) -> None:
        path = str(self._spec.folder / "control.sock")
        loop = asyncio.get_running_loop()
        self._server = await loop.create_unix_server(
            lambda: CallbackConnection(FROM_NODE, self._on_message, self._on_connection_closed), path
        )

    def close(self) -> None:
        if self._server is not None:
            self._server.close()
        for connection in list(self._node_by_connection):
            connection.abort()

    def build_launch(self, name: str, peer_urls: tuple[str, ...] = ()) -> Launch:
        """Return the request to start or restart a node."""
        layout = self._layout
        self._start_counts[name] += 1
        is_restart = self._start_counts[name] > 1
        is_delayed = is_restart and name in layout.delayed_nodes and name not in self._exited_voluntarily
        spec = StoreSpec(
            node=name,
            incarnation=self._start_counts[name],
            ports=self._ports,
            ring=layout.ring,
            policy=self._policy,
            secret=self._secret,
            db_path=str(self._spec.folder / f"{name}.db"),
            control_path=str(self._spec.folder / "control.sock"),
            rng_seed=self._spec.seed,
            plan=self._plan,
            # At its first start, a node is given the complete ring, so it needs no seed.
            needs_seed_node=is_restart and layout.seeds is not None,
            seed_nodes=layout.seeds or (),
            registry=self._registry,
            start_delay_us=round(SECOND * self._spec.scale) if is_delayed else 0,
            clock_path=self._spec.clock_path,
        )
        return Launch(_NODE_ENTRY_POINT, msgspec.msgpack.encode(spec))

    async def wait_ready(self, name: str) -> None:
        """Wait until a test read through the node succeeds."""
        while name not in self._plan_versions:
            await self._state_changed.wait()
        client = StoreClient(self.urls, f"wait.{name}")
        # At the first start, every replica of the test key must respond. After a restart, other nodes may be down.
        probe = Read("", ALL if self._start_counts[name] == 1 else ONE)
        try:
            while (await client.request(name, probe, _READINESS_READ_TIMEOUT_US)).outcome != "ok":
                pass  # no backoff: the node responds only when it has a result or times out
        finally:
            client.close()

    def update_options(self, options: Mapping[str, Any]) -> None:
        self._policy = build_policy(options, self._spec.scale)
        for connection in self._node_by_connection:
            connection.send(TO_NODE, SetPolicy(self._policy.ringstore))

    def on_process_report(self, report: Report) -> None:
        if isinstance(report, Exited):
            self._plan_versions.pop(report.name, None)
            if report.status == self.voluntary_exit_status:
                self._exited_voluntarily.add(report.name)
            else:
                self._exited_voluntarily.discard(report.name)
            self._wake_waiters()

    def resolve(self, role: str) -> tuple[str, ...]:
        """Return the nodes of one rack. `role` is the rack's name, such as "r2" in the fault target `db.r2`."""
        nodes = nodes_in_rack(self._layout.ring, role)
        if not nodes:
            raise UsageError(f"unknown rack {role!r}: no node of the ring store is in that rack")
        return nodes

    # ---- faults -------------------------------------------------------------------------------------------------

    async def apply_link_faults(self, links: tuple[LinkFault, ...]) -> None:
        own = [link for link in links if link.source in self._ports and link.target in self._ports]
        plan = compose([FaultPlan(0, (link,)) for link in own], self._plan.version + 1)
        if plan.links == self._plan.links:
            return
        self._plan = plan
        for connection in self._node_by_connection:
            connection.send(TO_NODE, SetPlan(plan))
        try:
            async with asyncio.timeout(_FAULT_CONFIRM_TIMEOUT_S):
                while self._unconfirmed_nodes():
                    await self._state_changed.wait()
        except TimeoutError:
            unconfirmed = ", ".join(self._unconfirmed_nodes())
            raise EnvironmentFailed(
                f"{unconfirmed} did not apply a network fault within {_FAULT_CONFIRM_TIMEOUT_S:g} s"
            ) from None

    def _unconfirmed_nodes(self) -> list[str]:
        """Return the running nodes that have not confirmed the latest fault plan."""
        return [node for node, version in self._plan_versions.items() if version < self._plan.version]

    # ---- messages from nodes ------------------------------------------------------------------------------------

    def _on_message(
        self, connection: CallbackConnection[PlanApplied | TraceEvent], message: PlanApplied | TraceEvent
    ) -> None:
        if isinstance(message, TraceEvent):
            self._trace(message.node, f"store.{message.event}", {"mono_ns": message.at_us * 1_000, **message.fields})
        else:
            self._node_by_connection[connection] = message.node
            self._plan_versions[message.node] = message.version
            self._wake_waiters()

    def _on_connection_closed(self, connection: CallbackConnection[Any]) -> None:
        self._plan_versions.pop(self._node_by_connection.pop(connection, ""), None)
        self._wake_waiters()

    def _wake_waiters(self) -> None:
        waiting = self._state_changed
        self._state_changed = asyncio.Event()
        waiting.set()
