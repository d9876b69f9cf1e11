"""`ServerCluster`: the probes, states, checks and workload of a server file, which real time and simulation share."""

import asyncio
from collections.abc import Callable, Collection, Container, Sequence
from functools import partial

from msgspec.structs import replace

from cluster.check.states.custom import CustomInvariant
from cluster.check.states.lines import find_update
from cluster.check.states.server_tracker import ServerStateTracker
from cluster.core.types import SECOND, Micros, NodeId, Rng
from cluster.server_file.model import Probe, Server
from cluster.server_file.passwords import mask_passwords
from cluster.telemetry.event_types.traffic import STDERR_CHARS_MAX, LinkTraffic, NodeTraffic, TrafficCounted
from cluster.text.stderr_errors import quote_last_line
from cluster.user_systems.application.work import WorkTally
from cluster.user_systems.clients.generator import Generator
from cluster.user_systems.protocol.control import ProblemKind, RouterSpec, WorkCounted
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.proxy.links import LinkCounters
from cluster.user_systems.router.live_clock import LiveClock
from cluster.user_systems.router.loop import TICK_US
from cluster.user_systems.servers.checks import ApplicationChecks
from cluster.user_systems.servers.exceptions import LoggedExceptions
from cluster.user_systems.servers.host_names import explain_unresolved_name
from cluster.user_systems.servers.link_sampler import LinkSampler
from cluster.user_systems.servers.members import PatternAudit
from cluster.user_systems.servers.monitor import ServerMonitor, explain_ports
from cluster.user_systems.servers.roles import ShardRoles
from cluster.user_systems.servers.startup_log import StartupLog
from cluster.user_systems.servers.workload import ServerWorkload
from cluster.user_systems.states.node_states import NodeStates

_FIRST_LEADER_TIMEOUT_US: Micros = 10 * SECOND
_SLOW_PROBE_INTERVAL_S = 2  # it delays the end of a long wait only a little


class ServerCluster:
    """Passes its arguments on to `ServerWorkload` and to each `ServerMonitor`."""

    def __init__(
        self,
        spec: RouterSpec,
        clock: LiveClock,
        outbox: Outbox,
        tasks: asyncio.TaskGroup,
        create_rng: Callable[[str], Rng],
        create_generator: Callable[..., Generator] = Generator,
        *,
        tally: WorkTally,
        invariants: Sequence[CustomInvariant] = (),
        on_response: Callable[[], None] = lambda: None,
        explain_network: Callable[[], str] = str,
        list_ports: Callable[[NodeId], Collection[int]] = lambda _: (),
        list_udp_ports: Callable[[NodeId], Collection[int]] = lambda _: (),
        list_links: Callable[[], Sequence[LinkCounters]] = tuple,
        is_cut: Callable[[NodeId, NodeId], bool] = lambda _source, _target: False,
        resolves_names: bool = False,
    ) -> None:
        self._spec = spec
        self._clock = clock
        self._outbox = outbox
        self._tasks = tasks
        self._explain_network = explain_network
        self._resolves_names = resolves_names
        self._is_cut = is_cut
        self._list_ports = list_ports
        self._list_udp_ports = list_udp_ports
        self.exceptions = LoggedExceptions(spec.servers)
        self._starting: dict[NodeId, StartupLog] = {}  # the running servers that are not ready yet
        self._links = LinkSampler()
        self._checks = ApplicationChecks(spec, clock, outbox, list_links, tally, self.slow_monitors)
        self._tally = tally
        self._monitoring: dict[NodeId, asyncio.Task[None]] = {}
        groups = {server.node: server.group for server in spec.servers}
        aliases = {alias: server.node for server in spec.servers for alias in (*server.aliases, server.name)}
        self.states = NodeStates(
            spec.nodes, invariants, None, clock, outbox, partial(ServerStateTracker, groups, aliases)
        )
        self.roles = ShardRoles(clock, outbox)
        self.workload = ServerWorkload(
            spec, self.roles, clock, outbox, tasks, create_rng, on_response, create_generator
        )
        names = {server.node: server.name for server in spec.servers}
        audits = {group: PatternAudit(names, self._is_reachable) for group in groups.values()}
        self.monitors = {
            server.node: ServerMonitor(
                server,
                spec.options,
                clock,
                outbox,
                self.roles,
                audits[server.group],
                partial(self._explain_start, server),
                partial(self._is_ready_over_udp, server),
            )
            for server in spec.servers
        }

    def _is_reachable(self, node: NodeId, peer: NodeId) -> bool:
        is_running = peer in self._monitoring and peer not in self.workload.paused
        return is_running and not self._is_cut(peer, node)

    def _is_ready_over_udp(self, server: Server) -> bool:
        """Return whether a server with only state lines has opened its port for UDP, which no TCP probe can show."""
        probe = Probe(url=f"tcp://{server.address}")
        if server.ready != probe or server.client or server.role or server.members:
            return False
        has_state = bool(self.states.tracker.read_reported(server.node).fields)
        return has_state and probe.port in self._list_udp_ports(server.node)

    def read_log_line(self, process: str, line: str) -> None:
        self.exceptions.feed(process, line)
        if process in self._starting and find_update(line) is None:
            text = mask_passwords(line, self._spec.servers[0].masked)[:STDERR_CHARS_MAX]
            self._starting[process].feed(self._clock.machine_us, text)

    def find_progress(self, node: NodeId) -> tuple[Micros, str] | None:
        """Return the time and text of a server's last log line, if its start is overdue but seems to continue."""
        is_overdue = node in self._starting and self.monitors[node].is_start_overdue
        return self._starting[node].find_progress(self._clock.machine_us) if is_overdue else None

    def _explain_start(self, server: Server) -> str:
        lines = [self.exceptions.describe_server(server.name), self._starting[server.node].last_line]
        unresolved = "" if self._resolves_names else explain_unresolved_name(lines, self._spec.servers)
        return self._describe_start(server) + unresolved

    def _describe_start(self, server: Server) -> str:
        exception = self.exceptions.describe_server(server.name)
        # A server that has been ready before knows its ports, and has just not opened them all.
        ports = () if self.monitors[server.node].has_been_ready else self._list_ports(server.node)
        network = self._explain_network() or explain_ports(server, ports)
        if not (network or exception) and (progress := self.find_progress(server.node)):
            return f"; it may need a longer ready_timeout, because it is still logging: {progress[1]}"
        if exception:
            return f"{network}; {exception}"
        # After a restart, the story quotes the log.
        line = "" if self.monitors[server.node].has_been_ready else self._starting[server.node].last_line
        return network + (line and quote_last_line([line]))

    def monitor(self, node: NodeId, epoch: int, pid: int, on_ready: Callable[[], None] = lambda: None) -> None:
        """Probe a server's new process, until `forget` is called."""

        def handle_ready() -> None:
            del self._starting[node]
            on_ready()
            self.workload.gateway.set_server_ready(node, True)

        self._starting[node] = StartupLog()
        self.states.start_process(node, epoch)
        self._monitoring[node] = self._tasks.create_task(self.monitors[node].run(epoch, pid, handle_ready))

    def slow_monitors(self) -> None:
        """Probe the servers less often, because those commands would be most of a long wait's cost."""
        for monitor in self.monitors.values():
            monitor.interval_s = _SLOW_PROBE_INTERVAL_S

    def is_monitored(self, node: NodeId) -> bool:
        return node in self._monitoring

    def forget(self, node: NodeId) -> None:
        self._monitoring.pop(node).cancel()
        self._starting.pop(node, None)
        self.workload.gateway.set_server_ready(node, False)
        self.roles.forget(node)
        self.states.end_process(node)

    async def wait_until_formed(self, leader_timeout_us: Micros = 0) -> None:
        """Return once the workload can start.

        The workload's clients must be ready. Also wait for a leader, for each server's first role probe and for a peer
        in each members probe, but for at most `_FIRST_LEADER_TIMEOUT_US`. For the leader, `leader_timeout_us` can
        raise that limit. Then run the checks for the first time.
        """
        leader_deadline_us = self._clock.lab_us + leader_timeout_us
        deadline_us = self._clock.lab_us + min(_FIRST_LEADER_TIMEOUT_US, self._spec.options.init_timeout_us)
        probed = [server for server in self._spec.servers if server.role]
        while True:
            await asyncio.sleep(TICK_US / SECOND)
            if probed and not self.roles.leaders and self._clock.lab_us < leader_deadline_us:
                continue
            awaits_roles = probed and not (
                self.roles.leaders and all(self.roles.role_of(each.node)[0] for each in probed)
            )
            awaits_probes = awaits_roles or any(monitor.awaits_members for monitor in self.monitors.values())
            if self.workload.are_clients_ready and not (awaits_probes and self._clock.lab_us < deadline_us):
                break
        for monitor in self.monitors.values():
            monitor.check_members()
        if probed and not self.roles.leaders:
            text = (
                "no server reports that it is the leader; check the role probe in the server file. "
                f"{probed[0].name}: {self.monitors[probed[0].node].describe_last_role_probe()}"
                f"{self._explain_network()}"
            )
            self._outbox.report_problem("", "no leader", text, ProblemKind.WARNING)
        await self._checks.run_first()

    async def finish(self, running: Container[NodeId]) -> None:
        """Report each server that does not work again, and run the checks. The caller updates `running`."""

        async def check(node: NodeId) -> None:
            await self.monitors[node].check_recovery(partial(self.workload.try_read, node), lambda: node in running)

        await asyncio.gather(*map(check, self.monitors))
        await self._checks.run_last()
        for monitor in self.monitors.values():
            monitor.check_patterns()
        self.report_work()
        self.states.finish()
        self.states.report_unusable_code()

    def report_work(self) -> None:
        self._outbox.send(WorkCounted(self._tally.summarize(self._clock.machine_us)))

    def count_traffic(self, links: Sequence[LinkCounters]) -> TrafficCounted:
        """Return the traffic and the roles. The caller adds the effects of the faults."""
        self.roles.mark_reported()
        clients = self.workload.gateway.clients
        counts = self.states.add_to(self._links.sample(links, self._clock.machine_us))
        return replace(
            counts,
            state_gaps=counts.state_gaps | self.workload.list_unchecked(),
            nodes=tuple(self._describe_server(node, counts.links) for node in self._spec.nodes),
            answered=self._tally.count_answered(),
            late=clients.late,
            timeouts=clients.timeouts,
            stale_leaders=self.roles.stale_leaders,
        )

    def _describe_server(self, node: NodeId, links: tuple[LinkTraffic, ...]) -> NodeTraffic:
        role, term = self.roles.role_of(node)
        clients = self.workload.gateway.clients
        return NodeTraffic(
            node,
            sent=sum(link.sent for link in links if link.source == node),
            received=sum(link.sent for link in links if link.target == node),
            pending=clients.count_pending(node),
            role=role,
            term=term,
            shard=self.roles.shards.get(node, ""),
            written_us=clients.written_us.get(node, 0),
            unwritten_since_us=clients.unwritten_since_us.get(node, 0),
        )

    def close(self) -> None:
        for task in self._monitoring.values():
            task.cancel()
        self.workload.gateway.close()
