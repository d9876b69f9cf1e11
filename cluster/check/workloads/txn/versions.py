"""The per-key checks that the `list_append` and `rw_register` analyses share.

The checks report anomalies by adding them to an `AnomalyLog`.
"""

from collections.abc import Callable, Hashable
from typing import Any, NamedTuple

from cluster.check.workloads.result import AnomalyLog
from cluster.check.workloads.txn.transactions import KeyHistory, Transaction
from cluster.check.workloads.values import value_of


class UnorderedWrites(NamedTuple):
    """The committed writes to one key whose order the reads do not fully reveal.

    Attributes:
        writers: The transactions that made these writes.
        readers: Maps each writer to the transactions that read its version. The entry for None lists the transactions
            that read the key's initial state.
    """

    writers: list[Transaction]
    readers: dict[Transaction | None, list[Transaction]]


def check_origin(history: KeyHistory, value: Hashable, reader: Transaction, log: AnomalyLog) -> Transaction | None:
    """Return the transaction that wrote a value that `reader` read.

    If no transaction wrote the value, report the anomaly `never-written`. If the writer failed, report the anomaly
    `G1a` (aborted read). Return None in both cases.
    """
    writer = history.writers.get(value)
    if writer is not None and writer.operation.outcome != "fail":
        return writer
    details = {"key": value_of(history.key), "element": value_of(value)}
    if writer is None:
        log.add_once((history.key, value), "never-written", reader.operation, **details)
    else:
        log.add_once((history.key, value), "G1a", writer.operation, reader.operation, **details)
    return None


def check_final_write(
    key: Hashable, value: Hashable, writer: Transaction, reader: Transaction, log: AnomalyLog
) -> bool:
    """Return whether `value`, which `reader` read, is the last value that `writer` wrote to the key.

    If it is not, report the anomaly `G1b` (intermediate read), unless the reader is the writer.
    """
    final = writer.writes[key][-1]
    if value != final and reader is not writer:
        details = {"key": value_of(key), "element": value_of(value), "final": value_of(final)}
        log.add("G1b", writer.operation, reader.operation, **details)
    return value == final


def check_lost_updates(history: KeyHistory, to_json: Callable[[Any], Any], log: AnomalyLog) -> None:
    """Report the anomaly `lost-update` for each value that two transactions read before they wrote the key."""
    key = history.key
    first_updaters: dict[Hashable, Transaction] = {}
    for read in history.reads:
        if read.prior_write_count == len(read.reader.writes.get(key, ())):
            continue
        first = first_updaters.setdefault(read.value, read.reader)
        if first is not read.reader:
            details = {"key": value_of(key), "value": to_json(read.value)}
            log.add_once((key, read.value), "lost-update", first.operation, read.reader.operation, **details)
