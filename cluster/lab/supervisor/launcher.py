"""Configures the nodes and workload clients of a lab: their addresses, launch parameters and data directories.

The lab's `Fleet` starts and signals the processes. For each start, the fleet requests a `Launch` from this module: the
parameters for starting that process.
"""

import shutil
import signal
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgspec

from cluster.clock.monotonic import now_us
from cluster.commands.places import Places
from cluster.commands.settings import bugs_in
from cluster.core.policy import ClientPolicy, Policy
from cluster.core.types import NodeId
from cluster.faults.fault_table import FaultTable
from cluster.lab.supervisor import data_dir
from cluster.lab.supervisor.clients import WorkloadClients
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.fleet import Fleet, Launch
from cluster.lab.supervisor.nodes import ConnectedNodes
from cluster.lab.supervisor.profiles import (
    count_clients,
    nodes_of,
    policy_of,
    state_report_interval_us,
    voters_of,
    with_quick_first_election,
)
from cluster.processes import ports
from cluster.runtime.platform.shared_memory import remove_leaked_segments
from cluster.telemetry.control import MembersChanged
from cluster.telemetry.events import NodeAdded, NodeForgotten
from cluster.telemetry.specs import LabSpec, NodeSpec, WorkloadSpec


class LabResources(msgspec.Struct, frozen=True):
    """The paths, ports and secret that a lab has allocated on this machine.

    Attributes:
        run: The name of the run directory.
        secret: The key with which the lab's processes authenticate each other.
        first_epoch: The initial epoch. It is higher than every epoch of an earlier lab on the same data directory.
        clock_path: The file that shares the lab's clock with other processes. Empty if only this process needs it.
        server_ports: The free ports for real servers, such as etcd, and their proxies.
        socket_dirs: The directory of each server that listens on a socket file instead of its port.
    """

    run: str
    socket_path: str
    log_dir: str
    nodes_dir: str
    ports: tuple[int, ...]
    secret: bytes
    first_epoch: int
    clock_path: str = ""
    server_ports: tuple[int, ...] = ()
    socket_dirs: dict[NodeId, str] = {}


class ProcessLauncher:
    """Registers a lab's nodes and workload clients with the fleet, and builds their launch parameters.

    Args:
        spec: The lab's options.
        fault_table: The active faults, which a starting node must apply.

    Attributes:
        ports: The port of every node in the lab, including nodes outside the Raft membership.
        forgotten: The nodes that `forget` has removed from the lab. They keep their ports, data and epochs.
        voters: The initial voters.
        policy: The protocol settings for processes that start from now on. `Tuner` updates them after a `tune` command.
        places: The zones and the nodes' own settings, which `Tuner` also updates.
        started_bugs: The injected bugs with which a process has run since the last reset.
    """

    def __init__(
        self,
        spec: LabSpec,
        resources: LabResources,
        event_hub: EventHub,
        fleet: Fleet,
        fault_table: FaultTable,
        connected_nodes: ConnectedNodes,
        connected_clients: WorkloadClients,
    ) -> None:
        assert spec.seed is not None, "the seed is chosen before the lab is created"
        self._spec = spec
        self._resources = resources
        self._event_hub = event_hub
        self._fleet = fleet
        self._fault_table = fault_table
        self._connected_nodes = connected_nodes
        self._connected_clients = connected_clients
        self.seed = spec.seed
        self.ports: dict[NodeId, int] = dict(zip(nodes_of(spec), resources.ports, strict=True))
        self.forgotten: tuple[NodeId, ...] = ()
        self.voters = voters_of(spec)
        self.policy: Policy = policy_of(spec)
        self.places = Places(spec.zones)
        self.started_bugs: set[str] = set()
        self._register_processes()

    def _register_processes(self) -> None:
        for node in self.ports:
            self._fleet.register(node, partial(self._build_node_launch, node), is_node=True)
        for number in range(1, count_clients(self._spec) + 1):
            self._fleet.register(f"c{number}", partial(self._build_client_launch, f"c{number}"), is_node=False)

    @property
    def nodes(self) -> tuple[NodeId, ...]:
        return tuple(node for node in self.ports if node not in self.forgotten)

    def start_node(self, node: NodeId, reason: str) -> None:
        self._create_data_dir(node)
        self._fleet.set_running(node, True, reason)

    def stop_node(self, node: NodeId, reason: str) -> None:
        self._fleet.stop(node, signal.SIGTERM, reason)

    def start_clients(self, reason: str) -> None:
        for client in self._fleet.clients:
            self._fleet.set_running(client, True, reason)

    def add_node(self, node: NodeId) -> None:
        """Give a new node a port, announce it to all processes and start it. A forgotten node reuses its port.

        Raise `EnvironmentFailed` if no port is free or the membership file cannot be written.
        """
        if node not in self.forgotten:
            port = ports.allocate_next(self.ports.values())
            if self._spec.data_dir:
                data_dir.write_membership(Path(self._resources.nodes_dir), self._spec, (*self.ports, node))
            self.ports[node] = port
            self._fleet.register(node, partial(self._build_node_launch, node), is_node=True)
        self.announce_node(node)
        self.start_node(node, "added to the lab")

    def announce_node(self, node: NodeId) -> None:
        """Report a new or forgotten node as part of the lab, to the clients and to all processes."""
        self.forgotten = tuple(other for other in self.forgotten if other != node)
        self._event_hub.emit(NodeAdded(now_us(), node))
        self.broadcast_addresses()

    def forget_node(self, node: NodeId) -> None:
        """Remove a node that is down from the lab, and from the gossip of all running and future processes."""
        self._fleet.set_running(node, False, "forgotten")
        self.forgotten += (node,)
        self._event_hub.emit(NodeForgotten(now_us(), node))
        self.broadcast_addresses()

    def broadcast_addresses(self) -> None:
        """Send the current addresses and voters to the nodes and workload clients."""
        lab = self._event_hub.view.lab
        members = MembersChanged(dict(self.ports), lab.voters if lab is not None else self.voters, self.forgotten)
        self._connected_nodes.set_members(members)
        self._connected_clients.set_members(members)

    def erase_data(self, node: NodeId) -> None:
        """Delete everything that a node has stored. The node must be down."""
        assert not self._fleet.has_process(node), f"{node} still has a process"
        remove_leaked_segments(self._data_dir(node))
        if self._spec.data_dir:
            data_dir.erase_node_data(self._data_dir(node))
        else:  # it is inside the run directory
            shutil.rmtree(self._data_dir(node), ignore_errors=True)
        self._data_dir(node).mkdir(mode=0o700, parents=True, exist_ok=True)

    def _create_data_dir(self, node: NodeId) -> None:
        with suppress(OSError):  # on a full disk, for example, the node hits the same error and reports it on exit
            self._data_dir(node).mkdir(mode=0o700, parents=True, exist_ok=True)

    def _data_dir(self, node: NodeId) -> Path:
        return Path(self._resources.nodes_dir) / node

    def _build_node_launch(self, node: NodeId, epoch: int) -> Launch:
        own_policy = self.places.policy_of(node, self.policy)
        self.started_bugs.update(bugs_in(msgspec.structs.replace(own_policy, client=ClientPolicy())))
        spec = NodeSpec(
            node=node,
            epoch=epoch,
            ports=self.ports,
            voters=self.voters,
            policy=self._policy_for(node),
            secret=self._resources.secret,
            data_dir=str(self._data_dir(node)),
            control_path=self._resources.socket_path,
            seed=self.seed * 1_000_003 + int(node[1:]) * 1_009 + epoch,
            state_interval_us=state_report_interval_us(self._spec),
            plan=self._fault_table.plan(),
            clock_path=self._resources.clock_path,
            tracing=self._connected_nodes.tracing,
            reports_heartbeats=True,
            forgotten=self.forgotten,
            places=self.places,
        )
        return Launch(self._spec.node_entry, msgspec.msgpack.encode(spec), Path(self._resources.log_dir, f"{node}.log"))

    def _policy_for(self, node: NodeId) -> Policy:
        if self._spec.policy is not None or node not in self.voters:
            return self.policy
        position = (self.voters.index(node) - self.seed) % len(self.voters)
        return with_quick_first_election(self.policy, position, self.places.zones)

    def _build_client_launch(self, client: str, epoch: int) -> Launch:
        self.started_bugs.update(bugs_in(Policy(client=self.policy.client)))
        spec = WorkloadSpec(
            name=client,
            ports=self.ports,
            voters=self.voters,
            secret=self._resources.secret,
            control_path=self._resources.socket_path,
            seed=self.seed * 7_919 + int(client[1:]) + epoch * 131,
            rate=0.0,
            incarnation=epoch,
            client_count=count_clients(self._spec),
            policy=self.policy.client,
            clock_path=self._resources.clock_path,
            resends_commands=self._spec.resends_commands,
        )
        return Launch(
            self._spec.client_entry, msgspec.msgpack.encode(spec), Path(self._resources.log_dir, f"{client}.log")
        )
