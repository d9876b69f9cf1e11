"""Puts the entries of a history file into real-time order, which the linearizability checker requires.

The sort field is `index` if any entry has one, and otherwise the time. If some entries lack the sort field, the history
cannot be sorted. It is then accepted only if the entries that do have the field are already in order.
"""

from itertools import pairwise
from operator import attrgetter

from cluster.check.formats.entry import HistoryEntry, Malformed


def sort_entries(entries: list[HistoryEntry]) -> list[HistoryEntry]:
    """Sort the list in place and return it.

    Raise `Malformed` for a duplicate index, or if the entries are out of order and some lack the sort field.
    """
    if any(entry.index is not None for entry in entries):
        _sort_by_index(entries)
    else:
        _sort_by_time(entries)
    return entries


def _sort_by_index(entries: list[HistoryEntry]) -> None:
    indexes = [entry.index for entry in entries]
    if None in indexes:
        _require_file_order(entries, indexes, "index")
        return
    entries.sort(key=attrgetter("index"))
    for before, entry in pairwise(entries):
        if before.index == entry.index:
            raise Malformed(
                entry.line,
                f"duplicate index {entry.index}: each record needs its own index, "
                "including the two records of one operation",
            )


def _sort_by_time(entries: list[HistoryEntry]) -> None:
    times = [entry.time_ns for entry in entries]
    if None in times:
        _require_file_order(entries, times, "time")
    elif any(time != times[0] for time in times):  # a constant time says nothing about the order
        entries.sort(key=attrgetter("time_ns"))
        _overlap_simultaneous_entries(entries)


def _require_file_order(entries: list[HistoryEntry], sort_values: list[int | None], field_name: str) -> None:
    """Raise `Malformed` if the entries need sorting, which is impossible because some lack the sort field."""
    present = [value for value in sort_values if value is not None]
    if any(before > after for before, after in pairwise(present)):
        raise Malformed(
            entries[sort_values.index(None)].line,
            f"record has no {field_name}, which is needed to sort the records: add it, or remove it from all records",
        )


def is_in_order(previous: HistoryEntry, entry: HistoryEntry) -> bool:
    """Return whether two adjacent entries are strictly in order, so that no sorting is needed."""
    if entry.index is not None and previous.index is not None:
        return previous.index < entry.index
    if entry.time_ns is not None and previous.time_ns is not None:
        return entry.index is previous.index and previous.time_ns < entry.time_ns
    return entry.index is previous.index and entry.time_ns is previous.time_ns


def _overlap_simultaneous_entries(entries: list[HistoryEntry]) -> None:
    """Put invocations first among entries with the same time, so that a tie counts as an overlap."""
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
    delayed_processes: set[str | None] = set()
    for entry in simultaneous:
        if entry.kind == "invoke" and entry.process not in delayed_processes:
            first.append(entry)
        else:
            later.append(entry)
            delayed_processes.add(entry.process)
    return first + later
