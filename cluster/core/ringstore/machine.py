"""The state machine of one node of the ring store.

Every node acts both as a coordinator and as a replica. A node that is removed from the ring wipes its disk, and copies
(*streams*) its ranges from its peers when it rejoins.

The module `cluster.core.ringstore.effects` defines the input and effect types.

Invariants:
- Timers use only the monotonic time `now`, and timestamps use only the wall clock time `wall_us`.
- A replica acknowledges a write once it is durable. A client gets "ok" once its consistency level is met.
- All queues are bounded, and reaching a bound produces an error reply or a trace event.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from cluster.core.policy import RingstorePolicy
from cluster.core.ringstore.cells import Row
from cluster.core.ringstore.consistency import LEVELS
from cluster.core.ringstore.effects import (
    Hint,
    MessageReceived,
    Persisted,
    RangesStreamed,
    RequestReceived,
    RingUpdate,
    StoreEffect,
    StoreInput,
    SuspicionsChanged,
    Tick,
)
from cluster.core.ringstore.hints import HintedHandoff
from cluster.core.ringstore.messages import (
    Applied,
    DifferingRows,
    DigestCheck,
    DigestCheckResponse,
    Fetch,
    Fetched,
    LeafHashes,
    Message,
    Mutate,
    Read,
    Rejected,
    Reply,
    RingRequest,
    ShadowRequest,
    ShadowResponse,
    StreamPage,
    StreamRequest,
    Write,
)
from cluster.core.ringstore.node_state import NodeState
from cluster.core.ringstore.placement import Placement
from cluster.core.ringstore.read_coordinator import NOT_A_MEMBER_ERROR, ReadCoordinator, build_fetch_response
from cluster.core.ringstore.repair import AntiEntropy
from cluster.core.ringstore.ring import Ring
from cluster.core.ringstore.sampling import InconsistencySampler
from cluster.core.ringstore.streaming import RangeStreamer
from cluster.core.ringstore.topology import Topology
from cluster.core.ringstore.write_coordinator import WriteCoordinator
from cluster.core.types import SECOND, Micros, NodeId, Rng

COLUMNS_MAX = 16
# Interval between scans for expired tombstones.
PURGE_EVERY_US: Micros = SECOND


class RingStore:
    """One node's store.

    `rows` and `hints` are recovered from disk. `generation` increases on every restart.
    """

    def __init__(
        self,
        node: NodeId,
        ring: Ring,
        policy: RingstorePolicy,
        rng: Rng,
        generation: int,
        rows: Iterable[tuple[str, Row]] = (),
        hints: Mapping[int, Hint] | None = None,
    ) -> None:
        self._state = state = NodeState(node, ring, policy, rng, generation)
        for key, cells in rows:
            state.rows.merge(key, cells)
        self._hints = HintedHandoff(state, dict(hints or {}))
        self._writes = WriteCoordinator(state, self._hints)
        self._reads = ReadCoordinator(state)
        self._repairs = AntiEntropy(state)
        self._sampling = InconsistencySampler(state)
        self._streams = RangeStreamer(state)
        self._topology = Topology(state, self._streams, self._drop_pending_work)
        self._has_started = False

    def deadline(self) -> Micros:
        """Return the time at which the next `Tick` is due, or 0 before the first input."""
        return self._state.due_us if self._has_started else 0

    def step(self, input: StoreInput, now: Micros, wall_us: Micros) -> list[StoreEffect]:
        """Process one input and return its effects, which the caller must perform in order."""
        state = self._state
        state.now = now
        state.wall_us = wall_us
        if not self._has_started:
            self._start()
        _INPUT_HANDLERS[type(input)](self, input)
        while state.loopback_messages:
            self._on_message(MessageReceived(state.node, state.loopback_messages.popleft()))
        effects = state.effects
        state.effects = []
        return effects

    def retune(self, policy: RingstorePolicy) -> None:
        """Replace the policy at runtime. Requests in flight keep their timeouts."""
        self._state.policy = policy

    # ---- for telemetry and tests --------------------------------------------------------------------------------

    def row(self, key: str) -> Row:
        """Return the local copy of a row."""
        return self._state.rows.get(key)

    @property
    def is_serving(self) -> bool:
        """Whether this node coordinates requests. It does not after its removal, or while it is joining."""
        return self._topology.is_serving

    @property
    def placement(self) -> Placement:
        """The mapping of keys to replicas under the current ring."""
        return self._state.placement

    # ---- inputs -------------------------------------------------------------------------------------------------

    def _start(self) -> None:
        self._has_started = True
        self._hints.start()
        self._repairs.start()
        self._sampling.start()
        self._topology.start()
        self._state.call_later(PURGE_EVERY_US, self._purge_tombstones)

    def _drop_pending_work(self) -> None:
        """Drop hints and pending reads, because this node was removed and is wiping its disk."""
        self._hints.clear()
        self._reads.fail_all()

    def _on_tick(self, input: Tick) -> None:
        self._state.run_due_timers()

    def _on_client_request(self, input: RequestReceived) -> None:
        request = input.request
        if isinstance(request, RingRequest):
            self._state.reply(input.client_request_id, Reply("ok", ring=dict(self._state.placement.ring)))
        elif reason := _validation_error(request):
            self._state.reply(input.client_request_id, Reply("fail", reason))
        elif not self._topology.is_serving:
            self._state.reply(input.client_request_id, Reply("fail", NOT_A_MEMBER_ERROR))
        elif isinstance(request, Write):
            self._writes.begin(input.client_request_id, request)
        else:
            self._reads.begin(input.client_request_id, request)

    def _on_message(self, input: MessageReceived) -> None:
        """Dispatch a peer's message. Requests from a removed node are rejected, but its responses are accepted."""
        if isinstance(input.message, _MEMBER_ONLY_REQUESTS):
            rejection = self._topology.rejection_for(input.sender, input.message.id)
            if rejection is not None:
                self._state.send(input.sender, rejection)
                return
        _MESSAGE_HANDLERS[type(input.message)](self, input.sender, input.message)

    def _on_persisted(self, input: Persisted) -> None:
        self._state.on_persisted(input.write_id)

    def _on_suspicions(self, input: SuspicionsChanged) -> None:
        state = self._state
        newly_suspected = input.suspected - state.suspected.keys()
        for node in sorted(newly_suspected):
            state.suspected[node] = state.now
        recovered = [node for node in state.suspected if node not in input.suspected]
        for node in recovered:
            del state.suspected[node]
        if recovered:
            self._sampling.sample_keys()
            if state.policy.repair_on_return:
                self._repairs.start_round()
        if newly_suspected:
            self._topology.on_suspected({*newly_suspected})

    def _on_ring_entries(self, input: RingUpdate) -> None:
        if self._state.update_ring(input.members):
            self._topology.on_ring_changed()

    def _on_ranges_streamed(self, input: RangesStreamed) -> None:
        self._topology.record_ranges_streamed(input.new_owner, input.node, input.epoch)

    # ---- as a replica -------------------------------------------------------------------------------------------

    def _on_mutate(self, sender: NodeId, message: Mutate) -> None:
        """Persist a mutation, then acknowledge it.

        Ignore a client write if this node is not a replica of the key. Otherwise a coordinator with a stale ring would
        count an acknowledgement from a node that later reads do not query.
        """
        state = self._state
        replicas = state.placement.of(message.key)
        if message.source == "write" and state.node not in (*replicas.natural, *replicas.pending):
            return

        def acknowledge() -> None:
            state.send(sender, Applied(message.id))

        if state.policy.ack_before_fsync:
            acknowledge()
            state.persist(rows=((message.key, message.cells),))
        else:
            state.persist(acknowledge, rows=((message.key, message.cells),))

    def _on_fetch(self, sender: NodeId, message: Fetch) -> None:
        """Respond to a read only if this node is a replica of the key in the current ring.

        Otherwise a coordinator with a stale ring would count a response from a node that does not own the key.
        """
        if self._state.node in self._state.placement.of(message.key).natural:
            self._state.send(sender, build_fetch_response(message, self._state.rows.get(message.key)))

    def _on_applied(self, sender: NodeId, message: Applied) -> None:
        """Route an acknowledgement to the pending write, hint or read repair. Ignore a late one."""
        _ = self._writes.on_ack(sender, message.id) or self._hints.on_ack(message.id) or self._reads.on_ack(message.id)

    def _on_rejected(self, sender: NodeId, message: Rejected) -> None:
        self._writes.on_rejected(sender, message.id)
        self._topology.on_rejected(message.member)

    def _on_shadow_request(self, sender: NodeId, message: ShadowRequest) -> None:
        """Send the ring to a starting node, which needs it before it can serve (Cassandra's "shadow round")."""
        self._state.send(sender, ShadowResponse(True, dict(self._state.placement.ring)))

    def _purge_tombstones(self) -> None:
        state = self._state
        expired = state.rows.tombstones(state.wall_us - state.policy.gc_grace_us)
        if expired:
            state.persist(purged_tombstones=expired)
        state.call_later(PURGE_EVERY_US, self._purge_tombstones)


def _validation_error(request: Write | Read) -> str:
    """Return the reason why `request` is invalid, or "" if it is valid."""
    if request.level not in LEVELS:
        return f"unknown consistency level {request.level} (choose from {', '.join(LEVELS)})"
    if isinstance(request, Write) and not 0 < len(request.values) <= COLUMNS_MAX:
        return f"a write must have 1 to {COLUMNS_MAX} columns"
    return ""


_INPUT_HANDLERS: dict[type[StoreInput], Callable[[RingStore, Any], None]] = {
    Tick: RingStore._on_tick,
    MessageReceived: RingStore._on_message,
    RequestReceived: RingStore._on_client_request,
    Persisted: RingStore._on_persisted,
    SuspicionsChanged: RingStore._on_suspicions,
    RingUpdate: RingStore._on_ring_entries,
    RangesStreamed: RingStore._on_ranges_streamed,
}
_MESSAGE_HANDLERS: dict[type[Message], Callable[[RingStore, NodeId, Any], None]] = {
    Mutate: RingStore._on_mutate,
    Applied: RingStore._on_applied,
    Fetch: RingStore._on_fetch,
    Fetched: lambda store, sender, message: store._reads.on_response(sender, message),
    LeafHashes: lambda store, sender, message: store._repairs.on_request(sender, message),
    DifferingRows: lambda store, sender, message: store._repairs.on_response(sender, message),
    DigestCheck: lambda store, sender, message: store._sampling.on_request(sender, message),
    DigestCheckResponse: lambda store, sender, message: store._sampling.on_response(message),
    StreamRequest: lambda store, sender, message: store._streams.on_request(sender, message),
    StreamPage: lambda store, sender, message: store._streams.on_page(sender, message),
    Rejected: RingStore._on_rejected,
    ShadowRequest: RingStore._on_shadow_request,
    ShadowResponse: lambda store, sender, message: None,  # a late response: the shadow round is over
}
# Requests that are rejected if their sender was removed. Stream requests are exempt, because a rejoining node streams
# its ranges before every peer has learned that it is rejoining.
_MEMBER_ONLY_REQUESTS = (Mutate, Fetch, LeafHashes, DigestCheck)
