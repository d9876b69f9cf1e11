"""Schedules a workload's operations: `Generator` during the run, and `FinalReads` at its end.

In one *round* of final reads, every node is read once. Rounds repeat until the nodes converge or a deadline passes.

Neither class sets a timer. The caller must call `advance` when `clock` reaches `next_due_us`.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any

from cluster.core.types import MS, SECOND, Micros, NodeId, Rng
from cluster.user_systems.clients.requests import Clients
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.workloads.base import Client, Operation, Workload

_ROUND_INTERVAL_US: Micros = 250 * MS
# A round that is still running this long after the deadline is aborted. It could otherwise run forever, for example if
# it polls a log that keeps growing.
_ROUND_GRACE_US: Micros = 50 * SECOND
# Operations that were due longer ago than this are skipped, so that a stall is not followed by a burst.
_BACKLOG_MAX_US: Micros = 20 * MS


class Generator:
    """Starts each operation on a random idle client. The `client_count` clients are assigned to nodes round-robin."""

    def __init__(
        self, workload: Workload, clients: Clients, nodes: Sequence[NodeId], client_count: int, clock: Clock, rng: Rng
    ) -> None:
        self._workload = workload
        self._clients = clients
        self._clock = clock
        self._rng = rng
        self._count = client_count
        self._idle = [clients.create(nodes[number % len(nodes)]) for number in range(client_count)]
        self._rate = 0.0
        self._due_us = 0.0

    @property
    def is_idle(self) -> bool:
        return len(self._idle) == self._count

    @property
    def next_due_us(self) -> Micros | None:
        return int(self._due_us) if self._rate and self._idle else None

    def set_rate(self, rate: float) -> None:
        """Set the average number of operations per second. 0 stops the workload."""
        self._rate = rate
        self._due_us = self._clock.lab_us

    def advance(self) -> None:
        """Start the operations that are due."""
        now_us = self._clock.lab_us
        while self._rate and self._idle and self._due_us <= now_us:
            self._due_us = max(self._due_us, now_us - _BACKLOG_MAX_US) + 2 * self._rng.random() * SECOND / self._rate
            client = self._idle.pop(self._rng.randrange(len(self._idle)))
            self._clients.invoke(client, self._workload.next_operation(client), partial(self._mark_idle, client))

    def _mark_idle(self, client: Client, _outcome: str, _value: Any) -> None:
        self._idle.append(client)


class FinalReads:
    """Runs the rounds of final reads, and then tells `on_done` whether the nodes have converged.

    The deadline is the workload's `convergence_timeout_us` from now, plus `latency_us` (the network latency) for each
    node, or `timeout_us` from now if that is later. If the running nodes have not converged by then, one last round
    runs.

    A read from a node that is down is recorded as failed, so that the checker does not assume that the node has
    converged. The reads end when all nodes are down, unless they `may_restart`.
    """

    def __init__(
        self,
        workload: Workload,
        clients: Clients,
        nodes: Sequence[NodeId],
        latency_us: Micros,
        clock: Clock,
        on_done: Callable[[bool], None],
        *,
        may_restart: bool = False,
        timeout_us: Micros = 0,
    ) -> None:
        self._may_restart = may_restart
        self._workload = workload
        self._clients = clients
        self._clock = clock
        self._on_done = on_done
        self._readers = [clients.create(node) for node in nodes]
        self._backoff_from_us = clock.lab_us + workload.convergence_timeout_us + len(nodes) * latency_us
        self._deadline_us = max(self._backoff_from_us, clock.lab_us + timeout_us)
        self._is_last_round = False
        self._round_due_us: Micros | None = clock.lab_us  # None during a round
        self._rounds: dict[Client, Iterator[Operation]] = {}
        self._waiting: list[Client] = []  # the readers that can start their next operation
        self._succeeded: list[NodeId] = []

    def skip_to_last_round(self) -> None:
        """Read only once, at the deadline, as Maelstrom does.

        Use this if a read can change a node's state. Repeated reads would then hide a node that never catches up by
        itself.
        """
        self._round_due_us = self._deadline_us

    @property
    def next_due_us(self) -> Micros | None:
        is_blocked = bool(self._rounds) and not self._waiting
        return self._round_due_us or (None if is_blocked else self._clock.lab_us)

    def advance(self) -> None:
        now_us = self._clock.lab_us
        if self._round_due_us is not None:
            if now_us < self._round_due_us:
                return
            self._round_due_us = None
            self._is_last_round = now_us >= self._deadline_us
            self._rounds = {reader: self._workload.final_operations(reader) for reader in self._readers}
            self._waiting = list(self._readers)
            self._succeeded = []
        while self._waiting:
            self._continue_round(self._waiting.pop())
        if self._rounds:
            return
        has_converged = self._has_converged()
        if has_converged or self._is_last_round:
            self._on_done(has_converged)
        else:
            # Minutes of frequent rounds would exceed the history's size limit, and leave a real loss unchecked.
            backoff_us = min((now_us - self._backoff_from_us) // 4, self._deadline_us - now_us)
            self._round_due_us = now_us + max(_ROUND_INTERVAL_US, backoff_us)

    def _continue_round(self, reader: Client) -> None:
        operation = next(self._rounds[reader], None)
        if operation is None:
            self._succeeded.append(reader.node)
        grace_us = _ROUND_GRACE_US * self._workload.final_batches
        if operation is None or self._clock.lab_us > self._deadline_us + grace_us:
            del self._rounds[reader]
        else:
            self._clients.invoke(reader, operation, partial(self._handle_result, reader), is_final=True)

    def _handle_result(self, reader: Client, outcome: str, _value: Any) -> None:
        if outcome == "ok":
            self._waiting.append(reader)
        else:
            del self._rounds[reader]

    def are_most_reads_stale(self) -> bool:
        stale = [node for node in self._succeeded if not self._workload.has_converged([node])]
        return 2 * len(stale) > len(self._readers)

    def _has_converged(self) -> bool:
        running = self._clients.ready
        if not running:
            return not self._may_restart
        has_enough_reads = running <= set(self._succeeded) if self._workload.reads_every_node else bool(self._succeeded)
        return has_enough_reads and self._workload.has_converged(self._succeeded)
