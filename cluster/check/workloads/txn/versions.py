"""The per-key checks that `list_append` and `rw_register` share. A *version* is a committed value of a key."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import NamedTuple

from cluster.check.workloads.result import AnomalyLog
from cluster.check.workloads.txn.transactions import KeyHistory, Transaction
from cluster.check.workloads.values import value_of


class UnorderedWrites(NamedTuple):
    """The committed writers of a key whose order the graph may not determine.

    Attributes:
        readers: The transactions that read each writer's version. None stands for the version before all of them.
    """

    writers: list[Transaction]
    readers: dict[Transaction | None, list[Transaction]]


def check_origin(history: KeyHistory, value: Hashable, reader: Transaction, log: AnomalyLog) -> Transaction | None:
    """Return the writer of a value that was read. If there is none or it failed, report that and return None."""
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
    """Return whether a value that was read is its writer's last write to the key. Otherwise, report G1b."""
    final = writer.writes[key][-1]
    if value != final:
        details = {"key": value_of(key), "element": value_of(value), "final": value_of(final)}
        log.add("G1b", writer.operation, reader.operation, **details)
    return value == final


def check_lost_update(key: Hashable, version: object, readers: Sequence[Transaction], log: AnomalyLog) -> None:
    """Report two transactions that read the same version of a key and then both wrote the key."""
    updaters = [reader for reader in dict.fromkeys(readers) if key in reader.writes]
    if len(updaters) > 1:
        log.add("lost-update", updaters[0].operation, updaters[1].operation, key=value_of(key), value=version)
