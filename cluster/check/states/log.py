"""`StateLog`: a node's Raft log, built from reports of the whole log or of its changes.

[1, 1, {"term": 2, "op": "x"}]     The whole log, from index 1. An entry is a term, or an object that has one.
[{"term": 2, "index": 21}]         The whole log, from the index that its first entry has.
{"from": 7, "entries": [3]}        Replaces the entries from index 7 on.
{"first": 21, "entries": [3]}      The whole log. The entries before index 21 are in a snapshot.
{"first": 21}                      Discards the entries before index 21.
"""

import zlib
from functools import cached_property
from itertools import groupby
from typing import Any, Final

import msgspec

from cluster.telemetry.event_types.reported_state import SHOWN_ENTRIES_MAX, SHOWN_ENTRY_CHARS_MAX, ReportedLog
from cluster.telemetry.events import TermRun
from cluster.text.phrases import shorten

ENTRIES_MAX: Final = 10_000  # older entries count as compacted
ENTRY_BYTES_MAX: Final = 4_096  # a larger entry is reduced to its term, its index and a checksum
NUMBER_MAX: Final = 2**62
_RUNS_MAX: Final = 64
_REPORT_KEYS: Final = ("first", "from", "entries")

_encode_sorted = msgspec.json.Encoder(order="sorted").encode


class InvalidState(Exception):
    """A state line or one of its fields is malformed. The text says how."""


def format_value(value: Any, chars_max: int = 60) -> str:
    """Return a value's JSON text, which ends with "…" if it was truncated."""
    return shorten(msgspec.json.encode(value).decode(), chars_max)


def is_number(value: Any, lowest: int = 0) -> bool:
    return type(value) is int and lowest <= value < NUMBER_MAX


def have_conflict(one: Any, other: Any) -> bool:
    """Return whether two copies of an entry hold different commands.

    Programs keep notes in their entries, such as a `committed` flag, or a client that only the leader knows. Flags, and
    fields that one copy lacks or has as null, therefore do not count.
    """
    if not isinstance(one, dict) or not isinstance(other, dict) or one == other:
        return False
    for name, value in one.items():
        pair = (value, other.get(name))
        if all(isinstance(each, dict) for each in pair):
            if have_conflict(*pair):
                return True
        elif pair[0] != pair[1] and not any(isinstance(each, bool | None) for each in pair):
            return True
    return False


class StateLog(msgspec.Struct, frozen=True, dict=True):
    """The entries from `first_index` on, and their terms. The lists are shared, and never modified."""

    first_index: int = 1
    entries: list[Any] = []
    terms: list[int] = []

    @property
    def last_index(self) -> int:
        return self.first_index + len(self.terms) - 1

    @cached_property
    def runs(self) -> tuple[TermRun, ...]:
        runs = []
        index = self.first_index
        for term, group in groupby(self.terms):
            runs.append(TermRun(index, term))
            index += len(list(group))
        return tuple(runs[-_RUNS_MAX:])

    def holds(self, index: int) -> bool:
        return self.first_index <= index <= self.last_index

    def term(self, index: int) -> int:
        return self.terms[index - self.first_index]

    def entry(self, index: int) -> Any:
        return self.entries[index - self.first_index]

    @property
    def is_indexed(self) -> bool:
        """Whether the entries have their own index."""
        return bool(self.entries) and _find_key(self.entries[0], "index") is not None

    @property
    def starts_with_placeholder(self) -> bool:
        """Whether entry 1 has term 0, and does not itself claim to have that index."""
        return self.holds(1) and not self.term(1) and not _find_key(self.entry(1), "index")

    def is_stub(self, index: int) -> bool:
        """Return whether an entry may only mark the end of a snapshot, as the first of many compacted logs does."""
        entry = self.entry(index)
        if index != self.first_index or (index == 1 and not self.is_indexed) or not isinstance(entry, dict):
            return False
        return not any(value for name, value in entry.items() if name.lower() not in ("term", "index"))

    def find_deleted(self, later: StateLog) -> range:
        """Return the indexes of the entries that `later` has deleted or replaced, but not compacted."""
        start = max(self.first_index, later.first_index)
        index = start + _count_common(
            self.entries[start - self.first_index :], later.entries[start - later.first_index :]
        )
        while self.holds(index) and later.holds(index) and self.term(index) == later.term(index):
            if have_conflict(self.entry(index), later.entry(index)) and not later.is_stub(index):
                break
            index += 1
        return range(index, self.last_index + 1)

    def describe_change(self, earlier: StateLog) -> ReportedLog:
        deleted = earlier.find_deleted(self)
        changed_index = deleted.start if deleted or deleted.start <= self.last_index else 0
        added = self.entries[deleted.start - self.first_index :][:SHOWN_ENTRIES_MAX]
        texts = tuple(format_value(entry, SHOWN_ENTRY_CHARS_MAX) for entry in added)
        return ReportedLog(self.first_index, self.last_index, self.runs, changed_index, len(deleted), texts)


def update_log(log: StateLog | None, report: Any) -> StateLog:
    """Return the log after a report. `log` is None if it is unknown. Raise `InvalidState` for a malformed report."""
    first, start, entries = _parse_report(report)
    if entries is None:
        return _compact(log or StateLog(), first or 1)
    if start is None:
        start = first = first or 1
    if log is None or start < log.first_index or (first == start and start > log.last_index):
        log = StateLog(start)
    log = _compact(log, min(first or 1, start))
    if start > log.last_index + 1:
        raise InvalidState(f'"from" is {start}, but the log ends at {log.last_index}; after a snapshot, report "first"')
    # Most of a whole log is unchanged, and only the rest needs to be validated.
    common = _count_common(log.entries[start - log.first_index :], entries)
    kept = start - log.first_index + common
    terms = [_read_term(entry, index) for index, entry in enumerate(entries[common:], start + common)]
    added = [*map(_reduce_entry, entries[common:], terms, strict=True)]
    log = StateLog(log.first_index, log.entries[:kept] + added, log.terms[:kept] + terms)
    return _compact(log, max(first or 1, log.last_index + 1 - ENTRIES_MAX))


def _parse_report(report: Any) -> tuple[int | None, int | None, list[Any] | None]:
    """Return the values of "first", "from" and "entries"."""
    if isinstance(report, list):
        if report and _is_placeholder(report[0]):
            report = report[1:]
        index = _find_key(report[0], "index") if report else 1
        return index if is_number(index, 1) else 1, None, report
    if not isinstance(report, dict) or not report or not report.keys() <= set(_REPORT_KEYS):
        raise InvalidState(f'expected a list, or "entries" with "from" or "first", got {format_value(report)}')
    first, start, entries = map(report.get, _REPORT_KEYS)
    for name, index in (("first", first), ("from", start)):
        if index is not None and not is_number(index, 1):
            raise InvalidState(f'"{name}" must be an index from 1, not {format_value(index)}')
    if not isinstance(entries, list | None):
        raise InvalidState(f'"entries" must be a list, not {format_value(entries)}')
    # Go encodes an empty slice as null.
    return first, start, [] if entries is None and (start or "entries" in report) else entries


def _is_placeholder(entry: Any) -> bool:
    """Return whether a list's first item only makes the first real entry `log[1]`."""
    return entry is None or (_find_key(entry, "index") == 0 and _find_key(entry, "term") in (0, -1))


def _compact(log: StateLog, first_index: int) -> StateLog:
    count = first_index - log.first_index
    return StateLog(first_index, log.entries[count:], log.terms[count:]) if count > 0 else log


def _count_common(one: list[Any], other: list[Any]) -> int:
    """Return the length of the longest common prefix."""
    length = min(len(one), len(other))
    if one[:length] == other[:length]:
        return length
    return next(index for index in range(length) if one[index] != other[index])


def _find_key(entry: Any, name: str) -> Any:
    return entry.get(name, entry.get(name.title())) if isinstance(entry, dict) else None


def _read_term(entry: Any, index: int) -> int:
    term = _find_key(entry, "term") if isinstance(entry, dict) else entry
    if not is_number(term, -1):
        advice = "; report only its term, as in [entry[0] for entry in log]" if isinstance(entry, list) else ""
        raise InvalidState(f'entry {index} must be a term, or an object with "term", not {format_value(entry)}{advice}')
    return max(0, int(term))


def _reduce_entry(entry: Any, term: int) -> Any:
    if len(_encode_sorted(entry)) <= ENTRY_BYTES_MAX:
        return entry
    command = {
        name: value for name, value in entry.items() if not isinstance(value, bool | None)
    }  # see `have_conflict`
    index = _find_key(entry, "index")
    return {"term": term, "checksum": zlib.crc32(_encode_sorted(command))} | (
        {"index": index} if is_number(index) else {}
    )
