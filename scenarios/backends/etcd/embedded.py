"""Runs faultline's own Raft cluster in place of etcd, as the key-value store of an incident.

The incident runner controls a backend's servers through a `Group`. The runner starts and signals the node processes.
`RaftGroup` receives their telemetry and tracks their state, so that the runner can ask, for example, which process is
the leader now.

Each node has two names: a node ID inside the cluster (`n1`), and a process name in the incident (`kv1`). This module
translates between them.

Invariants:
- The cluster is ready once a linearizable read through each node has succeeded.
- The nodes receive the fault plan. A new fault is in effect once every running node has confirmed the updated plan.
"""

import asyncio
import random
import secrets
from collections.abc import Mapping
from typing import Any

import msgspec

from cluster.clock.lab_clock import LabClock
from cluster.clock.monotonic import now_us
from cluster.commands.roster import resolve
from cluster.core.errors import EnvironmentFailed, ProtocolError
from cluster.core.policy import Policy
from cluster.core.types import MS, Micros, NodeId
from cluster.faults.plan import FaultPlan, LinkFault, compose, partition_sides
from cluster.lab.supervisor.clients import WorkloadClients
from cluster.lab.supervisor.collector import Collector
from cluster.lab.supervisor.control_connection import ConnectionHandler, ControlConnection
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.nodes import ConnectedNodes
from cluster.lab.supervisor.opened_event import build_opened_event
from cluster.lab.workload.run_clock import to_run_time_us
from cluster.processes.zygote import Continued, Exited, Report, Started, Stopped
from cluster.telemetry.control import Hello
from cluster.telemetry.events import (
    Event,
    FaultPlanApplied,
    FaultPlanChanged,
    NodeReady,
    NodeState,
    ProcessChanged,
    RoleReported,
)
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.specs import NodeSpec
from scenarios.backends.address import ETCD
from scenarios.backends.etcd.interface import Refused
from scenarios.backends.etcd.policy import build_policy
from scenarios.backends.etcd.raft_client import RaftKv, format_node_url
from scenarios.backends.group import Group, GroupSpec, Launch, Trace

# Every backend module defines the following five constants (see `scenarios.backends.group.BackendModule`).
REQUIRED_PACKAGES = ("aetcd",)  # a gRPC client, needed only if the user replaces this cluster with an external etcd
# Imported before the processes are forked. aetcd is left out, because gRPC is not fork-safe.
PRELOAD_MODULES = ("cluster.lab.node.process", "scenarios.backends.etcd.raft_client")
URL_FORMAT = ETCD
CHECK_FUNCTION = "scenarios.backends.etcd.etcd_client:check"
PORTS_PER_SERVER = 1

_NODE_ENTRY_POINT = "cluster.lab.node.process:run"
_STATE_REPORT_INTERVAL_US: Micros = 100 * MS
_FAULT_CONFIRM_TIMEOUT_S = 5.0


class NodeProcesses:
    """Emits a `ProcessChanged` event whenever a node's process changes state.

    This class also implements `ProcessRegistry`, through which the telemetry collector validates new connections.
    """

    def __init__(self, nodes: tuple[NodeId, ...], event_hub: EventHub) -> None:
        self.nodes = nodes
        self.clients: tuple[str, ...] = ()  # the incident's own processes are the clients, and send no telemetry here
        self._event_hub = event_hub
        self._epochs = dict.fromkeys(nodes, 0)
        self._pids = dict.fromkeys(nodes, 0)
        self._serving: set[NodeId] = set()

    def epoch(self, name: str) -> int:
        """Return how many times the node has been launched. This epoch identifies its newest process."""
        return self._epochs[name]

    def begin_epoch(self, node: NodeId) -> int:
        """Count another launch of the node, and return the new epoch."""
        self._epochs[node] += 1
        return self._epochs[node]

    def mark_ready(self, event: NodeReady) -> None:
        """Record that a node has started to serve requests."""
        self._serving.add(event.node)
        self._emit_state(event.node, event.at_us, "up", "serves")

    def on_report(self, node: NodeId, report: Report) -> None:
        """Record that a node's process has started, stopped, continued or exited."""
        match report:
            case Started(pid=pid, at_us=at_us):
                self._pids[node] = pid
                self._serving.discard(node)
                self._emit_state(node, at_us, "starting", "started")
            case Stopped(at_us=at_us):
                self._emit_state(node, at_us, "paused", "SIGSTOP")
            case Continued(at_us=at_us):
                self._emit_state(node, at_us, "up" if node in self._serving else "starting", "SIGCONT")
            case Exited(at_us=at_us, status=status):
                self._emit_state(node, at_us, "down", f"exited with {status}")
            case _:
                pass

    def _emit_state(self, node: NodeId, at_us: Micros, state: str, reason: str) -> None:
        self._event_hub.emit(ProcessChanged(at_us, node, state, self._pids[node], self._epochs[node], reason))


def prepare(spec: GroupSpec, trace: Trace) -> RaftGroup:
    """Create the group without starting it. Raise `UsageError` if `spec.options` has invalid settings or timers."""
    return RaftGroup(spec, trace, build_policy(spec.options, spec.scale))


class RaftGroup(Group):
    """The nodes of the Raft cluster, as the incident runner controls them."""

    injects_link_faults = True  # the nodes apply network faults themselves

    def __init__(self, spec: GroupSpec, trace: Trace, policy: Policy) -> None:
        self._spec = spec
        self._trace = trace
        self._policy = policy
        self._secret = secrets.token_bytes(32)
        self._process_of_node = {f"n{number}": name for number, name in enumerate(spec.names, 1)}
        self._node_of_process = {name: node for node, name in self._process_of_node.items()}
        self._members = dict(zip(self._process_of_node, spec.ports, strict=True))
        self._plan = FaultPlan()
        self._plan_versions = dict.fromkeys(self._process_of_node, 0)  # the newest that each node has applied
        self._event_arrived = asyncio.Event()
        self._event_hub = EventHub()
        self._processes = NodeProcesses(tuple(self._process_of_node), self._event_hub)
        clock = LabClock()
        self._connected = ConnectedNodes(clock)
        no_clients = WorkloadClients(clock, lambda history: None)
        # The collector receives the nodes' telemetry.
        self._collector = Collector(self._processes, self._event_hub, self._connected, no_clients, _reject_dashboard)
        self.urls = tuple(format_node_url(node, port, self._secret) for node, port in self._members.items())

    async def open(self) -> None:
        nodes = self._processes.nodes
        self._event_hub.listen(self._on_event)
        self._event_hub.emit(
            build_opened_event(run="kv", seed=self._spec.seed, nodes=nodes, voters=nodes, policy=self._policy)
        )
        await self._collector.open(str(self._spec.folder / "control.sock"))

    def close(self) -> None:
        self._collector.close()

    def build_launch(self, name: str, peer_urls: tuple[str, ...] = ()) -> Launch:
        """Return the launch parameters for a node's next process, which reuses its data directory."""
        node = self._node_of_process[name]
        epoch = self._processes.begin_epoch(node)
        data_dir = self._spec.folder / name
        data_dir.mkdir(mode=0o700, exist_ok=True)
        spec = NodeSpec(
            node=node,
            epoch=epoch,
            ports=self._members,
            voters=tuple(self._members),
            policy=self._policy,
            secret=self._secret,
            data_dir=str(data_dir),
            control_path=str(self._spec.folder / "control.sock"),
            seed=self._spec.seed * 1_009 + int(node[1:]) * 101 + epoch,
            state_interval_us=_STATE_REPORT_INTERVAL_US,
            plan=self._plan,
            niceness=0,
            clock_path=self._spec.clock_path,
        )
        return Launch(_NODE_ENTRY_POINT, msgspec.msgpack.encode(spec))

    async def wait_ready(self, name: str) -> None:
        """Wait until a linearizable read that starts at this node succeeds, possibly after a redirect to the leader."""
        node = self._node_of_process[name]
        while self._event_hub.view.nodes[node].process != "up":
            await self._wait_for_event()
        kv = RaftKv(self.urls, f"wait.{name}", random.Random(self._spec.seed), first=node)
        try:
            while not await _serves_reads(kv):
                pass
        finally:
            await kv.close()

    def update_options(self, options: Mapping[str, Any]) -> None:
        self._policy = build_policy(options, self._spec.scale)
        self._connected.set_raft_policy(self._policy.raft)

    # ---- process states and roles -------------------------------------------------------------------------------

    def on_process_report(self, report: Report) -> None:
        """Record that a node's process has started, stopped, continued or exited."""
        self._processes.on_report(self._node_of_process[report.name], report)

    def resolve(self, role: str) -> tuple[str, ...]:
        """Return the processes that have a role such as `leader`, according to the running nodes' telemetry."""
        return tuple(self._process_of_node[node] for node in resolve((role,), build_roster(self._event_hub.view)))

    # ---- faults -------------------------------------------------------------------------------------------------

    async def apply_link_faults(self, links: tuple[LinkFault, ...]) -> None:
        """Make `links` the new fault plan, and wait until every running node has confirmed it."""
        node_faults = tuple(
            msgspec.structs.replace(
                link, source=self._node_of_process[link.source], target=self._node_of_process[link.target]
            )
            for link in links
            if link.source in self._node_of_process and link.target in self._node_of_process
        )
        # `compose` merges several faults on one link and sorts the links.
        plan = compose([FaultPlan(0, (link,)) for link in node_faults], self._plan.version + 1)
        if plan.links == self._plan.links:
            return
        self._plan = plan
        self._event_hub.emit(FaultPlanChanged(now_us(), plan, partition_sides(plan, self._members)))
        self._connected.set_plan(plan)
        try:
            async with asyncio.timeout(_FAULT_CONFIRM_TIMEOUT_S):
                while self._unconfirmed_nodes():
                    await self._wait_for_event()
        except TimeoutError:
            unconfirmed = ", ".join(self._process_of_node[node] for node in self._unconfirmed_nodes())
            raise EnvironmentFailed(
                f"{unconfirmed} did not apply a network fault within {_FAULT_CONFIRM_TIMEOUT_S:g} s"
            ) from None

    def _unconfirmed_nodes(self) -> list[NodeId]:
        """Return the running nodes that have not confirmed the newest fault plan."""
        nodes = self._event_hub.view.nodes
        return [
            node
            for node in self._process_of_node
            if nodes[node].process == "up" and self._plan_versions[node] < self._plan.version
        ]

    # ---- telemetry ----------------------------------------------------------------------------------------------

    def _on_event(self, event: Event) -> None:
        """Write role, fault plan and state events to the node's trace file, and wake `_wait_for_event`."""
        match event:
            case RoleReported():
                fields = {
                    "role": event.role,
                    "term": event.term,
                    "leader": self._process_of_node.get(event.leader or ""),
                    "why": event.reason,
                }
                self._trace_event(event, "raft.role", fields)
            case FaultPlanApplied():
                self._plan_versions[event.node] = event.version
                self._trace_event(event, "raft.plan", {"version": event.version})
            case NodeState():
                dropped = sum(count for _, count in event.dropped)
                state = {"role": event.role, "term": event.term, "commit": event.commit, "applied": event.applied}
                state |= {"sent": event.sent, "dropped": dropped}
                self._trace_event(event, "raft.state", state)
            case _:
                pass
        waiting = self._event_arrived
        self._event_arrived = asyncio.Event()
        waiting.set()

    def _trace_event(
        self, event: RoleReported | FaultPlanApplied | NodeState, kind: str, fields: dict[str, object]
    ) -> None:
        # Trace files use the run's clock, which does not advance while the run is frozen.
        self._trace(self._process_of_node[event.node], kind, {"mono_ns": to_run_time_us(event.at_us) * 1_000, **fields})

    async def _wait_for_event(self) -> None:
        await self._event_arrived.wait()


async def _serves_reads(kv: RaftKv) -> bool:
    """Return whether a linearizable read succeeded before the client gave up."""
    try:
        await kv.barrier()
    except Refused:
        return False
    return True


def _reject_dashboard(connection: ControlConnection, hello: Hello) -> ConnectionHandler:
    """Reject a dashboard that tries to attach to this cluster. Incidents are viewed on the incidents screen."""
    raise ProtocolError("cannot attach: this Raft cluster belongs to an incident run; view it on the incidents screen")
