"""Finds transactions that saw only part of another's writes, after Biswas & Enea (OOPSLA 2019).

If R reads key x from writer A and key y from writer B, and A wrote y too, then A's write must precede B's. Otherwise
R has missed it. Each such pair of reads is a *constraint*. Reads are atomic if the constraints form no cycle with the
ww and wr dependencies. For example, if A and B both write x and y, then R's reads put each of them before the other.

Monotonic atomic view has only the constraints in which R read x before y. Its anomaly is `OTV`, for "observed
transaction vanishes" (Bailis et al., 2013).
"""

from collections import deque
from collections.abc import Hashable, Iterator, Mapping, Sequence
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from typing import NamedTuple

from cluster.check.workloads.result import Anomaly
from cluster.check.workloads.txn.graph import WR, WW, Graph
from cluster.check.workloads.txn.transactions import KeyHistory, Transaction
from cluster.check.workloads.values import identify, identify_all, value_of

FRACTURED_READ = "fractured-read"
VANISHED_TRANSACTION = "OTV"


class _Constraint(NamedTuple):
    """`reader` read `seen_key` from `earlier`, and `key` from `later`, where None stands for the initial state."""

    earlier: Transaction
    later: Transaction | None
    reader: Transaction
    seen_key: Hashable
    key: Hashable


def find_partial_reads(name: str, graph: Graph, keys: Sequence[KeyHistory], *, has_lists: bool) -> list[Anomaly]:
    """Return an instance of the anomaly `name`, if any. The ww and wr dependencies alone must have no cycle."""
    histories = {history.key: history for history in keys}
    constraints: dict[tuple[int, int], _Constraint] = {}
    successors = {
        node: [target for target, kind, _ in graph.edges[node] if kind in (WW, WR)]
        for node in range(len(graph.transactions))
    }
    for reader in graph.transactions:
        if reader.operation.outcome != "ok":
            continue
        sources = list(_list_sources(reader, histories, has_lists))
        for constraint in _list_constraints(reader, sources, is_ordered=name == VANISHED_TRANSACTION):
            if constraint.later is None:
                return [_build_anomaly(name, [constraint], [])]
            constraints[constraint.earlier.node, constraint.later.node] = constraint
    for earlier, later in constraints:
        successors[earlier].append(later)
    cycle = _find_cycle(successors)
    if not cycle:
        return []
    broken = [constraints[edge] for edge in pairwise(cycle) if edge in constraints]
    return [_build_anomaly(name, broken, [graph.transactions[node] for node in cycle])]


def _list_sources(
    reader: Transaction, histories: Mapping[Hashable, KeyHistory], has_lists: bool
) -> Iterator[tuple[Hashable, Transaction | None]]:
    """Yield the key of each read, and the other transaction whose version it returned, or None for no version."""
    written = set()
    for name, written_key, result in reader.steps:
        history = histories[identify(written_key)]
        if name != "r":
            written.add(history.key)
            continue
        if history.has_repeated_write:
            continue
        if has_lists:
            writers = [history.writers.get(element) for element in identify_all(result or ())]
        elif history.key in written:
            continue  # such a read does not show which version the transaction overwrote
        else:
            writers = [] if identify(result) == history.initial else [history.writers.get(identify(result))]
        others = [writer for writer in writers if writer is not reader]
        if not others:
            yield history.key, None
        elif others[-1] is not None:
            yield history.key, others[-1]


def _list_constraints(
    reader: Transaction, sources: Sequence[tuple[Hashable, Transaction | None]], *, is_ordered: bool
) -> Iterator[_Constraint]:
    seen = {} if is_ordered else {writer: key for key, writer in sources if writer}
    for key, source in sources:
        for writer, seen_key in seen.items():
            if writer is not source and key in writer.writes:
                yield _Constraint(writer, source, reader, seen_key, key)
        if source:
            seen.setdefault(source, key)


def _find_cycle(successors: Mapping[int, Sequence[int]]) -> list[int]:
    """Return the nodes of a short cycle, with the first one repeated at the end, or []."""
    try:
        TopologicalSorter(successors).prepare()
    except CycleError as error:
        start = error.args[1][0]
    else:
        return []
    predecessors: dict[int, int] = {}
    queue = deque([start])
    while start not in predecessors:
        node = queue.popleft()
        for successor in successors[node]:
            if successor not in predecessors:
                predecessors[successor] = node
                queue.append(successor)
    cycle = [start, predecessors[start]]
    while cycle[-1] != start:
        cycle.append(predecessors[cycle[-1]])
    return cycle[::-1]


def _build_anomaly(name: str, constraints: Sequence[_Constraint], cycle: Sequence[Transaction]) -> Anomaly:
    involved = {*cycle, *(each.earlier for each in constraints), *(each.reader for each in constraints)}
    operations = tuple(each.operation for each in sorted(involved, key=lambda transaction: transaction.node))
    keys = dict.fromkeys(key for each in constraints for key in (each.seen_key, each.key))
    return Anomaly(name, operations, {"keys": [value_of(key) for key in keys]})
