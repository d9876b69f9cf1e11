"""The order of a history's entries.

Law 1: it is that of `index` where all records have one, else of `time` where all have one and they differ, else of the text.
Law 2: records of one clock tick are taken to overlap as far as each process's own order allows.
Law 3: a record without what orders the others is refused, unless the others stand in order anyway.
"""

from __future__ import annotations

from itertools import pairwise
from operator import attrgetter

from cluster.check.formats.entry import HistoryEntry, Malformed


def sorted_entries(entries: list[HistoryEntry]) -> list[HistoryEntry]:
    """The same list, sorted. Raises `Malformed` for an index used twice, and for a record that might belong anywhere."""
    if _all_have("index", entries):
        entries.sort(key=attrgetter("index"))
        for before, entry in pairwise(entries):
            if before.index == entry.index:
                raise Malformed(
                    entry.line,
                    f"duplicate index {entry.index}: each record needs its own index, including the two records of one operation",
                )
    elif (
        all(entry.index is None for entry in entries)
        and _all_have("time_ns", entries)
        and _have_different_times(entries)
    ):
        entries.sort(key=attrgetter("time_ns"))
        _let_same_time_overlap(entries)
    return entries


def follows_plainly(before: HistoryEntry, entry: HistoryEntry) -> bool:
    """Whether they stand in order by all that both tell, so that nobody need look at the whole."""
    if entry.index is not None and before.index is not None:
        return before.index < entry.index
    if entry.time_ns is not None and before.time_ns is not None:
        return entry.index is before.index and before.time_ns < entry.time_ns
    return entry.index is before.index and entry.time_ns is before.time_ns


def _have_different_times(entries: list[HistoryEntry]) -> bool:
    return any(entry.time_ns != entries[0].time_ns for entry in entries)


def _all_have(field: str, entries: list[HistoryEntry]) -> bool:
    """Where only some have it, the text has the order, and they must agree with it (Law 3)."""
    told = list(map(attrgetter(field), entries))
    if None not in told:
        return bool(told)
    having = [value for value in told if value is not None]
    if any(before > after for before, after in pairwise(having)):
        name = field.removesuffix("_ns")
        raise Malformed(
            entries[told.index(None)].line,
            f"record has no {name}, which is needed to sort the records: add it, or remove it from all records",
        )
    return False


def _let_same_time_overlap(entries: list[HistoryEntry]) -> None:
    """Law 2, in place."""
    start = 0
    for place in range(1, len(entries) + 1):
        if place == len(entries) or entries[place].time_ns != entries[start].time_ns:
            if place - start > 1:
                entries[start:place] = _invocations_first(entries[start:place])
            start = place


def _invocations_first(tick: list[HistoryEntry]) -> list[HistoryEntry]:
    """What begins comes before what ends, unless it is the same process's next operation."""
    first: list[HistoryEntry] = []
    later: list[HistoryEntry] = []
    busy: set[str | None] = set()
    for entry in tick:
        if entry.kind == "invoke" and entry.process not in busy:
            first.append(entry)
        else:
            later.append(entry)
            busy.add(entry.process)
    return first + later
