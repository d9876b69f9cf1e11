"""Hinted handoff: a coordinator stores the writes that a replica missed, and replays them when the replica is back.

Invariants:
- Hints are best effort: they can be dropped, or lost with their coordinator. Only anti-entropy guarantees convergence.
- A replica's hints are replayed in order, one at a time. An unacknowledged hint stays at the head of its queue.
- A hint older than the tombstone lifetime is dropped, because it could resurrect deleted data. The injected bug
  `hint_past_grace` replays it anyway.
- Replay is started by a timer, not by the replica's recovery.
"""

from collections import deque

from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.effects import Hint
from cluster.core.ringstore.messages import Mutate
from cluster.core.ringstore.node_state import NodeState
from cluster.core.types import MS, NodeId

HINTS_PER_REPLICA_MAX = 10_000
# Delay before the first replay after startup, long enough to learn which nodes are alive.
FIRST_REPLAY_DELAY_US = 300 * MS
# The values of `RingstorePolicy.hints`: keep hints in memory, write them to disk, or store none.
MEMORY = "memory"
DURABLE = "durable"
OFF = "off"


class HintedHandoff:
    """The hint queue of each replica. `recovered` holds the hints read from disk at startup, by sequence number."""

    def __init__(self, state: NodeState, recovered: dict[int, Hint]) -> None:
        self._state = state
        self._queues: dict[NodeId, deque[tuple[int, Hint]]] = {}
        self._sent: dict[int, tuple[NodeId, int]] = {}  # message id -> (target, number of the hint)
        for number, hint in sorted(recovered.items()):
            self._queues.setdefault(hint.target, deque()).append((number, hint))

    def start(self) -> None:
        """Start the replay timer. Call once, at startup."""
        self._state.call_later(FIRST_REPLAY_DELAY_US, self._send_all_hints)

    def clear(self) -> None:
        """Drop all hints from memory, because the node is wiping its disk."""
        self._queues.clear()
        self._sent.clear()

    def store(self, target: NodeId, key: str, cells: dict[str, Cell]) -> None:
        """Store a hint for a write that the replica `target` missed.

        Store nothing if hints are off, if the queue of `target` is full, or if `target` has been down for longer than
        the policy's `hint_window_us`.
        """
        state = self._state
        policy = state.policy
        queue = self._queues.setdefault(target, deque())
        if policy.hints == OFF:
            return
        if state.now - state.suspected.get(target, state.now) > policy.hint_window_us:
            self._trace_dropped_hint(target, key, "window")
        elif len(queue) >= HINTS_PER_REPLICA_MAX:
            self._trace_dropped_hint(target, key, "full")
        else:
            number = state.next_id()
            hint = Hint(target, key, cells, state.wall_us)
            queue.append((number, hint))
            state.trace("hint.kept", target=target, key=key)
            if policy.hints == DURABLE:
                state.persist(hints=((number, hint),))

    def on_ack(self, request_id: int) -> bool:
        """Return whether acknowledgement `request_id` belongs to a hint. If so, delete that hint and send the next."""
        if request_id not in self._sent:
            return False
        target, number = self._sent.pop(request_id)
        queue = self._queues.get(target)
        if queue and queue[0][0] == number:
            self._drop_first_hint(target)
            self._send_next_hint(target)
        return True

    def _send_all_hints(self) -> None:
        for target in list(self._queues):
            if self._state.alive(target) and not any(sent == target for sent, _ in self._sent.values()):
                self._send_next_hint(target)
        self._state.call_later(self._state.policy.hint_every_us, self._send_all_hints)

    def _send_next_hint(self, target: NodeId) -> None:
        state = self._state
        queue = self._queues[target]
        while (
            queue and state.wall_us - queue[0][1].at_us > state.policy.gc_grace_us and not state.policy.hint_past_grace
        ):
            self._trace_dropped_hint(target, queue[0][1].key, "expired")
            self._drop_first_hint(target)
        if queue:
            number, hint = queue[0]
            request_id = state.next_id()
            self._sent[request_id] = (target, number)
            state.send(target, Mutate(request_id, hint.key, hint.cells, "hint"))
            state.trace("hint.sent", target=target, key=hint.key)
            state.call_later(state.policy.write_timeout_us, self._forget_sent_hint, request_id)

    def _forget_sent_hint(self, request_id: int) -> None:
        """Stop waiting for an acknowledgement. The hint stays at the head of its queue, to be sent again."""
        self._sent.pop(request_id, None)

    def _drop_first_hint(self, target: NodeId) -> None:
        number, _ = self._queues[target].popleft()
        if self._state.policy.hints == DURABLE:
            self._state.persist(deleted_hints=(number,))

    def _trace_dropped_hint(self, target: NodeId, key: str, reason: str) -> None:
        self._state.trace("hint.dropped", target=target, key=key, why=reason)
