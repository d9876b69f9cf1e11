"""Infers the dependencies between transactions that append to lists, and adds them to the dependency graph.

A read reveals the order of appends. For example, a read of [1, 2] shows that the transaction that appended 1 preceded
the one that appended 2. In a valid history, every read of a key is a prefix of the key's *longest read*, which
therefore gives the whole known order. Committed appends that the longest read lacks come after all of its elements.

Transaction B depends on transaction A in one of three ways:
- ww (write-write): B appended after A's append.
- wr (write-read): B read a list that ends with A's append.
- rw (read-write): A read a list that did not yet have B's append.
"""

from collections import Counter
from collections.abc import Hashable, Iterable
from itertools import pairwise
from typing import Any

from cluster.check.workloads.result import AnomalyLog, Basis
from cluster.check.workloads.txn.graph import RW, WR, WW, EdgeLabel, Graph
from cluster.check.workloads.txn.transactions import KeyHistory, Read, Transaction
from cluster.check.workloads.txn.versions import UnorderedWrites, check_final_write, check_lost_updates, check_origin
from cluster.check.workloads.values import value_of


def observed_elements(history: KeyHistory) -> Iterable[Hashable]:
    """Return the elements of the key's longest read. In a valid history, no read has any other element."""
    return max((read.value for read in history.reads), key=len, default=())


def analyze_list(history: KeyHistory, graph: Graph, log: AnomalyLog) -> UnorderedWrites:
    """Report the anomalies of one key, and add its dependencies to the graph. Return the appends of unknown order."""
    if not history.reads:
        return UnorderedWrites(history.committed_writers(), {})
    longest = max(history.reads, key=lambda read: len(read.value))
    has_duplicates = _check_elements(history, longest, log)
    readers_by_length: dict[int, list[Transaction]] = {}
    for read in history.reads:
        is_prefix = read.value == longest.value[: len(read.value)]
        if not is_prefix:
            _report_incompatible(history.key, read, longest, log)
            _check_elements(history, read, log)
        if _add_read_dependency(history, read, graph, log) and is_prefix:
            readers_by_length.setdefault(len(read.value), []).append(read.reader)
    _check_own_appends(history, log)
    check_lost_updates(history, _to_json, log)
    if has_duplicates:
        return UnorderedWrites([], {})
    _add_observed_order(history, longest, readers_by_length, graph)
    unobserved = _add_unobserved_order(history, longest, readers_by_length.get(len(longest.value), []), graph)
    return UnorderedWrites(unobserved, {})


def _to_json(elements: Iterable[Hashable]) -> list[Any]:
    return [value_of(element) for element in elements]


def _check_elements(history: KeyHistory, read: Read, log: AnomalyLog) -> bool:
    """Report the elements of a read that are duplicated, reordered, never written, or from a failed transaction.

    Return whether the read has duplicates, in which case it gives no usable order of the appends.
    """
    key = history.key
    reader = read.reader.operation
    if len(set(read.value)) < len(read.value):
        element = Counter(read.value).most_common(1)[0][0]
        log.add_once(key, "duplicate", reader, key=value_of(key), element=value_of(element))
        return True
    appends_seen: dict[Transaction, int] = {}
    for element in read.value:
        writer = check_origin(history, element, read.reader, log)
        if writer is None:
            continue
        seen = appends_seen.get(writer, 0)
        appends_seen[writer] = seen + 1
        expected = writer.writes[key][seen]
        if element != expected:
            details = {"key": value_of(key), "element": value_of(element), "missing": value_of(expected)}
            log.add_once(key, "reordered-appends", writer.operation, reader, **details)
    return False


def _report_incompatible(key: Hashable, read: Read, longest: Read, log: AnomalyLog) -> None:
    pairs = enumerate(zip(read.value, longest.value, strict=False))
    index, elements = next((index, pair) for index, pair in pairs if pair[0] != pair[1])
    details = {"key": value_of(key), "index": index, "elements": _to_json(elements)}
    log.add_once(key, "incompatible-order", read.reader.operation, longest.reader.operation, **details)


def _check_own_appends(history: KeyHistory, log: AnomalyLog) -> None:
    """Report the anomalies within a transaction: `future-read`, `internal` and `non-repeatable-read`."""
    key = history.key
    previous: Read | None = None
    for read in history.reads:
        reader = read.reader
        appends = reader.writes.get(key, [])
        earlier = tuple(appends[: read.prior_write_count])
        later = set(appends[read.prior_write_count :])
        if later and not later.isdisjoint(read.value):
            element = next(element for element in read.value if element in later)
            log.add_once((key, reader), "future-read", reader.operation, key=value_of(key), element=value_of(element))
            continue
        if earlier and read.value[-len(earlier) :] != earlier:
            details = {"key": value_of(key), "value": _to_json(read.value), "own_writes": _to_json(earlier)}
            log.add_once((key, reader), "internal", reader.operation, **details)
            continue
        if previous is not None and previous.reader is reader:
            expected = previous.value + earlier[previous.prior_write_count :]
            if read.value != expected:
                values = [_to_json(previous.value), _to_json(read.value)]
                log.add("non-repeatable-read", reader.operation, key=value_of(key), values=values)
        previous = read


def _add_read_dependency(history: KeyHistory, read: Read, graph: Graph, log: AnomalyLog) -> bool:
    """Add the wr dependency of a read.

    Return True if the list is empty, or if it ends with a committed transaction's last append to this key.
    """
    if not read.value:
        return True
    element = read.value[-1]
    writer = history.writers.get(element)
    if writer is None or not writer.is_committed:
        return False
    graph.add_edge(writer.node, read.reader.node, WR, EdgeLabel(history.key, element, element))
    return check_final_write(history.key, element, writer, read.reader, log)


def _committed_appends(history: KeyHistory, read: Read) -> list[tuple[int, Hashable, Transaction]]:
    """Return the index, element and writer of each committed append in a read."""
    return [
        (index, element, writer)
        for index, element in enumerate(read.value)
        if (writer := history.writers.get(element)) is not None and writer.is_committed
    ]


def _add_observed_order(
    history: KeyHistory, longest: Read, readers_by_length: dict[int, list[Transaction]], graph: Graph
) -> None:
    """Add the ww and rw dependencies that follow from the order of the elements in the longest read."""
    key = history.key
    appends = _committed_appends(history, longest)
    for (_, earlier, before), (_, later, after) in pairwise(appends):
        graph.add_edge(before.node, after.node, WW, EdgeLabel(key, earlier, later, Basis.LIST_ORDER, longest.reader))
    for index, element, writer in appends:
        if index in readers_by_length:
            label = EdgeLabel(key, longest.value[index - 1] if index else None, element, Basis.NOT_IN_LIST)
            for reader in readers_by_length[index]:
                graph.add_edge(reader.node, writer.node, RW, label)


def _add_unobserved_order(
    history: KeyHistory, longest: Read, readers: list[Transaction], graph: Graph
) -> list[Transaction]:
    """Add the dependencies of the committed appends that the longest read lacks, and return their writers.

    `readers` are the transactions that read the same list as `longest`.
    """
    key = history.key
    observed = set(longest.value)
    writers = [writer for writer in history.committed_writers() if writer.writes[key][-1] not in observed]
    # These writers come after the writer of the longest read's last element, and after `readers`.
    for _, element, last_writer in _committed_appends(history, longest)[-1:]:
        for missing, writer in history.writers.items():
            if writer.is_committed and missing not in observed:
                label = EdgeLabel(key, element, missing, Basis.NOT_IN_LIST, longest.reader)
                graph.add_edge(last_writer.node, writer.node, WW, label)
    last_element = longest.value[-1] if longest.value else None
    graph.add_anti_dependencies(readers, writers, EdgeLabel(key, last_element, None, Basis.NOT_IN_LIST))
    return writers
