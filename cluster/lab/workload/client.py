"""A workload client: runs one operation at a time at a target rate, and reports its history to the supervisor.

At the supervisor's request, the client also runs a `put` or `get` command that an operator entered. It can also read
back its acknowledged writes, to find any that the cluster has lost.

Invariants:
- Operations are scheduled at a fixed rate. If the cluster is slow, those that cannot start on time are skipped.
- After an operation with an unknown outcome, the client continues under a new process number in the history, because
  that operation may still be pending.
- A read without a response is recorded as `fail`, since it has no effect. A write without a response is `info`.
"""

import asyncio
import random
from collections.abc import Iterable
from math import floor
from typing import NamedTuple

from cluster.check.acked_writes import DurabilityResult, check_acked_writes
from cluster.clock.monotonic import now_us
from cluster.core.kv.ops import Cas, Get, Operation, Put, Reply, Scan
from cluster.core.kv.validation import validation_error
from cluster.core.policy import ClientPolicy
from cluster.core.types import Micros, NodeId
from cluster.lab.workload.client_network import ClientNetwork
from cluster.lab.workload.control_link import MessageToClient, SupervisorLink
from cluster.lab.workload.kv_client import KeyValueClient
from cluster.lab.workload.lab_loop import loop_time_us
from cluster.lab.workload.operation_chooser import SLOTS_PER_CLIENT, ChosenOperation, OperationChooser
from cluster.lab.workload.router import Router
from cluster.telemetry.control import (
    AckedWritesResult,
    HistoryBatch,
    MembersChanged,
    OperationResult,
    RunOperation,
    SetClientRoutes,
    SetRate,
    VerifyAckedWrites,
)
from cluster.telemetry.history.histories import (
    completion_fields,
    describe_rejected_read,
    describe_reply,
    first_process_number,
    invocation_value,
)
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.specs import WorkloadSpec

_SCAN_ATTEMPTS = 12
_SCAN_RETRY_DELAY_S = 0.25
# The policy for an operator's `put` command, which is retried. With more than one attempt, the client opens a session,
# which lets the store recognize a retry and apply the write only once.
_OPERATOR_POLICY = ClientPolicy(attempts=2)
# Missed operations to make up after a stall. Sending the whole backlog at once would distort the measurements.
CATCH_UP_OPERATIONS = 2


class Pacer:
    """A rate limiter. Await `wait` before every operation.

    Operations are due at `phase`, from 0 to 1, within each interval of the clock that all clients share. If the clients
    sent at the same moment, a failover could fall between two of their bursts, and go unnoticed.
    """

    def __init__(self, rate: float, phase: float = 0.0) -> None:
        self.rate = rate
        self._phase = phase
        self._due = 0.0
        self._changed = asyncio.Event()

    def set(self, rate: float) -> None:
        """Change the rate, in operations per second."""
        if rate != self.rate:
            self.rate = rate
            self._due = 0.0
            self._changed.set()

    async def wait(self) -> None:
        """Wait until the next operation is due."""
        loop = asyncio.get_running_loop()
        while True:
            self._changed.clear()
            wait_s = self._reserve_next_start(loop.time())
            if wait_s is not None and wait_s <= 0:
                return
            try:
                await asyncio.wait_for(self._changed.wait(), wait_s)
            except TimeoutError:
                return

    def _reserve_next_start(self, now: float) -> float | None:
        """Reserve the next start time and return the seconds until it, or None if the rate is 0."""
        if self.rate <= 0:
            return None
        interval = 1.0 / self.rate
        last_turn = floor(now * self.rate - self._phase) + self._phase
        self._due = max(self._due + interval, (last_turn - CATCH_UP_OPERATIONS) * interval)
        return self._due - now


class AcknowledgedWrites:
    """The last acknowledged number of each slot, by key."""

    def __init__(self) -> None:
        self._acked: dict[str, int] = {}
        self.total = 0  # all acknowledgements, including superseded ones

    def acknowledge(self, slot: str, number: int) -> None:
        """Record that the write of `number` to the key `slot` was acknowledged."""
        assert number > self._acked.get(slot, 0), "each slot has one writer and increasing numbers"
        self._acked[slot] = number
        self.total += 1

    def snapshot(self) -> AcknowledgedWrites:
        """Return an independent copy."""
        copy = AcknowledgedWrites()
        copy._acked = dict(self._acked)
        copy.total = self.total
        return copy

    def compare(self, items: Iterable[tuple[str, str]]) -> DurabilityResult:
        """Count the lost writes, given the (key, value) pairs of a linearizable scan. A non-number counts as lost."""
        return check_acked_writes(self._acked, {key: int(value) for key, value in items if value.isdecimal()})


class _Operator(NamedTuple):
    """Runs the operator's commands from one zone. With its own connections, they never wait behind the workload."""

    router: Router
    store: KeyValueClient


class Client:
    """One workload client. `run` generates load until cancelled; `handle_message` handles supervisor messages."""

    def __init__(self, spec: WorkloadSpec, tasks: asyncio.TaskGroup) -> None:
        self._spec = spec
        self._tasks = tasks
        self._rng = rng = random.Random(spec.seed)
        self._number = int(spec.name[1:])
        self._members = MembersChanged(spec.ports, spec.voters)
        self._network = ClientNetwork(rng)
        self._router = Router(spec.name, spec.ports, spec.voters, spec.secret, rng)
        self._operators: dict[str, _Operator] = {}  # by zone, which is "" in a lab without zones
        self._kv = KeyValueClient(self._router, spec.policy, spec.timeout_us)
        self._chooser = OperationChooser(spec.name, spec.incarnation, spec.secret, spec.client_count, rng)
        self._acknowledged = AcknowledgedWrites()
        self._pace = Pacer(spec.rate, phase=self._number / max(1, spec.client_count) % 1)
        self._process = first_process_number(spec.name, spec.incarnation)
        self._link: SupervisorLink

    # ---- load generation --------------------------------------------------------------------------------------------

    async def run(self, link: SupervisorLink) -> None:
        self._link = link
        while True:
            await self._pace.wait()
            await self._run_workload_operation(self._chooser.next(now_us(), self._pace.rate))

    async def _run_workload_operation(self, chosen: ChosenOperation) -> None:
        """Run one operation, and send its invocation and completion records to the supervisor."""
        began_us = loop_time_us()
        self._send_history_line(
            self._history_line(
                chosen.operation, "invoke", invocation_value(chosen.operation), now_us(), self._router.target
            )
        )
        await self._link.drain()
        reply, node = await self._send_operation(chosen.operation)
        ended_us = now_us()
        latency_us = loop_time_us() - began_us
        kind, value, error = completion_fields(chosen.operation, reply)
        latencies = (latency_us,) if reply.outcome == "ok" else ()
        self._send_history_line(self._history_line(chosen.operation, kind, value, ended_us, node, error), latencies)
        if kind == "info":
            self._process += 1
        if reply.outcome == "ok":
            self._remember_reply(chosen, reply)

    async def _send_operation(self, operation: Operation) -> tuple[Reply, NodeId]:
        if isinstance(operation, Put | Cas):
            return await self._kv.write(operation)
        return await self._router.request(operation, self._spec.timeout_us)

    def _remember_reply(self, chosen: ChosenOperation, reply: Reply) -> None:
        if chosen.slot >= 0:
            self._acknowledged.acknowledge(self._chooser.slot_key(chosen.slot), chosen.number)
        elif isinstance(chosen.operation, Get):
            self._chooser.record_read(chosen.operation.key, reply.value)

    def _send_history_line(self, line: HistoryLine, latencies: tuple[Micros, ...] = ()) -> None:
        self._link.send(HistoryBatch((line,), latencies))

    def _history_line(
        self,
        operation: Operation,
        kind: str,
        value: tuple[str | None, ...],
        at_us: Micros,
        node: NodeId,
        error: str = "",
    ) -> HistoryLine:
        assert isinstance(operation, Get | Put | Cas), "the history records only register operations"
        f = {Get: "read", Put: "write", Cas: "cas"}[type(operation)]
        return HistoryLine(self._process, kind, f, operation.key, value, at_us, node, error)

    # ---- supervisor messages ----------------------------------------------------------------------------------------

    def handle_message(self, message: MessageToClient) -> None:
        match message:
            case SetRate(rate=rate):
                self._pace.set(rate)
            case SetClientRoutes(zones=zones):
                self._network.update(message)
                self._router.place(zones.zone_of_client(self._number), self._network, self._number)
            case MembersChanged(ports=members, voters=voters):
                self._members = MembersChanged(members, voters or self._members.voters)
                self._router.update_members(members, voters)
                for operator in self._operators.values():
                    operator.router.update_members(members, voters)
            case VerifyAckedWrites(request=request):
                self._tasks.create_task(self._report_lost_writes(request))
            case RunOperation():
                self._tasks.create_task(self._run_operator_command(message))

    def _find_operator(self, zone: str) -> _Operator:
        if zone not in self._operators:
            spec = self._spec
            router = Router(f"{spec.name}.orders", self._members.ports, self._members.voters, spec.secret, self._rng)
            if zone:
                router.place(zone, self._network, self._number)
            store = KeyValueClient(router, _OPERATOR_POLICY, spec.timeout_us, resends=spec.resends_commands)
            self._operators[zone] = _Operator(router, store)
        return self._operators[zone]

    async def _report_lost_writes(self, request_id: int) -> None:
        """Read the keys that only this client writes, and report the number of lost writes to the supervisor.

        If the keys cannot be read in `_SCAN_ATTEMPTS` attempts, the report is marked as incomplete.
        """
        # Take the snapshot first: a write acknowledged during the scan might not be in its result.
        acknowledged = self._acknowledged.snapshot()
        prefix = self._chooser.slot_prefix
        router = self._find_operator(self._network.zones.zone_of_client(self._number)).router
        for _ in range(_SCAN_ATTEMPTS):
            reply, _ = await router.request(Scan(prefix, SLOTS_PER_CLIENT), self._spec.timeout_us)
            if reply.outcome == "ok":
                count = acknowledged.compare(reply.items)
                self._link.send(
                    AckedWritesResult(
                        request_id,
                        acknowledged.total,
                        count.lost_slots,
                        count.examples,
                        complete=True,
                        first_lost=count.first_lost,
                    )
                )
                return
            await asyncio.sleep(_SCAN_RETRY_DELAY_S)
        self._link.send(AckedWritesResult(request_id, acknowledged.total, 0, (), complete=False))

    async def _run_operator_command(self, message: RunOperation) -> None:
        """Run an operator's `put` or `get`, and send the result to the supervisor."""
        operation = Put(message.key, message.value) if message.verb == "put" else Get(message.key, message.mode)
        if reason := validation_error(operation):
            self._link.send(OperationResult(message.request, "fail", reason))
            return
        operator = self._find_operator(message.zone)
        if isinstance(operation, Put):
            reply, node = await operator.store.write(operation, message.within_us)
        elif message.node:
            node = message.node
            reply = await operator.router.request_from(node, operation, self._spec.timeout_us)
        else:
            reply, node = await operator.store.read(operation, message.within_us)
        if message.node and reply.outcome != "ok":
            text = describe_rejected_read(reply, node)
        else:
            text = describe_reply(operation, reply, node)
        value = reply.value if isinstance(operation, Get) else None
        self._link.send(OperationResult(message.request, reply.outcome, text, value, reply.revision))
