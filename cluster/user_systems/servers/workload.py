"""Runs the workload against the servers: the random operations, an operator's `put` and `get`, and the final reads."""

import asyncio
from collections.abc import Callable
from typing import Final

from cluster.commands import model
from cluster.core.types import SECOND, Micros, NodeId, Rng
from cluster.server_file.addresses import LOOPBACK
from cluster.user_systems.clients.generator import FinalReads, Generator
from cluster.user_systems.clients.operator_requests import build_operation, build_response
from cluster.user_systems.protocol.control import Response, RouterSpec
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.router.live_clock import LiveClock
from cluster.user_systems.servers.gateway import Gateway
from cluster.user_systems.servers.roles import ShardRoles
from cluster.user_systems.workloads import WORKLOADS
from cluster.user_systems.workloads.base import Client, Operation, Workload
from cluster.user_systems.workloads.durable_kv import DurableKv

# The final reads wait this long for a single leader. Redis Sentinel takes up to 12 s to demote a primary that has
# rejoined.
SINGLE_LEADER_TIMEOUT_US: Final[Micros] = 20 * SECOND


class ServerWorkload:
    """The clients of one lab.

    A server is *leader-only* if it accepts requests only while it is the leader. Any request addressed to such a
    server is therefore routed to a current leader.

    Args:
        roles: Tracks which servers claim to be the leader.
        outbox: The queue of messages to the supervisor.
        create_rng: Returns a seeded random number generator for the named purpose.
        on_response: Called when a server responds, so that the caller can call `start_due_operations`.

    Attributes:
        is_finished: Whether the final reads are complete.
    """

    def __init__(
        self,
        spec: RouterSpec,
        roles: ShardRoles,
        clock: LiveClock,
        outbox: Outbox,
        tasks: asyncio.TaskGroup,
        create_rng: Callable[[str], Rng],
        on_response: Callable[[], None],
        create_generator: Callable[..., Generator] = Generator,
    ) -> None:
        self._options = options = spec.options
        self._roles = roles
        self._clock = clock
        self._outbox = outbox
        self._rng = create_rng("routing")
        self._servers = {server.node: server for server in spec.servers if server.client}
        if options.workload in ("lin-kv", ""):
            self._workload: Workload = DurableKv(options, spec.nodes, create_rng("workload"), clock)
        else:
            self._workload = WORKLOADS[options.workload](options, spec.nodes, create_rng("workload"))
        self.gateway = Gateway(spec.servers, self._workload, clock, outbox, tasks, on_response)
        for node, _, proxy_port, port, host, *_ in spec.proxies:
            self.gateway.nodes_by_address.update({(LOOPBACK, proxy_port): node, (host, port): node})
        self._clients = self.gateway.clients
        self._clients.route = self._route
        count = spec.clients if self._servers else 0
        self._generator = create_generator(
            self._workload, self._clients, list(self._servers), count, clock, create_rng("rate")
        )
        self._finish_deadline_us: Micros | None = None  # set while the final reads are waiting to start
        self._final_reads: FinalReads | None = None
        self.paused: set[NodeId] = set()
        self.is_finished = False

    @property
    def are_clients_ready(self) -> bool:
        return self._clients.ready >= self._servers.keys()

    @property
    def next_due_us(self) -> Micros | None:
        """When to call `start_due_operations` next, or None if no operation is scheduled."""
        return None if self._clock.is_frozen else (self._final_reads or self._generator).next_due_us

    def skip_rereads(self) -> None:
        """Do not read a missing write again, so that an older repro gives its stored run."""
        if isinstance(self._workload, DurableKv):
            self._workload.may_reread = False

    def next_operation(self, client: Client) -> Operation:
        return self._workload.next_operation(client)

    def list_unchecked(self) -> dict[str, str]:
        return self._workload.list_unchecked()

    def set_rate(self, rate: float) -> None:
        """Set the number of random operations per second."""
        self._generator.set_rate(rate)

    def start_due_operations(self) -> None:
        """Start the operations that are due. Call this at `next_due_us` and after each response."""
        if not self._clock.is_frozen:
            (self._final_reads or self._generator).advance()

    def check_deadlines(self) -> None:
        """Time out overdue requests, and start the final reads if they are due. Call this periodically."""
        self.gateway.expire(self._options.init_timeout_us)
        if self._finish_deadline_us is None or not self._generator.is_idle:
            return
        needs_leader = any(server.is_leader_only for server in self._servers.values())
        is_unsettled = needs_leader and bool(self._clients.ready) and not self._roles.is_settled
        if is_unsettled and self._clock.lab_us < self._finish_deadline_us:
            return
        self._finish_deadline_us = None
        self._clients.abandon_timed_out()  # a write must not be acknowledged after the final reads
        may_restart = any(server.on_exit == "restart" for server in self._servers.values())
        self._final_reads = FinalReads(
            self._workload,
            self._clients,
            list(self._servers),
            0,
            self._clock,
            self._end_final_reads,
            may_restart=may_restart or bool(self._clients.ready),  # a server can exit seconds after a disk error
            timeout_us=self._options.init_timeout_us if self._options.has_server_rules else 0,
        )

    def request_final_reads(self) -> None:
        """Stop the random operations, and schedule the final reads for when the outstanding operations have ended.

        With leader-only servers, the final reads also wait until each shard has exactly one leader.
        """
        self._generator.set_rate(0)
        self.is_finished = False
        self._finish_deadline_us = self._clock.lab_us + SINGLE_LEADER_TIMEOUT_US

    def run_operation(self, request_id: int, command: model.Put | model.Get) -> None:
        """Run an operator's `put` or `get`, and send the supervisor a response to `request_id` when it completes.

        The operation goes to the leader, or else to a random server that is not leader-only.
        """
        available = [node for node in self._servers if node in self._clients.ready - self.paused]
        if self._roles.leader in available:
            node = self._roles.leader
        elif accepting := [node for node in available if not self._servers[node].is_leader_only]:
            node = accepting[self._rng.randrange(len(accepting))]
        else:
            self._outbox.send(
                Response(request_id, False, "there is no leader" if available else "no server is running")
            )
            return
        assert node is not None
        name = self._servers[node].name
        operation = build_operation(command)
        assert operation.request is not None
        self._clients.invoke(
            self._clients.create(node),
            operation,
            lambda outcome, result: self._outbox.send(build_response(request_id, command, name, outcome, result)),
            node=node,
            # The user's own clients may write any key except the workload's, and their writes are not in the history.
            is_recorded=isinstance(operation.request["key"], int),
        )

    async def try_read(self, node: NodeId) -> str | None:
        """Send one read outside the history. Return its error, "" on success, or None if `node` need not serve it."""
        if not self._options.workload or node not in self.gateway.responders or self._servers[node].is_leader_only:
            return None
        client = self._clients.create(node)
        operation = next((each for each in self._workload.final_operations(client) if each.request), None)
        if operation is None or not operation.is_read:
            return None
        errors = asyncio.Queue[str]()
        self._clients.invoke(
            client,
            operation,
            lambda outcome, error: errors.put_nowait("" if outcome == "ok" else error),
            is_recorded=False,
        )
        return await errors.get()

    def _route(self, node: NodeId) -> NodeId | None:
        """Return the server to which to send a request for `node`, or None if it needs a leader and there is none."""
        if not self._servers[node].is_leader_only:
            return node
        leaders = [leader for leader in self._roles.leaders if leader in self._servers]
        return leaders[self._rng.randrange(len(leaders))] if leaders else None

    def _end_final_reads(self, _has_converged: bool) -> None:
        self._clients.abandon_timed_out()
        self._final_reads = None
        self.is_finished = True
