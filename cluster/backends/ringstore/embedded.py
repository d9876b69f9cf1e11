"""A replicated store as a backend: real processes `db1`, `db2`, … whose links their own edges break.

Its nodes have the names of their processes, so that their logs say the same as every screen.

Law 1: it is up when every node holds all others for alive that run: a write at any level then finds its replicas.
Law 2: a fault of a link is in force when every running node at either end of one has said so.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Mapping
from typing import Any

import msgspec

from cluster.backends.group import Group, GroupSpec, Launch, Trace
from cluster.backends.ringstore.client import StoreClient, url_of
from cluster.backends.ringstore.layout import layout_of, rack_of
from cluster.backends.ringstore.policy import data_centres, policy_of
from cluster.backends.ringstore.protocol import (
    EXIT_NO_SEEDS,
    FROM_NODE,
    TO_NODE,
    PlanInForce,
    Registry,
    SetPlan,
    SetPolicy,
    StoreSpec,
    Traced,
)
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.policy import Policy
from cluster.core.ringstore.levels import ALL, ONE
from cluster.core.ringstore.messages import Read
from cluster.core.types import MS, SECOND, NodeId
from cluster.faults.plan import FaultPlan, LinkFault, compose
from cluster.net.connection import CallbackConnection
from cluster.processes.zygote import Exited, Report

PACKAGES: tuple[str, ...] = ()
PRELOADS = ("cluster.backends.ringstore.process", "cluster.backends.ringstore.client")
URLS = None  # it stands for no server of somebody else's
CHECK = ""
PORTS_EACH = 1

_ENTRY = "cluster.backends.ringstore.process:run"
_CONFIRMED_WITHIN_S = 5.0
_PROBE_US = 1_000 * MS
# Of a dead seed in the registry. Less than nodes look for a living one: who starts meanwhile outlives it.
_ENTRY_MS = 2_000


def prepare(spec: GroupSpec, trace: Trace) -> StoreGroup:
    """Raises `UsageError` for a policy or timers that cannot be."""
    return StoreGroup(spec, trace, policy_of(spec.options, spec.scale))


class StoreGroup(Group):
    """The processes of one store, as a run knows them."""

    breaks_links = True
    leaves_with = EXIT_NO_SEEDS

    def __init__(self, spec: GroupSpec, trace: Trace, policy: Policy) -> None:
        self._spec = spec
        self._trace = trace
        self._policy = policy
        self._secret = secrets.token_bytes(32)
        self._ports = dict(zip(spec.names, spec.ports, strict=True))
        self._layout = layout_of(spec.names, data_centres(spec.options), spec.options.get("policy", {}))
        self._registry = None
        if self._layout.seeds == ():
            self._registry = Registry(
                spec.registry, f"faultline:store:{secrets.token_hex(8)}:", round(_ENTRY_MS * spec.scale)
            )
        self._starts = dict.fromkeys(spec.names, 0)
        self._ended_by_themselves: set[NodeId] = (
            set()
        )  # who has ended by itself: whoever starts it again follows no runbook
        self._plan = FaultPlan()
        self._plan_versions: dict[NodeId, int] = {}  # of those that run: the version of the plan in force there
        self._node_of_line: dict[CallbackConnection[Any], NodeId] = {}
        self._report_came = asyncio.Event()
        self._server: asyncio.Server | None = None
        self.urls = tuple(url_of(name, port, self._secret) for name, port in zip(spec.names, spec.ports, strict=True))

    async def open(self) -> None:
        path = str(self._spec.folder / "control.sock")
        loop = asyncio.get_running_loop()
        self._server = await loop.create_unix_server(
            lambda: CallbackConnection(FROM_NODE, self._on_message, self._on_line_closed), path
        )

    def close(self) -> None:
        if self._server is not None:
            self._server.close()
        for line in list(self._node_of_line):
            line.abort()

    def launch(self, name: str, urls: tuple[str, ...] = ()) -> Launch:
        """The next process of a node, with what the one before left on disk. The first is told of the others: that founds the store."""
        layout = self._layout
        self._starts[name] += 1
        again = self._starts[name] > 1
        held_back = again and name in layout.later and name not in self._ended_by_themselves
        spec = StoreSpec(
            node=name,
            life=self._starts[name],
            ports=self._ports,
            ring=layout.ring,
            policy=self._policy,
            secret=self._secret,
            file=str(self._spec.folder / f"{name}.db"),
            control=str(self._spec.folder / "control.sock"),
            seed=self._spec.seed,
            plan=self._plan,
            seeds=layout.seeds if again else None,
            registry=self._registry,
            wait_us=round(SECOND * self._spec.scale) if held_back else 0,
            clock=self._spec.clock,
        )
        return Launch(_ENTRY, msgspec.msgpack.encode(spec))

    async def answers(self, name: str) -> None:
        """Law 1, by a read through this very node. One that comes back may find others dead, and serves all the same."""
        while name not in self._plan_versions:
            await self._report_came.wait()
        client = StoreClient(self.urls, f"wait.{name}")
        probe = Read("", ALL if self._starts[name] == 1 else ONE)
        try:
            while (await client.ask(name, probe, _PROBE_US)).outcome != "ok":
                pass  # it took its time: a node answers when it knows, or at its own time-out
        finally:
            client.close()

    def retune(self, options: Mapping[str, Any]) -> None:
        self._policy = policy_of(options, self._spec.scale)
        for line in self._node_of_line:
            line.send(TO_NODE, SetPolicy(self._policy.ringstore))

    def heard(self, report: Report) -> None:
        if isinstance(report, Exited):
            self._plan_versions.pop(report.name, None)
            (self._ended_by_themselves.add if report.status == self.leaves_with else self._ended_by_themselves.discard)(
                report.name
            )
            self._wake_waiters()

    def resolve(self, role: str) -> tuple[str, ...]:
        """`db.r2`: the nodes of a rack."""
        nodes = rack_of(self._layout.ring, role)
        if not nodes:
            raise UsageError(f"the store has no node in rack {role!r}")
        return nodes

    # ---- faults -------------------------------------------------------------------------------------------------

    async def apply(self, links: tuple[LinkFault, ...]) -> None:
        own = [link for link in links if link.source in self._ports and link.target in self._ports]
        plan = compose([FaultPlan(0, (link,)) for link in own], self._plan.version + 1)
        if plan.links == self._plan.links:
            return
        self._plan = plan
        for line in self._node_of_line:
            line.send(TO_NODE, SetPlan(plan))
        try:
            async with asyncio.timeout(_CONFIRMED_WITHIN_S):
                while self._nodes_without_plan():
                    await self._report_came.wait()
        except TimeoutError:
            late = ", ".join(self._nodes_without_plan())
            raise EnvironmentFailed(f"{late} did not apply a network fault within {_CONFIRMED_WITHIN_S:g} s") from None

    def _nodes_without_plan(self) -> list[str]:
        """Nodes that run and have not said that the newest plan is in force at their end."""
        return [node for node, version in self._plan_versions.items() if version < self._plan.version]

    # ---- what the nodes say -------------------------------------------------------------------------------------

    def _on_message(self, line: CallbackConnection[PlanInForce | Traced], message: PlanInForce | Traced) -> None:
        if isinstance(message, Traced):
            self._trace(message.node, f"store.{message.event}", {"mono_ns": message.at_us * 1_000, **message.fields})
        else:
            self._node_of_line[line] = message.node
            self._plan_versions[message.node] = message.version
            self._wake_waiters()

    def _on_line_closed(self, line: CallbackConnection[Any]) -> None:
        self._plan_versions.pop(self._node_of_line.pop(line, ""), None)
        self._wake_waiters()

    def _wake_waiters(self) -> None:
        waiting = self._report_came
        self._report_came = asyncio.Event()
        waiting.set()
