"""Searches for a *schedule*: an order of execution that explains what every transaction in a history read.

An acyclic dependency graph does not prove that a schedule exists. For example, if two transactions write a key without
reading it, the graph may have no edge between them, and yet either order may create a cycle. Finding a schedule is
NP-complete, so the search has a work limit. The algorithm follows Biswas & Enea (OOPSLA 2019).

A schedule is a sequence of *events*. Under serializability, each transaction is one event. Under snapshot isolation it
is two: its start, which does the reads, and its commit, which does the writes. An event can run when both of these
hold:
- Its predecessors in the dependency graph have run.
- It overwrites no value that another event still has to read.
"""

from bisect import bisect_left, insort
from collections.abc import Iterable
from enum import Enum, auto
from hashlib import blake2b
from typing import NamedTuple

from cluster.check.workloads.history import NEVER
from cluster.check.workloads.txn.components import find_cyclic_components
from cluster.check.workloads.txn.graph import ANTI_DEPENDENCIES, KINDS_BY_ORDER, Graph
from cluster.check.workloads.txn.versions import UnorderedWrites

# The work limit, in events examined: `_WORK_PER_EVENT` for each event of the history, plus `_WORK_RESERVE`.
_WORK_PER_EVENT = 20
_WORK_RESERVE = 1_000_000


class SearchOutcome(Enum):
    FOUND = auto()
    IMPOSSIBLE = auto()  # every order was tried
    LIMIT_REACHED = auto()


def search_for_schedule(
    graph: Graph, unordered_writes: Iterable[UnorderedWrites], time_order: str, *, is_snapshot_isolation: bool
) -> SearchOutcome:
    """Search for a schedule, within the work limit.

    Args:
        unordered_writes: For each key, the writes whose order is not fully known. The search has to choose it.
        time_order: The order in time that transactions must respect: "process" (per client), "realtime" or "" (none).
    """
    events = _Events(graph, time_order, is_snapshot_isolation)
    if any(find_cyclic_components(dict(enumerate(events.successors)))):
        return SearchOutcome.IMPOSSIBLE
    for writes in unordered_writes:
        events.add_key(writes)
    return _Search(events).run()


class _SlotWrite(NamedTuple):
    slot: int
    reader_count: int


class _Events:
    """The events of a history and their constraints.

    Events read and write numbered variables, called *slots*. Each key has a slot for its value.

    Snapshot isolation forbids concurrent writers of a key, so each key also has a lock slot. A writer's start writes
    that slot, and its commit reads it. A slot cannot be overwritten while a read of it is outstanding, so no other
    writer can start in between.

    Attributes:
        reads: The slots that each event reads.
        writes: The slots that each event writes.
        initial_readers: For each slot, the number of events that read its initial value.
        estimated_positions: Roughly where in the history each event happened. The search tries earlier events first.
    """

    def __init__(self, graph: Graph, time_order: str, is_snapshot_isolation: bool) -> None:
        transactions = len(graph.transactions)
        nodes = len(graph.edges)
        # A node's number is its start event. A junction has no other event.
        self._commit_offset = nodes if is_snapshot_isolation else 0
        self.successors: list[list[int]] = [
            [] for _ in range(self._commit_offset + transactions if is_snapshot_isolation else nodes)
        ]
        self.reads: dict[int, dict[int, None]] = {}
        self.writes: dict[int, list[_SlotWrite]] = {}
        self.initial_readers: list[int] = []
        self.estimated_positions = [0] * len(self.successors)
        kinds = KINDS_BY_ORDER[time_order]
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
            self._set_estimated_position(transaction.node, transaction.operation.completed_at)

    def _set_estimated_position(self, transaction_node: int, position: int) -> None:
        """Set the estimate for both the start and the commit of a transaction."""
        self.estimated_positions[transaction_node] = position
        self.estimated_positions[transaction_node + self._commit_offset] = position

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
            self.writes.setdefault(commit, []).append(_SlotWrite(slot, len(readers)))
            if commit != writer.node:  # snapshot isolation
                self.writes.setdefault(writer.node, []).append(_SlotWrite(lock, 1))
                self.reads.setdefault(commit, {})[lock] = None
            if readers and self.estimated_positions[writer.node] == NEVER:
                self._set_estimated_position(writer.node, min(reader.operation.completed_at for reader in readers))


class _Search:
    """A depth-first search for a schedule. It remembers each set of executed events that led to a dead end."""

    def __init__(self, events: _Events) -> None:
        self._events = events
        count = len(events.successors)
        self._predecessors_left = [0] * count  # predecessors that have not run
        for targets in events.successors:
            for target in targets:
                self._predecessors_left[target] += 1
        # The events whose predecessors have all run. The next one to try is last, where removal is cheap.
        self._ready = sorted(self._priority(event) for event in range(count) if not self._predecessors_left[event])
        self._readers_left = list(events.initial_readers)  # remaining readers of each slot's current version
        self._executed: list[int] = []
        self._fingerprint = 0  # of the executed set; a collision can only hide a schedule
        self._dead_ends: set[int] = set()
        self._work_left = _WORK_RESERVE + _WORK_PER_EVENT * count

    def run(self) -> SearchOutcome:
        undone_index: int | None = None  # after backtracking, the undone event's index in `_ready`
        while self._ready and self._work_left > 0:
            index = self._choose_next_event(undone_index)
            if index is not None:
                self._execute(index)
                undone_index = None
            elif self._executed:
                self._dead_ends.add(self._fingerprint)
                undone_index = self._undo()
            else:
                return SearchOutcome.IMPOSSIBLE
        return SearchOutcome.LIMIT_REACHED if self._ready else SearchOutcome.FOUND

    def _priority(self, event: int) -> tuple[bool, int, int]:
        return self._is_safe_to_run_first(event), -self._events.estimated_positions[event], event

    def _is_safe_to_run_first(self, event: int) -> bool:
        """Return whether running the event first is never a wrong choice, so that no alternative needs to be tried.

        That holds if each of its writes has no readers, or replaces a value that the event itself reads.
        """
        reads = self._events.reads.get(event, ())
        return all(not readers or slot in reads for slot, readers in self._events.writes.get(event, ()))

    def _choose_next_event(self, undone_index: int | None) -> int | None:
        """Return the index in `_ready` of the next event to try, or None at a dead end.

        After backtracking, only the untried alternatives to the event at `undone_index` are considered.
        """
        if undone_index is None:
            if self._fingerprint in self._dead_ends:
                return None
            tried_from = len(self._ready)
        elif self._ready[undone_index][0]:
            return None  # an event that was safe to run first failed, so every alternative would fail too
        else:
            tried_from = undone_index
        for index in range(tried_from - 1, -1, -1):
            self._work_left -= 1
            event = self._ready[index][2]
            reads = self._events.reads.get(event, ())
            if all(self._readers_left[slot] == (slot in reads) for slot, _ in self._events.writes.get(event, ())):
                return index
        return None

    def _execute(self, index: int) -> None:
        event = self._ready.pop(index)[2]
        self._executed.append(event)
        self._update_reader_counts(event, 1)
        for target in self._events.successors[event]:
            self._predecessors_left[target] -= 1
            if not self._predecessors_left[target]:
                insort(self._ready, self._priority(target))

    def _undo(self) -> int:
        """Undo the last event, and return its index in `_ready`."""
        event = self._executed.pop()
        self._update_reader_counts(event, -1)
        self._work_left -= len(self._events.successors[event])
        for target in self._events.successors[event]:
            if not self._predecessors_left[target]:
                del self._ready[bisect_left(self._ready, self._priority(target))]
            self._predecessors_left[target] += 1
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
            self._readers_left[slot] -= sign
        for slot, readers in self._events.writes.get(event, ()):
            self._readers_left[slot] += sign * readers
