"""`RecoveryProbe`: decides whether a cluster is *dead*: long after all faults, it cannot be read or cannot be written.

If the final reads have failed, the probe repeats one read on every server, outside the history. That read has worked
before or names an acknowledged key, so it is valid in any run, including a shrunk one. If it succeeds, the recovery was
only slow. Otherwise a second attempt rules out the test's own parts: it uses new adapters and connections, and ignores
the ready and role probes.

Writes are probed in the same way, but after all reads, which they would disturb. Each is a new operation of a type that
has worked before, because a correct server may reject a duplicate.
"""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from cluster.commands import model
from cluster.commands.script import ScriptLine
from cluster.commands.targets import CLIENT
from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.history.history_line import INVALID_RESPONSE, NOT_SWAPPED, HistoryLine
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.recovery import choose_time_to_recover_us
from cluster.user_systems.sim.servers.engine import ServerEngine
from cluster.user_systems.workloads.base import Client, Operation
from cluster.user_systems.workloads.lin_kv import build_read, parse_key_or_value

_INTERVAL_S: Final = 2
_INIT_S: Final = 0.1  # enough for most adapters, whose first read then precedes any idle timeout
_SECOND_ATTEMPT_MIN_US: Final[Micros] = 10 * SECOND  # for a few requests, each of which may time out
_DRAWS_MAX: Final = 1_000  # of operations, to find a write; every workload has far more than one in a hundred
# A correct cluster accepts writes again by itself after these faults, except for `Stop`, a kind of `Crash`.
_TRANSIENT_FAULTS: Final = (
    model.Crash
    | model.Pause
    | model.DelayResponse
    | model.Partition
    | model.ShapedPartition
    | model.Isolate
    | model.LinkCommand
    | model.Refuse
)

Request = tuple[Client, Operation]


def choose_wait_us(options: UserNodeOptions, faults: Sequence[ScriptLine], ended_us: Micros) -> Micros:
    """Return how long a correct cluster may take to recover from faults that were all healed by `ended_us`."""
    extra_us = 0
    for line in faults:
        command = line.command
        if not isinstance(command, model.Fault):
            continue
        # With exponential backoff, as in TCP, the next retry can take as long as the fault lasted.
        delay_us = min(command.for_us or ended_us, ended_us - line.at_us)
        # A lease or timestamp from a wrong clock stays valid until the right clock has caught up.
        if isinstance(command, model.Skew):
            delay_us += abs(command.skew_us)
        elif isinstance(command, model.Drift):
            delay_us = round(delay_us * max(1, command.factor))
        extra_us = max(extra_us, delay_us)
    return choose_time_to_recover_us(options, extra_us)


def find_lasting_fault(faults: Sequence[ScriptLine]) -> str:
    """Name a fault after which a correct cluster may refuse writes until an operator acts, or ""."""
    for command in (line.command for line in faults):
        is_transient = isinstance(command, _TRANSIENT_FAULTS) and not isinstance(command, model.Stop)
        if isinstance(command, model.Fault) and not is_transient:
            return f"the action {command.name}" if isinstance(command, model.Action) else f"a {command.verb} fault"
    return ""


class RecoveryProbe:
    """Call `feed` with each line of the history, and `run` after the final reads.

    Attributes:
        has_recovered: Whether a request succeeded. After a read, the final reads should be repeated.
        errors: The last error of each server, if the cluster is dead.
        hint: Why a cluster that did not recover is not known to be dead.
        write_types: The types of write that have succeeded, and that a working server does not refuse.
        cited: The request IDs of the first successful read and write, which are often all that a repro needs.
    """

    def __init__(self, engine: ServerEngine) -> None:
        self._engine = engine
        self._clock = engine.loop.clock
        self._clients = engine.cluster.workload.gateway.clients
        self._servers = [server for server in engine.sandbox.servers if server.client]
        self._written: dict[str, None] = {}  # the keys, in order; only lin-kv has others than ""
        self.write_types: set[str] = set()
        self._verb = "read"  # of the latest request
        self._final_successes: set[str] = set()
        self._final_failures: dict[str, str] = {}  # the operation type, by key
        self._requests: dict[int, int] = {}  # the latest ID, by client process
        self._last_write: HistoryLine | None = None
        self._unready: set[NodeId] = set()
        self.cited: dict[bool, int] = {}  # by whether it is the write
        self.has_recovered = False
        self.errors: dict[NodeId, str] = {}
        self.hint = ""

    def feed(self, line: HistoryLine) -> None:
        if line.kind == "invoke" or line.f == "assign":  # `assign` sends no request
            self._requests[line.process] = line.message_id
        elif line.kind == "ok":
            self.cited.setdefault(line.is_write, self._requests[line.process])
            if line.is_write:
                self._written[line.key] = None
                self._last_write = line
                self.write_types |= {line.f} - {"cas"}
            elif line.is_final:
                self._final_successes.add(line.key)
        elif line.is_final and not line.is_write:
            self._final_failures[line.key] = line.f

    def choose_read(self) -> Request | None:
        """Return a valid read of acknowledged data that the final reads have missed, or None."""
        unread = [key for key in (*self._final_failures, *self._written) if key not in self._final_successes]
        key = next((key for key in unread if key in self._written), None)
        failed_type = next((self._final_failures[each] for each in unread if each in self._final_failures), "")
        if key is None or failed_type not in self._clients.last_reads:
            return None
        client, operation = self._clients.last_reads[failed_type]
        return client, build_read(parse_key_or_value(key)) if key else operation

    def choose_write(self) -> Request | None:
        """Return a new write of a type that has succeeded, or None if there is none."""
        return self._draw(lambda operation: operation.f in self.write_types and not operation.is_read)

    def choose_type(self, name: str) -> Request | None:
        """Return a new operation of this type, or None if the workload has no more."""
        return self._draw(lambda operation: operation.f == name)

    def _draw(self, is_wanted: Callable[[Operation], bool]) -> Request | None:
        client = self._clients.create(self._servers[0].node)
        for _ in range(_DRAWS_MAX):
            operation = self._engine.cluster.workload.next_operation(client)
            if is_wanted(operation):
                return client, operation
        return None

    async def run(self, choose: Callable[[], Request | None], deadline_us: Micros, ready_timeout_us: Micros) -> None:
        """Send the requests that `choose` returns, until one succeeds."""
        self.has_recovered = False
        self._engine.cluster.slow_monitors()
        earlier_bytes = self._count_response_bytes()
        self._engine.exited_adapters.clear()
        first_errors = await self.try_until(choose, deadline_us)
        if not first_errors:
            self.has_recovered = True
            return
        engine = self._engine
        nodes = {server.node for server in self._servers}
        ready = nodes & engine.cluster.workload.gateway.ready_servers
        self._unready = nodes - ready
        # If every server was responding, the errors were theirs. Many a new adapter then either fails to open its
        # missing table, or creates an empty one, which the repeated final reads expose.
        responders = set(self._count_response_bytes() - earlier_bytes)
        were_connected = nodes <= responders and not engine.exited_adapters
        for server in self._servers:
            engine.renew_client(server)
        await asyncio.sleep(_INIT_S)
        deadline_us = self._clock.lab_us + max(ready_timeout_us, _SECOND_ATTEMPT_MIN_US)
        errors = await self.try_until(choose, deadline_us, is_routed=False)
        # An adapter may need its server in order to start, so it is suspect only if that server is ready.
        has_broken_adapter = not were_connected and (ready - self._clients.ready or ready & engine.exited_adapters)
        if not errors and were_connected:
            self.has_recovered = True
        elif not errors:  # the final reads are not repeated, because a new adapter may reset the data
            self.hint = f"a new client could {self._verb}; check that the adapter reconnects, "
            self.hint += "and the ready and role probes"
        elif has_broken_adapter or any(error == INVALID_RESPONSE for error in errors.values()):
            self.hint = "the adapter broke, so the service may be up; make it acknowledge init and respond with errors"
        else:
            self.errors = first_errors if were_connected else errors

    def _count_response_bytes(self) -> Counter[NodeId]:
        counts = Counter[NodeId]()
        for link in self._engine.network.wires.links.counters():
            if link.target == CLIENT:
                counts[link.source] += link.sent_bytes
        return counts

    def list_witness(self) -> Iterator[str]:
        if self._last_write is not None:
            yield f"{self._last_write.node} acknowledged the last write at {self._last_write.at_us / SECOND:.3f} s"
        for node, error in self.errors.items():
            state = "never became ready again" if node in self._unready else "is ready"
            yield f"{node} {state}; last {self._verb}: {error}"

    async def try_until(
        self, choose: Callable[[], Request | None], deadline_us: Micros, *, is_routed: bool = True
    ) -> dict[NodeId, str]:
        """Return {} once a server serves a request, or else each server's error after the deadline."""
        results = asyncio.Queue[tuple[str, str]]()
        errors = {}
        written_us = dict(self._clients.written_us)
        while True:
            is_last_round = self._clock.lab_us >= deadline_us
            for server in self._servers:
                if (request := choose()) is None:
                    return {}
                self._verb = "read" if request[1].is_read else "write"
                node = self._clients.route(server.node) if is_routed else server.node
                self._clients.invoke(*request, lambda *result: results.put_nowait(result), is_recorded=False, node=node)
                outcome, errors[server.node] = await results.get()
                # A write also counts if it is acknowledged after its timeout.
                has_written = self._verb == "write" and self._clients.written_us != written_us
                if outcome == "ok" or has_written or errors[server.node] == NOT_SWAPPED:
                    return {}
            if is_last_round:
                return errors
            await asyncio.sleep(_INTERVAL_S)
