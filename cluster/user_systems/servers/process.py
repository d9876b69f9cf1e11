"""The router for servers: runs the fault-injecting proxy, the servers' probes and the workload.

Invariant: a server's process group is known before it executes its program. The proxy identifies connections by process
group, so it never mistakes a server's connection for a client's.
"""

import os
import pwd
from collections.abc import Container
from functools import partial
from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.grammar import parse
from cluster.commands.targets import CLIENT
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.processes.limits import RECOMMENDED_OPEN_FILES, raise_open_file_limit
from cluster.runtime.platform.packet_drops import supports_packet_drops
from cluster.runtime.platform.socket_owners import list_listening_ports, list_udp_ports, supports_socket_lookup
from cluster.server_file.host import switches_user
from cluster.server_file.tokens import add_parts
from cluster.telemetry.control import SetRate
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.events import FaultPlanApplied
from cluster.user_systems.application import kinds
from cluster.user_systems.application.work import WorkTally
from cluster.user_systems.protocol import control
from cluster.user_systems.proxy.datagrams import FLOWS_MAX
from cluster.user_systems.proxy.front_end import Refusal
from cluster.user_systems.proxy.request_tap import RequestTap
from cluster.user_systems.proxy.routes import Network, Route
from cluster.user_systems.proxy.server_proxy import CONNECTIONS_MAX, ServerProxy
from cluster.user_systems.router.invariant_files import load_invariants
from cluster.user_systems.router.loop import TICK_US, Router, run_router
from cluster.user_systems.router.namespaces import Namespaces, fail_when_keeper_exits, find_keeper, start_keeper
from cluster.user_systems.router.pipes import NodePipes
from cluster.user_systems.servers.adapter import PipeChannel
from cluster.user_systems.servers.bypasses import BypassDetector
from cluster.user_systems.servers.cluster import ServerCluster
from cluster.user_systems.servers.disks import ServerDisk
from cluster.user_systems.servers.monitor import list_listeners
from cluster.user_systems.servers.short_connections import ShortConnectionDetector
from cluster.user_systems.targets import kind_of

_USERS_ADVICE = (
    "to let every account on this machine use the servers, pass --allow-other-users, "
    "or set allow_other_users in the server file or in Lab()"
)
_REFUSAL_TEXTS = {
    Refusal.OTHER_USER: f"the proxy refused a connection from another user's process; {_USERS_ADVICE}",
    Refusal.UNKNOWN_USER: (
        f"the proxy dropped data whose sender closed its socket before its user was identified; {_USERS_ADVICE}"
    ),
    Refusal.UNKNOWN_OWNER: "the proxy dropped a connection whose owner it could not identify",
    Refusal.UNKNOWN_SENDER: (
        "the proxy dropped a datagram during a partition, because its sender closed the socket too soon to be "
        'identified; network = "private" identifies every sender'
    ),
    Refusal.CONNECTION_LIMIT: "the proxy refused a connection because too many are open",
    Refusal.PORT_TAKEN: "a proxy cannot reopen its port, because another program took it while the server was down",
}
_NO_BLACKHOLE = (
    "this system cannot drop packets, so blackhole acts as partition: "
    "TCP keepalive and retransmission timeouts will not fire"
)


def run(payload: bytes) -> None:
    spec = msgspec.msgpack.decode(payload, type=control.RouterSpec)
    entrances = 2 * len(spec.proxies) * (1 + len(_list_private_nodes(spec)))
    raise_open_file_limit(RECOMMENDED_OPEN_FILES + 2 * (CONNECTIONS_MAX + entrances) + FLOWS_MAX)
    file = spec.options.servers
    if file is not None and file.needs_namespaces:
        volume_sizes = {server.node: server.disk_bytes for server in spec.servers if server.disk_bytes}
        start_keeper(find_keeper(spec.pipes_path), _list_private_nodes(spec), Path(spec.volumes_dir), volume_sizes)
    run_router(spec, ServerRouter)


def _list_private_nodes(spec: control.RouterSpec) -> tuple[NodeId, ...]:
    return spec.options.servers.private_nodes if spec.options.servers else ()


class ServerRouter:
    """The `RouterTarget` for servers and their adapters."""

    may_execute = True

    def __init__(self, router: Router) -> None:
        self._router = router
        self._spec = spec = router.spec
        self._tasks = tasks = router.tasks
        self._clock = clock = router.clock
        self._outbox = outbox = router.outbox
        file = spec.options.servers
        assert file is not None
        self._is_application = file.is_application
        self._tally = WorkTally(spec.servers)
        self._tap = RequestTap(
            self._send_now,
            self._tally,
            keeps_values=file.keeps_request_values,
            passwords=add_parts(router.secrets),
            suites=kind_of(file).suites if spec.options.is_cell else (),
        )
        networks = self._connect_to_keeper() if file.needs_namespaces else []
        self._proxy = ServerProxy(
            tasks,
            router.create_rng("network"),
            allow_other_users=file.allow_other_users,
            server_users={pwd.getpwnam(server.user).pw_uid for server in spec.servers if switches_user(server)},
            private_networks=networks,
            tap=self._tap if file.is_application else None,
        )
        self._cluster = ServerCluster(
            spec,
            clock,
            outbox,
            tasks,
            router.create_rng,
            tally=self._tally,
            invariants=load_invariants(spec.options.invariant_files, spec.nodes),
            on_response=router.wake,
            explain_network=self._explain_network,
            list_ports=self._list_ports,
            list_udp_ports=lambda node: list_udp_ports(router.pids[node]) if node in router.pids else (),
            list_links=self._proxy.counters,
            is_cut=self._proxy.is_cut,
        )
        self._workload = self._cluster.workload
        self._disks = {server.node: ServerDisk(server, router) for server in spec.servers}
        router.stderr_log.on_line = self._read_log_line
        router.stderr_log.take_state_line = self._take_state_line
        self._adapter_nodes = {control.adapter_process_name(node): node for node in spec.nodes}
        self._routes = routes = [Route(*route) for route in spec.proxies]
        self._bypasses = BypassDetector(
            spec.names,
            router.pids,
            routes,
            self._proxy.datagrams.used_ports,
            outbox,
            lookups=[network.open_lookup() for network in (Network(), *networks) if supports_socket_lookup()],
            has_private_networks=file.has_private_networks,
        )
        on_host = () if _list_private_nodes(spec) else spec.servers
        self._short_connections = ShortConnectionDetector(on_host, routes, clock, outbox)
        self._finish_request_id: int | None = None
        for route in routes:
            self._proxy.listen(route)
        tasks.create_task(self._bypasses.run())
        for server in spec.servers:
            if server.is_attached:
                self._cluster.monitor(server.node, epoch=0, pid=0, on_ready=self._proxy.open_ready_ports)

    def _send_now(self, report: control.FromRouter) -> None:
        self._outbox.send(report)
        self._router.wake()

    def _connect_to_keeper(self) -> list[Network]:
        """Return the servers' private networks, and end the router if the keeper exits."""
        path = find_keeper(self._spec.pipes_path)
        self._tasks.create_task(fail_when_keeper_exits(path))
        keeper = Namespaces(path)
        return [Network(node, partial(keeper.create_socket, node)) for node in _list_private_nodes(self._spec)]

    def _explain_network(self, excluded: Container[NodeId] = ()) -> str:
        """Return a suffix that names a server's undeclared ports, which may be why the cluster has not formed."""
        declared = {port for route in self._routes for port in (route.port, route.target_port)}
        for node in _list_private_nodes(self._spec):
            pid = None if node in excluded else self._router.pids.get(node)
            if pid and (ports := list_listening_ports(pid) - declared):
                return (
                    f"; {self._spec.names[node]} also listens on {', '.join(map(str, sorted(ports)))}, "
                    "but on a private network only the ports named in `ports` are reachable"
                )
        return ""

    def _list_ports(self, node: NodeId) -> set[int]:
        """Return the TCP ports on which a server listens, unless its ready probe may reach one through a proxy."""
        pid = self._router.pids.get(node)
        ports = {port for _, port in list_listeners(pid)} if pid else set()
        return set() if any(route.target_port in ports for route in self._routes) else ports

    def _check_undeclared_ports(self) -> None:
        """Warn about a server that has undeclared ports, and that has exchanged nothing with any other server."""
        links = (link for link in self._proxy.counters() if link.connections or link.reads or link.blocked)
        pairs = ({link.source, link.target} for link in links)
        connected = {node for pair in pairs if len(pair) == 2 and CLIENT not in pair for node in pair}
        if len(self._spec.nodes) > 1 and (reason := self._explain_network(connected)):
            text = f"a server had no traffic with any other{reason}"
            self._outbox.report_problem("", "ports", text, control.ProblemKind.WARNING)

    def advance(self) -> Micros:
        self._workload.start_due_operations()
        if self._cluster.roles.has_changed:
            self._router.report_traffic()
        due_us = self._workload.next_due_us
        return TICK_US if due_us is None else due_us - self._clock.lab_us

    def tick(self) -> None:
        self._workload.check_deadlines()
        self._cluster.states.tick()
        self._tap.report()
        self._short_connections.tick()
        for disk in self._disks.values():
            disk.tick()
        for refusal, text in _REFUSAL_TEXTS.items():
            if self._proxy.refusals.pop(refusal, 0):
                self._outbox.report_problem("", refusal, text, control.ProblemKind.WARNING)
        self._outbox.flush_problems()
        if self._finish_request_id is not None and self._workload.is_finished and not self._bypasses.is_busy:
            self._tasks.create_task(self._finish(self._finish_request_id))
            self._finish_request_id = None

    async def _finish(self, request_id: int) -> None:
        """Run the checks that follow the final reads, and respond to `request_id`."""
        errors = self._workload.gateway.describe_errors()  # only those of the workload
        self._bypasses.report_unused_proxies()
        self._short_connections.check()
        self._check_undeclared_ports()
        self._tap.report()
        self._tap.logs_clients = False
        await self._cluster.finish(self._router.pids)
        self._router.report_traffic()
        self._outbox.flush_problems(force=True)
        notes = filter(None, (self._cluster.exceptions.describe(), errors))
        self._send_now(control.Response(request_id, text="\n".join(" ".join(note.split()) for note in notes)))

    def close(self) -> None:
        self._cluster.close()
        self._proxy.close()
        self._bypasses.close()

    # ---- the supervisor ---------------------------------------------------------------------------------------------

    def handle_control(self, message: control.ToRouter) -> None:
        match message:
            case control.SetPlan(plan=plan, links=links):
                self._set_plan(plan, links)
            case control.SetDiskFaults(plans=plans):
                for disk in self._disks.values():
                    disk.set_faults(plans)
            case control.DisksWiped(fault=fault):
                self._cluster.states.raft.forget_disks(fault)
            case SetRate(rate=rate):
                self._workload.set_rate(rate)
            case control.SetFrozen(is_frozen=is_frozen):
                self._clock.set_frozen(is_frozen)
            case control.SetPaused(nodes=nodes):
                self._workload.paused = set(nodes)
            case control.RunCommand(request_id=request_id, text=text):
                self._run_command(request_id, parse(text, USER_NODE_LAB))
            case control.AwaitCluster(request_id=request_id):
                self._tasks.create_task(self._await_cluster(request_id))
            case _:
                self._tap.handle_control(message)

    def _set_plan(self, plan: FaultPlan, links: tuple[LinkFault, ...]) -> None:
        self._proxy.set_faults(links)
        self._bypasses.set_plan(plan)
        self._short_connections.set_plan(plan)
        self._warn_about_blackholes(links)
        for node in self._spec.nodes:
            self._outbox.emit(FaultPlanApplied(node, self._clock.machine_us, plan.version))

    def _warn_about_blackholes(self, links: tuple[LinkFault, ...]) -> None:
        ends = {end for link in links if link.blackhole for end in (link.source, link.target)}
        if ends and not supports_packet_drops():
            self._outbox.report_problem("", "blackhole", _NO_BLACKHOLE, control.ProblemKind.WARNING)
            return
        for route in self._routes:
            if route.socket_path and ends & {route.server, route.endpoint}:
                name = self._spec.names[route.server]
                text = f"without a private network, {name} listens on a socket file, so its TCP keepalive will not fire"
                self._outbox.report_problem(route.server, "blackhole", text, control.ProblemKind.WARNING)

    def _run_command(self, request_id: int, command: model.Command) -> None:
        if isinstance(command, model.Put | model.Get):
            self._workload.run_operation(request_id, command)
        else:  # the supervisor sends no other command than `finish`
            self._finish_request_id = request_id
            self._workload.request_final_reads()

    async def _await_cluster(self, request_id: int) -> None:
        """Respond to `request_id` once the workload can start."""
        await self._cluster.wait_until_formed()
        for node, pid in list(self._router.pids.items()):  # a server may open more ports after it has become ready
            await self._cluster.monitors[node].check_listeners(pid)
        self._router.report_traffic()
        self._tap.report()
        self._tap.logs_clients = True
        self._send_now(control.Response(request_id))

    # ---- servers and adapters ---------------------------------------------------------------------------------------

    def connect(self, pipes: NodePipes) -> None:
        process = pipes.node
        if process in self._adapter_nodes:
            self._workload.gateway.connect_adapter(self._adapter_nodes[process], partial(PipeChannel, pipes))
            return
        pipes.close_stdin()  # a server has only its stderr pipe, which also receives its stdout
        os.close(pipes.stdout)
        if process not in self._cluster.monitors:  # a setup step
            return
        self._proxy.set_process_group(process, pipes.pid)
        self._disks[process].connect(pipes.sync_listener)
        self._cluster.monitor(process, pipes.epoch, pipes.pid, self._proxy.open_ready_ports)

    def _read_log_line(self, node: NodeId, line: str) -> None:
        self._disks[node].record_log_line(line)
        self._cluster.read_log_line(node, line)

    def _take_state_line(self, node: NodeId, line: bytes) -> bool:
        self._clock.update()
        return self._cluster.states.receive_line(node, line.decode(errors="replace"))

    def forget(self, process: str) -> None:
        if process in self._adapter_nodes:
            self._workload.gateway.disconnect_adapter(self._adapter_nodes[process])
        elif self._cluster.is_monitored(process):
            self._disks[process].disconnect()
            self._proxy.set_process_group(process, None)
            self._cluster.forget(process)

    # ---- measurements -----------------------------------------------------------------------------------------------

    def _presume_failed_connections(self) -> None:
        """A proxy closes with its server's port, so it cannot see who is refused. A running driver presumably is."""
        for port in self._proxy.list_closed_ports():
            for server in self._spec.servers:
                if server.is_driver and server.node in self._router.pids:
                    self._tally.fail_to_connect(kinds.Route(server.node, port), self._clock.machine_us)

    def count_traffic(self) -> TrafficCounted:
        self._proxy.poll()
        if self._is_application:
            self._presume_failed_connections()
            self._cluster.report_work()
        disk_faults = (number for disk in self._disks.values() for number in disk.take_effective_faults())
        return replace(
            self._cluster.count_traffic(self._proxy.counters()),
            drops_by_fault=self._proxy.blocked_by_fault(),
            effective_faults=(*self._proxy.effective_faults(), *disk_faults),
        )
