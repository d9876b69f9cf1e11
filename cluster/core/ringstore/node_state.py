"""The state that the components of one ring store node share: its rows, the ring, timers and pending output.

The node does no I/O. It handles one input at a time (a *step*) and returns effects for its runtime to perform. For
example, `NodeState.send` only appends a `Send` effect to `NodeState.effects`.

Invariant: data enters `NodeState.rows` only once it is durable, so no read returns data that a crash could lose.
"""

from collections import deque
from collections.abc import Callable, Iterable
from heapq import heappop, heappush
from typing import Any

from cluster.core.policy import RingstorePolicy
from cluster.core.ringstore.cells import Cell
from cluster.core.ringstore.effects import Hint, Persist, Send, SendReply, StoreEffect, Trace
from cluster.core.ringstore.messages import Message, Reply
from cluster.core.ringstore.placement import Placement
from cluster.core.ringstore.ring import MemberStatus, Ring, RingEntry, merge_ring
from cluster.core.ringstore.rows import Rows
from cluster.core.ringstore.timestamps import WALL, TimestampGenerator
from cluster.core.types import Micros, NodeId, Rng

NEVER_US: Micros = 1 << 62


class NodeState:
    """The shared state of one node. `generation` increases on every restart, which keeps `next_id` unique.

    Attributes:
        timestamps: The source of write timestamps.
        suspected: The suspected nodes, each with the time at which it was marked down.
        now: The monotonic time of the current step.
        wall_us: The wall clock time of the current step.
        effects: The effects that the current step will return.
        loopback_messages: The messages that this node has sent to itself and not handled yet.
    """

    def __init__(self, node: NodeId, ring: Ring, policy: RingstorePolicy, rng: Rng, generation: int) -> None:
        self.node = node
        self.policy = policy
        self.rng = rng
        self.own_dc = ring[node].dc
        self.timestamps = TimestampGenerator(WALL)
        self.placement = Placement(ring, dict(policy.factors))
        self.rows = Rows(self.placement)
        self.suspected: dict[NodeId, Micros] = {}  # suspected node -> time at which it was marked down
        self.now: Micros = 0
        self.wall_us: Micros = 0
        self.effects: list[StoreEffect] = []
        self.loopback_messages: deque[Message] = deque()
        self._ids = generation << 32
        self._timers: list[tuple[Micros, int, Callable[..., None], tuple[Any, ...]]] = []
        self._persisting: dict[int, tuple[Persist, Callable[[], None] | None]] = {}

    # ---- time -------------------------------------------------------------------------------------------------------

    @property
    def due_us(self) -> Micros:
        """The time at which the next timer fires, or `NEVER_US` if there is none."""
        return self._timers[0][0] if self._timers else NEVER_US

    def call_later(self, after_us: Micros, callback: Callable[..., None], *arguments: Any) -> None:
        """Call `callback` once after `after_us`. Timers cannot be cancelled, so callbacks must tolerate stale calls."""
        heappush(self._timers, (self.now + after_us, self.next_id(), callback, arguments))

    def run_due_timers(self) -> None:
        while self._timers and self._timers[0][0] <= self.now:
            _, _, callback, arguments = heappop(self._timers)
            callback(*arguments)

    def next_id(self) -> int:
        """Return a new id for a request, a disk write or a timer."""
        self._ids += 1
        return self._ids

    # ---- peers and clients ------------------------------------------------------------------------------------------

    def alive(self, node: NodeId) -> bool:
        """Return whether to send requests to `node`: it is neither suspected nor being removed."""
        return node not in self.suspected and self.placement.ring[node].standing is not MemberStatus.REMOVING

    def send(self, to: NodeId, message: Message) -> None:
        """Send a message. One addressed to this node is queued and handled within the same step."""
        # A coordinator that is also a replica sends itself the same messages as any other replica.
        if to == self.node:
            self.loopback_messages.append(message)
        else:
            self.effects.append(Send(to, message))

    def reject_unavailable(self, client_request_id: int, *, alive: int, replicas: int) -> None:
        self.reply(client_request_id, Reply("fail", f"unavailable: {alive} of {replicas} replicas are alive"))

    def reply(self, client_request_id: int, reply: Reply) -> None:
        self.effects.append(SendReply(client_request_id, reply))

    def trace(self, event: str, **fields: Any) -> None:
        """Emit a diagnostic event, as a `Trace` effect."""
        self.effects.append(Trace(event, fields))

    def update_ring(self, entries: Iterable[tuple[NodeId, RingEntry]]) -> bool:
        """Merge `entries` into the ring, persist any change, and return whether the ring changed."""
        before = self.placement.ring
        ring = merge_ring(self.placement.ring, entries)
        if ring == before:
            return False
        self.persist(ring=tuple((node, entry) for node, entry in ring.items() if before.get(node) != entry))
        self.placement = Placement(ring, dict(self.policy.factors))
        self.rows.rebuild_leaf_hashes(self.placement)
        return True

    # ---- the disk ---------------------------------------------------------------------------------------------------

    def persist(
        self,
        callback: Callable[[], None] | None = None,
        *,
        rows: tuple[tuple[str, dict[str, Cell]], ...] = (),
        hints: tuple[tuple[int, Hint], ...] = (),
        deleted_hints: tuple[int, ...] = (),
        purged_tombstones: tuple[tuple[str, str, int], ...] = (),
        removed: tuple[tuple[NodeId, int], ...] = (),
        wipe: bool = False,
        ring: tuple[tuple[NodeId, RingEntry], ...] = (),
    ) -> None:
        """Request an atomic disk write, and call `callback` once it is durable.

        The keyword arguments say what to write. They are the fields of the `Persist` effect, and are documented there.
        """
        write = Persist(self.next_id(), rows, hints, deleted_hints, purged_tombstones, removed, wipe, ring)
        self._persisting[write.write_id] = (write, callback)
        self.effects.append(write)

    def on_persisted(self, write_id: int) -> None:
        """Apply a completed disk write to the in-memory rows, and run its callback."""
        write, callback = self._persisting.pop(write_id)
        if write.wipe:
            self.rows.clear()
        for key, cells in write.rows:
            self._merge_durable_cells(key, cells)
        for key, column, stamp in write.purged_tombstones:
            self.rows.purge(key, column, stamp)
        if callback is not None:
            callback()

    def _merge_durable_cells(self, key: str, cells: dict[str, Cell]) -> None:
        """Merge cells into a row. If the policy enables `conflict_notify`, also trace each write conflict."""
        before = self.rows.get(key)
        new = self.rows.merge(key, cells)
        if not self.policy.conflict_notify:
            return
        # In a conflict, last-write-wins discards a value that the writer of the winning value had not read.
        for column, cell in cells.items():
            if column not in before or before[column].stamp == cell.stamp:
                continue
            winner, loser = (cell, before[column]) if column in new else (before[column], cell)
            if winner.over >= loser.stamp:
                continue  # the winning writer had read the losing cell or a later one
            conflict_kind = "lost though later" if loser.over >= winner.stamp else "concurrent"
            self.trace("cell.hidden", key=key, column=column, how=conflict_kind, kept=winner.value, lost=loser.value)
