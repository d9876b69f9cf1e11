"""Puts the entries of a history file into real-time order, which the linearizability checker requires.

The first rule that applies determines the order:
- If every entry has an `index`, entries are sorted by index.
- If no entry has an `index`, every entry has a time, and the times are not all equal, entries are sorted by time. Among
  entries with the same time, invocations come first, but each process keeps its own order.
- Otherwise, entries keep their order in the file.

If only some entries have the sort field (index or time), the values that are present must already be in order.
Otherwise the history is rejected.
"""

from __future__ import annotations

from itertools import pairwise
from operator import attrgetter

from cluster.check.formats.entry import HistoryEntry, Malformed


def sort_entries(entries: list[HistoryEntry]) -> list[HistoryEntry]:
    """Sort the list in place and return it. Raise `Malformed` for a duplicate index or a missing sort field."""
    if _all_have_field("index", entries):
        entries.sort(key=attrgetter("index"))
        for before, entry in pairwise(entries):
            if before.index == entry.index:
                raise Malformed(
                    entry.line,
                    f"duplicate index {entry.index}: each record needs its own index, "
                    "including the two records of one operation",
                )
    elif (
        all(entry.index is None for entry in entries)
        and _all_have_field("time_ns", entries)
        and _have_different_times(entries)
    ):
        entries.sort(key=attrgetter("time_ns"))
        _overlap_simultaneous_entries(entries)
    return entries


def is_in_order(previous: HistoryEntry, entry: HistoryEntry) -> bool:
    """Return whether two adjacent entries are strictly in order, so that no sorting is needed."""
    if entry.index is not None and previous.index is not None:
        return previous.index < entry.index
    if entry.time_ns is not None and previous.time_ns is not None:
        return entry.index is previous.index and previous.time_ns < entry.time_ns
    return entry.index is previous.index and entry.time_ns is previous.time_ns


def _have_different_times(entries: list[HistoryEntry]) -> bool:
    return any(entry.time_ns != entries[0].time_ns for entry in entries)


def _all_have_field(field: str, entries: list[HistoryEntry]) -> bool:
    """Return whether every entry has `field`. Raise `Malformed` if only some have it and they are out of order."""
    values = list(map(attrgetter(field), entries))
    if None not in values:
        return bool(values)
    present = [value for value in values if value is not None]
    if any(before > after for before, after in pairwise(present)):
        name = field.removesuffix("_ns")
        raise Malformed(
            entries[values.index(None)].line,
            f"record has no {name}, which is needed to sort the records: add it, or remove it from all records",
        )
    return False


def _overlap_simultaneous_entries(entries: list[HistoryEntry]) -> None:
    """Reorder each run of entries with equal times, in place, to maximize concurrency."""
    start = 0
    for index in range(1, len(entries) + 1):
        if index == len(entries) or entries[index].time_ns != entries[start].time_ns:
            if index - start > 1:
                entries[start:index] = _invocations_first(entries[start:index])
            start = index


def _invocations_first(simultaneous: list[HistoryEntry]) -> list[HistoryEntry]:
    """Move invocations before completions, preserving the order within each process."""
    first: list[HistoryEntry] = []
    later: list[HistoryEntry] = []
    busy: set[str | None] = set()
    for entry in simultaneous:
        if entry.kind == "invoke" and entry.process not in busy:
            first.append(entry)
        else:
            later.append(entry)
            busy.add(entry.process)
    return first + later
