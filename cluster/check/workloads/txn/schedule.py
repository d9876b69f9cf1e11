"""Searches for a *schedule*: an order of execution that explains what every transaction in a history read.

The dependency graph (see `graph`) does not always settle this. For example, if two transactions write a key without
reading it, their order may be unknown, and either order may create a cycle. The problem is NP-complete, so the search
has a work limit. It follows Biswas & Enea (OOPSLA 2019).

A schedule is a sequence of *events*. Under serializability, each transaction is one event. Under snapshot isolation it
is two: its start, which does the reads, and its commit, which does the writes. An event can run when both of these
hold:
- Its predecessors in the dependency graph have run.
- It overwrites no value that another event still has to read.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterable
from hashlib import blake2b

from cluster.check.workloads.history import NEVER
from cluster.check.workloads.txn.components import find_cyclic_components
from cluster.check.workloads.txn.graph import ANTI_DEPENDENCIES, KINDS_BY_ORDER, Graph
from cluster.check.workloads.txn.versions import UnorderedWrites

# The work limit, in events examined: `_WORK_PER_EVENT` for each event of the history, plus `_WORK_RESERVE`.
_WORK_PER_EVENT = 20
_WORK_RESERVE = 1_000_000


def find_schedule(
    graph: Graph, unordered: Iterable[UnorderedWrites], order: str, *, is_snapshot_isolation: bool
) -> bool:
    """Return whether a schedule was found. False does not prove that there is none.

    Args:
        unordered: For each key, the writes whose order is not fully known. The search has to choose their order.
        order: Additional constraints on the order of transactions: "process" (per client), "realtime" or "" (none).
    """
    events = _Events(graph, order, is_snapshot_isolation)
    if any(find_cyclic_components(dict(enumerate(events.successors)))):
        return False
    for writes in unordered:
        events.add_key(writes)
    return _Search(events).run()


class _Events:
    """The events of a history and their constraints.

    Events read and write numbered variables, called *slots*. Each key has a slot for its value. It also has a lock
    slot, which keeps two writers of the key from overlapping under snapshot isolation.

    Attributes:
        reads: The slots that each event reads.
        writes: For each event, the slots that it writes, each with the number of events that read that write.
        initial_readers: For each slot, the number of events that read its initial value.
        deadlines: For each event, an estimate of when it happened, as an index in the history. The search tries earlier
            events first.
    """

    def __init__(self, graph: Graph, order: str, is_snapshot_isolation: bool) -> None:
        transactions = len(graph.transactions)
        nodes = len(graph.edges)
        # A node's number is its start event. A junction has no other event.
        self._commit_offset = nodes if is_snapshot_isolation else 0
        self.successors: list[list[int]] = [
            [] for _ in range(self._commit_offset + transactions if is_snapshot_isolation else nodes)
        ]
        self.reads: dict[int, dict[int, None]] = {}
        self.writes: dict[int, list[tuple[int, int]]] = {}
        self.initial_readers: list[int] = []
        self.deadlines = [0] * len(self.successors)
        kinds = KINDS_BY_ORDER[order]
        for node, edges in enumerate(graph.edges):
            commit = node + self._commit_offset if node < transactions else node
            if commit != node:
                self.successors[node].append(commit)
            for target, kind, _ in edges:
                if kind in kinds and kind in ANTI_DEPENDENCIES:
                    self.successors[node].append(target + self._commit_offset if target < transactions else target)
                elif kind in kinds:
                    self.successors[commit].append(target)
        for transaction in graph.transactions:
            self._set_deadline(transaction.node, transaction.operation.completed_at)

    def _set_deadline(self, node: int, position: int) -> None:
        """Set the deadline of both events of the transaction `node` to the history index `position`."""
        self.deadlines[node] = self.deadlines[node + self._commit_offset] = position

    def add_key(self, unordered: UnorderedWrites) -> None:
        """Create the slots of one key, and record which events read and write them."""
        if len(unordered.writers) < 2:
            return
        slot = len(self.initial_readers)
        lock = slot + 1
        self.initial_readers += [len(unordered.readers.get(None, ())), 0]
        for readers in unordered.readers.values():
            for reader in readers:
                self.reads.setdefault(reader.node, {})[slot] = None
        for writer in unordered.writers:
            readers = unordered.readers.get(writer, [])
            commit = writer.node + self._commit_offset
            self.writes.setdefault(commit, []).append((slot, len(readers)))
            if commit != writer.node:
                # Under snapshot isolation, a transaction locks the keys that it writes. Its start writes the lock slot
                # and its commit reads it, so no other start can write that slot in between.
                self.writes.setdefault(writer.node, []).append((lock, 1))
                self.reads.setdefault(commit, {})[lock] = None
            if readers and self.deadlines[writer.node] == NEVER:
                self._set_deadline(writer.node, min(reader.operation.completed_at for reader in readers))


class _Search:
    """A depth-first search for a schedule. It remembers each set of executed events that led to a dead end."""

    def __init__(self, events: _Events) -> None:
        self._events = events
        count = len(events.successors)
        self._waiting = [0] * count  # predecessors that have not run
        for targets in events.successors:
            for target in targets:
                self._waiting[target] += 1
        # Sorted so that the next event to try is last, where removal is cheap.
        self._ready = sorted(self._priority(event) for event in range(count) if not self._waiting[event])
        self._unread = list(events.initial_readers)  # remaining readers of each slot's current version
        self._executed: list[int] = []
        self._fingerprint = 0  # of the executed set; a collision can only hide a schedule
        self._failed: set[int] = set()
        self._work_left = _WORK_RESERVE + _WORK_PER_EVENT * count

    def run(self) -> bool:
        resume_at: int | None = None  # after backtracking, the index in `_ready` of the event that was undone
        while self._ready and self._work_left > 0:
            index = self._choose_next_event(resume_at)
            if index is not None:
                self._execute(index)
                resume_at = None
            elif self._executed:
                self._failed.add(self._fingerprint)
                resume_at = self._undo()
            else:
                return False
        return not self._ready

    def _priority(self, event: int) -> tuple[bool, int, int]:
        return self._is_harmless(event), -self._events.deadlines[event], event

    def _is_harmless(self, event: int) -> bool:
        """Return whether running the event as soon as possible cannot block another event that could have run."""
        reads = self._events.reads.get(event, ())
        return all(not readers or slot in reads for slot, readers in self._events.writes.get(event, ()))

    def _choose_next_event(self, resume_at: int | None) -> int | None:
        """Return the index of the next event to try, or None at a dead end.

        Indexes refer to `_ready`, the list of events whose predecessors have all run. After backtracking, `resume_at`
        is the index of the event that was undone. Otherwise it is None.
        """
        if resume_at is None:
            if self._fingerprint in self._failed:
                return None
            resume_at = len(self._ready)
        elif self._ready[resume_at][0]:
            return None  # a harmless event failed, so every alternative would fail too
        for index in range(resume_at - 1, -1, -1):
            self._work_left -= 1
            event = self._ready[index][2]
            reads = self._events.reads.get(event, ())
            if all(self._unread[slot] == (slot in reads) for slot, _ in self._events.writes.get(event, ())):
                return index
        return None

    def _execute(self, index: int) -> None:
        event = self._ready.pop(index)[2]
        self._executed.append(event)
        self._update_reader_counts(event, 1)
        for target in self._events.successors[event]:
            self._waiting[target] -= 1
            if not self._waiting[target]:
                insort(self._ready, self._priority(target))

    def _undo(self) -> int:
        """Undo the last event, and return its index in `_ready`."""
        event = self._executed.pop()
        self._update_reader_counts(event, -1)
        self._work_left -= len(self._events.successors[event])
        for target in self._events.successors[event]:
            if not self._waiting[target]:
                del self._ready[bisect_left(self._ready, self._priority(target))]
            self._waiting[target] += 1
        rank = self._priority(event)
        index = bisect_left(self._ready, rank)
        self._ready.insert(index, rank)
        return index

    def _update_reader_counts(self, event: int, sign: int) -> None:
        """Record that an event was executed (`sign` is 1) or undone (`sign` is -1).

        This updates how many readers each slot is still waiting for, and the hash of the set of executed events.
        """
        self._fingerprint ^= int.from_bytes(blake2b(event.to_bytes(8), digest_size=8).digest())
        for slot in self._events.reads.get(event, ()):
            self._unread[slot] -= sign
        for slot, readers in self._events.writes.get(event, ()):
            self._unread[slot] += sign * readers
