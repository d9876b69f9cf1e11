"""What the parts of one node share: its rows, its ring, whom it holds for dead, its timers, and the work of the present step.

Law 1: `rows` is what the disk holds: cells are merged here when they are durable, so that nobody reads what a crash could take back.
Law 2: a node is one of its own replicas, by the same messages as any other.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from heapq import heappop, heappush
from typing import Any

from cluster.core.policy import RingstorePolicy
from cluster.core.ringstore.cells import EMPTY, Cell, Row, digest, merged, newer_cells
from cluster.core.ringstore.messages import Message, Reply
from cluster.core.ringstore.placement import Placement, token_of
from cluster.core.ringstore.ready import Answer, Hint, Persist, Send, StoreEffect, Trace
from cluster.core.ringstore.ring import Member, Ring, Standing, joined
from cluster.core.ringstore.stamps import WALL, Stamps
from cluster.core.types import Dice, Micros, NodeId

NEVER_US: Micros = 1 << 62
LEAVES = 16


class Rows:
    """Key -> row, with a hash for every leaf of every range, kept up to date with every write."""

    def __init__(self, placement: Placement) -> None:
        self._rows: dict[str, Row] = {}
        self._hashes: dict[str, int] = {}
        self.compute_leaves(placement)

    def __len__(self) -> int:
        return len(self._rows)

    def get(self, key: str) -> Row:
        return self._rows.get(key, EMPTY)

    def keys(self) -> list[str]:
        return list(self._rows)

    def digest(self, key: str) -> int:
        return self._hashes.get(key, 0)

    def merge(self, key: str, cells: Row) -> dict[str, Cell]:
        """What of it was news."""
        before = self.get(key)
        new = newer_cells(before, cells)
        if new:
            after = merged((before, new))
            was = self._hashes.get(key, 0)
            now = digest(after)
            self._rows[key], self._hashes[key] = after, now
            self._leaves[self._placement.range_of(key)][leaf_of(key)] ^= was ^ now
        return new

    def keys_in_range(self, after: int, end: int) -> list[str]:
        """Keys of one range, whatever the ring is now."""
        if after < end:
            return [key for key in self._rows if after < token_of(key) <= end]
        return [key for key in self._rows if token_of(key) > after or token_of(key) <= end]

    def clear(self) -> None:
        self._rows.clear()
        self._hashes.clear()
        self.compute_leaves(self._placement)

    def purge(self, key: str, column: str, stamp: int) -> None:
        """Drop a tombstone, if it still stands."""
        before = self.get(key)
        cell = before.get(column)
        if cell is None or cell.value is not None or cell.stamp != stamp:
            return
        after = {name: kept for name, kept in before.items() if name != column}
        was = self._hashes.pop(key, 0)
        self._rows.pop(key)
        if after:
            self._rows[key], self._hashes[key] = after, digest(after)
        self._leaves[self._placement.range_of(key)][leaf_of(key)] ^= was ^ self._hashes.get(key, 0)

    def tombstones(self, before: int) -> tuple[tuple[str, str, int], ...]:
        """Those with an older stamp: key, column, stamp."""
        cells = ((key, column, cell) for key, row in self._rows.items() for column, cell in row.items())
        return tuple(
            (key, column, cell.stamp) for key, column, cell in cells if cell.value is None and cell.stamp < before
        )

    def leaves(self, number: int) -> tuple[int, ...]:
        return tuple(self._leaves[number])

    def rows_in_leaves(self, number: int, leaves: tuple[int, ...]) -> dict[str, dict[str, Cell]]:
        """The rows of one range that lie in these leaves."""
        return {
            key: dict(row)
            for key, row in self._rows.items()
            if leaf_of(key) in leaves and self._placement.range_of(key) == number
        }

    def compute_leaves(self, placement: Placement) -> None:
        """The ring has changed, and the ranges with it."""
        self._placement = placement
        self._leaves = [[0] * LEAVES for _ in placement.ranges]
        for key, value in self._hashes.items():
            self._leaves[placement.range_of(key)][leaf_of(key)] ^= value


def leaf_of(key: str) -> int:
    return token_of(key) % LEAVES


class NodeState:
    """`life` rises with every start of the process."""

    def __init__(self, node: NodeId, ring: Ring, policy: RingstorePolicy, dice: Dice, life: int) -> None:
        self.node = node
        self.policy = policy
        self.dice = dice
        self.own_dc = ring[node].dc
        self.stamps = Stamps(WALL)
        self.placement = Placement(ring, dict(policy.factors))
        self.rows = Rows(self.placement)
        self.dead: dict[NodeId, Micros] = {}  # since when
        self.now: Micros = 0
        self.wall: Micros = 0
        self.effects: list[StoreEffect] = []
        self.to_self: deque[Message] = deque()
        self._ids = life << 32
        self._timers: list[tuple[Micros, int, Callable[..., None], tuple[Any, ...]]] = []
        self._persisting: dict[int, tuple[Persist, Callable[[], None] | None]] = {}

    # ---- time -------------------------------------------------------------------------------------------------------

    @property
    def due_us(self) -> Micros:
        return self._timers[0][0] if self._timers else NEVER_US

    def call_later(self, after_us: Micros, then: Callable[..., None], *arguments: Any) -> None:
        """Once. Who no longer cares ignores the call."""
        heappush(self._timers, (self.now + after_us, self.next_id(), then, arguments))

    def run_due_timers(self) -> None:
        """All that is due."""
        while self._timers and self._timers[0][0] <= self.now:
            _, _, then, arguments = heappop(self._timers)
            then(*arguments)

    def next_id(self) -> int:
        self._ids += 1
        return self._ids

    # ---- others -----------------------------------------------------------------------------------------------------

    def alive(self, node: NodeId) -> bool:
        """Who is being removed is asked for nothing more, whether it lives or not."""
        return node not in self.dead and self.placement.ring[node].standing is not Standing.REMOVING

    def send(self, to: NodeId, message: Message) -> None:
        """Law 2."""
        if to == self.node:
            self.to_self.append(message)
        else:
            self.effects.append(Send(to, message))

    def answer(self, token: int, reply: Reply) -> None:
        self.effects.append(Answer(token, reply))

    def trace(self, event: str, **fields: Any) -> None:
        self.effects.append(Trace(event, fields))

    def update_ring(self, members: Iterable[tuple[NodeId, Member]]) -> bool:
        """Entries of the ring; whether they were news. A node that starts again must not ask whom it knows to be out."""
        before = self.placement.ring
        ring = joined(self.placement.ring, members)
        if ring == before:
            return False
        self.persist(ring=tuple((node, member) for node, member in ring.items() if before.get(node) != member))
        self.placement = Placement(ring, dict(self.policy.factors))
        self.rows.compute_leaves(self.placement)
        return True

    # ---- the disk ---------------------------------------------------------------------------------------------------

    def persist(
        self,
        then: Callable[[], None] | None = None,
        *,
        rows: tuple[tuple[str, dict[str, Cell]], ...] = (),
        hints: tuple[tuple[int, Hint], ...] = (),
        done: tuple[int, ...] = (),
        purged: tuple[tuple[str, str, int], ...] = (),
        removed: tuple[tuple[NodeId, int], ...] = (),
        wipe: bool = False,
        ring: tuple[tuple[NodeId, Member], ...] = (),
    ) -> None:
        """`then` is called when it is durable."""
        work = Persist(self.next_id(), rows, hints, done, purged, removed, wipe, ring)
        self._persisting[work.token] = (work, then)
        self.effects.append(work)

    def persisted(self, token: int) -> None:
        """Law 1."""
        work, then = self._persisting.pop(token)
        if work.wipe:
            self.rows.clear()
        for key, cells in work.rows:
            self._merge_durable_cells(key, cells)
        for key, column, stamp in work.purged:
            self.rows.purge(key, column, stamp)
        if then is not None:
            then()

    def _merge_durable_cells(self, key: str, cells: dict[str, Cell]) -> None:
        before = self.rows.get(key)
        new = self.rows.merge(key, cells)
        if not self.policy.conflict_notify:
            return
        for column, cell in cells.items():
            if column not in before or before[column].stamp == cell.stamp:
                continue
            winner, loser = (cell, before[column]) if column in new else (before[column], cell)
            if winner.over >= loser.stamp:
                continue  # its writer had seen the other, or a later one
            hidden = "lost though later" if loser.over >= winner.stamp else "concurrent"
            self.trace("cell.hidden", key=key, column=column, how=hidden, kept=winner.value, lost=loser.value)
