"""One node of the store: `step(input, now, wall) -> effects`. Any node coordinates, and is one of its own replicas.

Law 1: `now` drives timers, `wall` makes stamps; nothing mixes them.
Law 2: a replica says `Applied` when the cells are on its disk; a client hears "ok" when as many replicas as its level names have said so.
Law 3: everything is bounded, and a full bound is an answer or a trace.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from cluster.core.policy import RingstorePolicy
from cluster.core.ringstore.cells import Row
from cluster.core.ringstore.hints import Hints
from cluster.core.ringstore.levels import LEVELS
from cluster.core.ringstore.messages import (
    Applied,
    DifferingRows,
    Fetch,
    Fetched,
    Leaves,
    Message,
    Mutate,
    Read,
    Refused,
    Reply,
    RingAsk,
    Sample,
    Sampled,
    Shadow,
    ShadowAsk,
    StreamAsk,
    StreamPart,
    Write,
)
from cluster.core.ringstore.node_state import NodeState
from cluster.core.ringstore.placement import Placement
from cluster.core.ringstore.read_coordinator import NO_MEMBER, ReadCoordinator, answer_to
from cluster.core.ringstore.ready import (
    Asked,
    GainFetched,
    Heard,
    Hint,
    Persisted,
    RingHeard,
    StoreEffect,
    StoreInput,
    SuspicionsChanged,
    Tick,
)
from cluster.core.ringstore.repair import Repairs
from cluster.core.ringstore.ring import Ring
from cluster.core.ringstore.sampling import Sampling
from cluster.core.ringstore.streaming import Streams
from cluster.core.ringstore.topology import Topology
from cluster.core.ringstore.write_coordinator import WriteCoordinator
from cluster.core.types import SECOND, Dice, Micros, NodeId

COLUMNS_MAX = 16
# Expired tombstones are looked for so often.
PURGE_EVERY_US: Micros = SECOND


class RingStore:
    """`rows` and `hints` are what its disk holds; `life` rises with every start."""

    def __init__(
        self,
        node: NodeId,
        ring: Ring,
        policy: RingstorePolicy,
        dice: Dice,
        life: int,
        rows: Iterable[tuple[str, Row]] = (),
        hints: Mapping[int, Hint] | None = None,
    ) -> None:
        self._state = state = NodeState(node, ring, policy, dice, life)
        for key, cells in rows:
            state.rows.merge(key, cells)
        self._hints = Hints(state, dict(hints or {}))
        self._writes = WriteCoordinator(state, self._hints)
        self._reads = ReadCoordinator(state)
        self._repairs = Repairs(state)
        self._sampling = Sampling(state)
        self._streams = Streams(state)
        self._topology = Topology(state, self._streams, self._forget)
        self._has_started = False

    def deadline(self) -> Micros:
        """When the next `Tick` is due; 0 before the first."""
        return self._state.due_us if self._has_started else 0

    def step(self, input: StoreInput, now: Micros, wall: Micros) -> list[StoreEffect]:
        """Take one input; the effects are to be performed in order."""
        state = self._state
        state.now = now
        state.wall = wall
        if not self._has_started:
            self._begin()
        _INPUTS[type(input)](self, input)
        while state.to_self:
            self._on_message(Heard(state.node, state.to_self.popleft()))
        effects = state.effects
        state.effects = []
        return effects

    def retune(self, policy: RingstorePolicy) -> None:
        """Another policy from now on; what is under way keeps the time-outs that it has."""
        self._state.policy = policy

    # ---- for telemetry and tests --------------------------------------------------------------------------------

    def row(self, key: str) -> Row:
        """What this replica holds."""
        return self._state.rows.get(key)

    @property
    def serves(self) -> bool:
        return self._topology.serves

    @property
    def placement(self) -> Placement:
        return self._state.placement

    # ---- inputs -------------------------------------------------------------------------------------------------

    def _begin(self) -> None:
        self._has_started = True
        self._hints.begin()
        self._repairs.begin()
        self._sampling.begin()
        self._topology.begin()
        self._state.call_later(PURGE_EVERY_US, self._purge)

    def _forget(self) -> None:
        """This node is out, and its disk is wiped."""
        self._hints.forget()
        self._reads.forget()

    def _tick(self, input: Tick) -> None:
        self._state.run_due_timers()

    def _on_client_request(self, input: Asked) -> None:
        request = input.request
        if isinstance(request, RingAsk):
            self._state.answer(input.token, Reply("ok", ring=dict(self._state.placement.ring)))
        elif reason := _why_unservable(request):
            self._state.answer(input.token, Reply("fail", reason))
        elif not self._topology.serves:
            self._state.answer(input.token, Reply("fail", NO_MEMBER))
        elif isinstance(request, Write):
            self._writes.begin(input.token, request)
        else:
            self._reads.begin(input.token, request)

    def _on_message(self, input: Heard) -> None:
        """A removed node's requests are refused; its answers are still answers."""
        if (
            isinstance(input.message, _REQUESTS)
            and (refused := self._topology.refuses(input.sender, input.message.id)) is not None
        ):
            self._state.send(input.sender, refused)
            return
        _MESSAGES[type(input.message)](self, input.sender, input.message)

    def _persisted(self, input: Persisted) -> None:
        self._state.persisted(input.token)

    def _on_suspicions(self, input: SuspicionsChanged) -> None:
        state = self._state
        suspected = input.dead - state.dead.keys()
        for node in sorted(suspected):
            state.dead[node] = state.now
        returned = [node for node in state.dead if node not in input.dead]
        for node in returned:
            del state.dead[node]
        if returned:
            self._sampling.sample_keys()
            if state.policy.repair_on_return:
                self._repairs.compare()
        if suspected:
            self._topology.suspected({*suspected})

    def _on_ring_entries(self, input: RingHeard) -> None:
        if self._state.update_ring(input.members):
            self._topology.changed()

    def _on_gain_fetched(self, input: GainFetched) -> None:
        self._topology.record_gain_fetched(input.author, input.node, input.epoch)

    # ---- as a replica -------------------------------------------------------------------------------------------

    def _mutate(self, sender: NodeId, message: Mutate) -> None:
        """Law 2. A coordinator that has missed a change of the ring must not count a replica that nobody reads any more."""
        state = self._state
        replicas = state.placement.of(message.key)
        if message.why == "write" and state.node not in (*replicas.natural, *replicas.pending):
            return

        def acknowledge() -> None:
            state.send(sender, Applied(message.id))

        if state.policy.ack_before_fsync:
            acknowledge()
            state.persist(rows=((message.key, message.cells),))
        else:
            state.persist(acknowledge, rows=((message.key, message.cells),))

    def _fetch(self, sender: NodeId, message: Fetch) -> None:
        """For the same reason only a natural replica answers."""
        if self._state.node in self._state.placement.of(message.key).natural:
            self._state.send(sender, answer_to(message, self._state.rows.get(message.key)))

    def _applied(self, sender: NodeId, message: Applied) -> None:
        """Of a write, a hint or a repair; a late one is nobody's."""
        _ = (
            self._writes.applied(sender, message.id)
            or self._hints.applied(message.id)
            or self._reads.applied(message.id)
        )

    def _on_refused(self, sender: NodeId, message: Refused) -> None:
        self._writes.refused(sender, message.id)
        self._topology.refused(message.member)

    def _shadow_asked(self, sender: NodeId, message: ShadowAsk) -> None:
        self._state.send(sender, Shadow(True, dict(self._state.placement.ring)))

    def _purge(self) -> None:
        state = self._state
        expired = state.rows.tombstones(state.wall - state.policy.gc_grace_us)
        if expired:
            state.persist(purged=expired)
        state.call_later(PURGE_EVERY_US, self._purge)


def _why_unservable(request: Write | Read) -> str:
    """Why it cannot be served, "" if it can."""
    if request.level not in LEVELS:
        return f"{request.level} is no consistency level: {', '.join(LEVELS)}"
    if isinstance(request, Write) and not 0 < len(request.values) <= COLUMNS_MAX:
        return f"a write has 1 to {COLUMNS_MAX} columns"
    return ""


_INPUTS: dict[type[StoreInput], Callable[[RingStore, Any], None]] = {
    Tick: RingStore._tick,
    Heard: RingStore._on_message,
    Asked: RingStore._on_client_request,
    Persisted: RingStore._persisted,
    SuspicionsChanged: RingStore._on_suspicions,
    RingHeard: RingStore._on_ring_entries,
    GainFetched: RingStore._on_gain_fetched,
}
_MESSAGES: dict[type[Message], Callable[[RingStore, NodeId, Any], None]] = {
    Mutate: RingStore._mutate,
    Applied: RingStore._applied,
    Fetch: RingStore._fetch,
    Fetched: lambda store, sender, message: store._reads.fetched(sender, message),
    Leaves: lambda store, sender, message: store._repairs.answer(sender, message),
    DifferingRows: lambda store, sender, message: store._repairs.heard(sender, message),
    Sample: lambda store, sender, message: store._sampling.answer(sender, message),
    Sampled: lambda store, sender, message: store._sampling.heard(message),
    StreamAsk: lambda store, sender, message: store._streams.answer(sender, message),
    StreamPart: lambda store, sender, message: store._streams.heard(sender, message),
    Refused: RingStore._on_refused,
    ShadowAsk: RingStore._shadow_asked,
    Shadow: lambda store, sender, message: None,  # it has found the others already
}
# `StreamAsk` is not among them: a node that comes back asks for its ranges before everybody has heard that it may.
_REQUESTS = (Mutate, Fetch, Leaves, Sample)
