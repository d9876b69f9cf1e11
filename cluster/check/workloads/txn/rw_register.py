"""Infers the dependencies between transactions on read-write registers, and adds them to the dependency graph.

A read reveals only one write, so the order of a key's versions is known only in part:
- The initial state (null) precedes every write.
- A transaction that reads a key and then writes it creates a later version than the one it read.
- If the consistency model requires real-time order, a write is later than every version that was written or read before
  the write began.

Each dependency is an edge of the graph: from a writer to a later writer (ww), from a writer to a reader of its version
(wr), or from a reader to the writer of a later version (rw).
"""

from bisect import bisect_right
from collections.abc import Hashable, Iterable, Iterator, Sequence

from cluster.check.workloads.result import Anomaly, AnomalyLog, Basis
from cluster.check.workloads.txn.graph import RW_REALTIME, WR, WW, EdgeLabel, Graph
from cluster.check.workloads.txn.transactions import KeyHistory, Read, Transaction
from cluster.check.workloads.txn.versions import UnorderedWrites, check_final_write, check_lost_updates, check_origin
from cluster.check.workloads.values import value_of

# The most edges that `add_realtime_overwrites` adds from one reader directly to writers. The limit keeps the graph
# linear in size. If an edge is omitted, only the search for a schedule can notice the anomaly.
_DIRECT_EDGES_MAX = 8
_DEFAULT_VALUES = (0, -1, "")  # what programs commonly return for an absent key, such as Go's zero values


def adopt_default_value(keys: Sequence[KeyHistory]) -> list[Anomaly]:
    """If the system always returns one default value instead of null, make it the initial state, with a warning."""
    unwritten = [(history, read) for history in keys for read in history.reads if read.value not in history.writers]
    # A system that also returns null distinguishes the two values, so the other one is `never-written`.
    if len({read.value for _, read in unwritten}) != 1:
        return []
    history, first = unwritten[0]
    if first.value not in _DEFAULT_VALUES:
        return []
    details = {"key": value_of(history.key), "value": first.value}
    warning = Anomaly("default-value", (first.reader.operation,), details, count=len(unwritten))
    for history, _ in unwritten:
        history.initial = first.value
    return [warning]


def observed_values(history: KeyHistory) -> Iterable[Hashable]:
    """Return the values that the reads of one key returned."""
    return (read.value for read in history.reads)


def analyze_register(history: KeyHistory, graph: Graph, log: AnomalyLog) -> UnorderedWrites:
    """Report the anomalies of one key to `log`, and add the key's dependencies to `graph`.

    Only dependencies that hold under every consistency model are added. Return the key's writers, whose order is not
    fully known, and the readers of each version.
    """
    key = history.key
    readers: dict[Transaction | None, list[Transaction]] = {}
    for read in _check_own_writes(history, log):
        if read.value == history.initial:
            if not read.prior_write_count:
                readers.setdefault(None, []).append(read.reader)
            continue
        writer = check_origin(history, read.value, read.reader, log)
        if writer is None:
            continue
        is_final = check_final_write(key, read.value, writer, read.reader, log)
        if writer.is_committed:
            graph.add_edge(writer.node, read.reader.node, WR, EdgeLabel(key, read.value, read.value))
            # A read after the transaction's own write does not show which version the transaction overwrote.
            if is_final and not read.prior_write_count:
                readers.setdefault(writer, []).append(read.reader)
    check_lost_updates(history, value_of, log)

    writers = history.committed_writers()
    for writer, its_readers in readers.items():
        value = None if writer is None else writer.writes[key][-1]
        if writer is None:
            graph.add_anti_dependencies(its_readers, writers, EdgeLabel(key, history.initial, None, Basis.INITIAL))
            continue
        updaters = [reader for reader in its_readers if key in reader.writes]
        label = EdgeLabel(key, value, None, Basis.READ_THEN_WRITE)
        for updater in updaters:
            graph.add_edge(writer.node, updater.node, WW, label)
        graph.add_anti_dependencies(its_readers, updaters, label)
    return UnorderedWrites(writers, readers)


def _check_own_writes(history: KeyHistory, log: AnomalyLog) -> Iterator[Read]:
    """Report the anomalies within a transaction: `future-read`, `internal` and `non-repeatable-read`.

    Yield the reads that did not return a write of their own transaction, without immediate repeats of a value.
    """
    key = history.key
    previous: Read | None = None
    for read in history.reads:
        reader = read.reader
        is_own_value = history.writers.get(read.value) is reader
        if is_own_value and reader.writes[key].index(read.value) >= read.prior_write_count:
            details = {"key": value_of(key), "element": value_of(read.value)}
            log.add_once((key, reader), "future-read", reader.operation, **details)
        elif read.prior_write_count:
            latest = reader.writes[key][read.prior_write_count - 1]
            if latest != read.value:
                details = {"key": value_of(key), "value": value_of(read.value), "own_writes": [value_of(latest)]}
                log.add_once((key, reader), "internal", reader.operation, **details)
        elif previous is not None and previous.reader is reader:
            if previous.value == read.value:
                continue
            values = [value_of(previous.value), value_of(read.value)]
            log.add("non-repeatable-read", reader.operation, key=value_of(key), values=values)
        if not is_own_value:
            previous = read
            yield read


def add_realtime_overwrites(key: Hashable, writes: UnorderedWrites, graph: Graph) -> None:
    """Add rw dependencies from the readers of each version to the writers that began after that version existed."""
    writers = writes.writers
    starts = [writer.operation.invoked_at for writer in writers]
    indexes = {writer: index for index, writer in enumerate(writers)}
    junctions: list[int] = []
    for writer, readers in writes.readers.items():
        if writer is None:
            continue
        evidence = min([writer, *readers], key=lambda transaction: transaction.operation.completed_at)
        first_later = bisect_right(starts, evidence.operation.completed_at)
        # A version that is read before its writer begins is already a cycle of wr and real-time dependencies.
        if not indexes[writer] < first_later < len(writers):
            continue
        junctions = junctions or graph.add_suffix_junctions(writers, RW_REALTIME)
        label = EdgeLabel(key, writer.writes[key][-1], None, Basis.REALTIME, evidence)
        for reader in readers:
            # A reader that is itself a later writer must bypass the junctions that lead back to it. It therefore needs
            # a direct edge to each writer before it.
            own_index = indexes.get(reader, -1)
            for index in range(first_later, own_index)[:_DIRECT_EDGES_MAX]:
                graph.add_edge(reader.node, writers[index].node, RW_REALTIME, label)
            rest = max(first_later, own_index + 1)
            if rest < len(writers):
                graph.add_edge(reader.node, junctions[rest], RW_REALTIME, label)
