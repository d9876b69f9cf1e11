"""Starts the planned operations of a setup, and keeps each random choice of a run independent of the others."""

from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from operator import attrgetter

from msgspec.structs import replace

from cluster.core.types import Micros, NodeId, Rng
from cluster.sim.rng import SeededRng
from cluster.telemetry.history.history_line import HistoryLine
from cluster.user_systems.clients.generator import Generator
from cluster.user_systems.clients.requests import Clients
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.sim.setup import PlannedOperation
from cluster.user_systems.workloads.base import Client, Workload
from cluster.user_systems.workloads.durable_kv import DurableKv


class KeyedRng:
    """A random stream that restarts from a key, such as a message's link and send time.

    With one shared stream, removing an operation would change every later choice, and shrinking would lose the bug.
    """

    def __init__(self, seed: int, name: str) -> None:
        self._prefix = (seed, name)
        self._key: tuple[str | int, ...] = ()
        self._stream: SeededRng | None = None  # created on first use, because most keys are never used

    def restart(self, *key: str | int) -> None:
        self._key = key
        self._stream = None

    def _open_stream(self) -> SeededRng:
        self._stream = self._stream or SeededRng(*self._prefix, *self._key)
        return self._stream

    def random(self) -> float:
        return self._open_stream().random()

    def randrange(self, stop: int, /) -> int:
        return self._open_stream().randrange(stop)

    def sample(self, population: list[NodeId], k: int) -> list[NodeId]:
        return self._open_stream().sample(population, k)


class _RoutingRng(KeyedRng):
    """Chooses among the leaders. `forced` overrides the choice, and `chosen` is the last one among several."""

    forced: int | None = None
    chosen: int | None = None

    def randrange(self, stop: int, /) -> int:
        sampled = super().randrange(stop)  # even if it is overridden, so that the later choices stay the same
        if stop == 1:
            return sampled
        self.chosen = sampled if self.forced is None else self.forced % stop
        return self.chosen


class KeyedRngs:
    """The named streams of one run."""

    def __init__(self, seed: int) -> None:
        self._seed = seed
        self.routing = _RoutingRng(seed, "routing")
        self._streams: dict[str, KeyedRng] = {"routing": self.routing}

    def open(self, name: str) -> KeyedRng:
        if name not in self._streams:
            self._streams[name] = KeyedRng(self._seed, name)
        return self._streams[name]


class PlannedGenerator(Generator):
    """Starts the planned operations while its rate is not 0.

    Each operation that is started is appended to `started`.
    `admit` receives an operation's time, and can reject it.
    """

    def __init__(
        self,
        planned: Sequence[PlannedOperation],
        started: list[PlannedOperation],
        rngs: KeyedRngs,
        workload: Workload,
        clients: Clients,
        nodes: Sequence[NodeId],
        client_count: int,
        clock: Clock,
        rng: Rng,
        admit: Callable[[Micros], bool] = lambda _: True,
    ) -> None:
        super().__init__(workload, clients, nodes, client_count, clock, rng)
        self._planned = deque(sorted(planned, key=attrgetter("at_us")))
        self._started = started
        self._rngs = rngs
        self._admit = admit
        self._by_number = list(self._idle)
        self._is_past_plan = False
        workload.choose_features()

    def continue_past_plan(self, rate: float) -> None:
        """Start random operations at this rate. They are no part of the setup, so shrinking cannot remove them."""
        self._is_past_plan = True
        self.set_rate(rate)

    @property
    def next_due_us(self) -> Micros | None:
        if self._is_past_plan:
            due_us = super().next_due_us
            return None if due_us is None else due_us + 1  # it is rounded down, and the virtual clock must pass it
        # `set_rate` has set `_due_us` to the start of the workload.
        return int(self._due_us) + self._planned[0].at_us if self._rate and self._planned else None

    def advance(self) -> None:
        if self._is_past_plan:
            super().advance()
            return
        while (due_us := self.next_due_us) is not None and due_us <= self._clock.lab_us:
            planned = self._planned.popleft()
            client = self._by_number[planned.client]
            if client in self._idle and self._admit(planned.at_us):
                self._idle.remove(client)
                self._start(planned, client)

    def _start(self, planned: PlannedOperation, client: Client) -> None:
        self._rngs.open("workload").restart(planned.seed)
        if isinstance(self._workload, DurableKv):
            planned = replace(planned, skips_slot=planned.skips_slot or not self._workload.is_slot_due)
            operation = self._workload.next_operation(client, skips_slot=planned.skips_slot)
        else:
            operation = self._workload.next_operation(client)
        routing = self._rngs.routing
        routing.forced = routing.chosen = planned.leader
        self._clients.invoke(client, operation, partial(self._mark_idle, client))
        routing.forced = None
        self._started.append(replace(planned, leader=routing.chosen))


class Invocations:
    """Maps the requests of a history, by message ID, back to the planned operations in `started`."""

    def __init__(self, started: Sequence[PlannedOperation]) -> None:
        self._started = started
        self._invoked_us: dict[int, Micros] = {}
        self._keys: dict[int, str] = {}
        self._writes: set[int] = set()  # without those that are known to have failed
        self._latest: dict[int, int] = {}  # by client process

    def record(self, line: HistoryLine, at_us: Micros, *, is_planned: bool = True) -> None:
        """Follow one line of the history. `at_us` is its time on the setup's scale."""
        if line.kind == "fail":
            self._writes.discard(self._latest[line.process])
        elif line.kind == "invoke":
            request = self._latest[line.process] = line.message_id
            self._keys[request] = line.key
            if is_planned and not line.is_final:
                self._invoked_us[request] = at_us
            if line.is_write:
                self._writes.add(request)

    def find_writes(self, requests: set[int]) -> set[int]:
        """Return the writes to the keys of these requests that may have taken effect."""
        keys = {self._keys.get(request) for request in requests}
        return {request for request in self._writes if self._keys[request] in keys}

    def list_writes(self) -> tuple[PlannedOperation, ...]:
        return self.select(self._writes)

    def select(self, requests: set[int]) -> tuple[PlannedOperation, ...]:
        """Return the planned operations of these requests, in time order. Final reads have none."""
        times_us = [operation.at_us for operation in self._started]
        indexes = {bisect_right(times_us, self._invoked_us[each]) - 1 for each in requests & self._invoked_us.keys()}
        return tuple(operation for index, operation in enumerate(self._started) if index in indexes)
