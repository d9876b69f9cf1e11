"""Implements the functions of metric expressions (`scenarios.spec.expressions`), one record at a time.

A `Term` is one function with its arguments. For example,

    lacking ledger/shop:placed by order in ledger/payd:charged

counts the orders that were placed but not charged. Its function is `lacking`, and its *main source* is the `placed`
records in the shop's ledger. It groups them by their `order` field, and looks for each group in the *other source*, the
payment service's `charged` records.
"""

from collections import Counter, defaultdict
from collections.abc import Callable
from typing import Any

import msgspec

from scenarios.spec.expressions import FilteredSource, Term
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER, evaluate_test, format_value, record_field

NS_PER_S = 1_000_000_000
Value = float | None  # a metric's value, or None while it is undefined


class SourceRecord(msgspec.Struct, frozen=True):
    """One record with its timestamp and origin: `ledger/payd.jsonl` has the folder `ledger` and the process `payd`."""

    at_ns: int
    folder: str
    process: str
    kind: str
    line: dict[str, Any]


def wrap_record(folder: str, process: str, line: dict[str, Any]) -> SourceRecord:
    """Wrap a decoded line of a process's ledger, history or trace."""
    return SourceRecord(
        line.get("mono_ns", line.get("time", 0)), folder, process, str(line.get(KIND_FIELD_BY_FOLDER[folder], "")), line
    )


def matches_source(filtered: FilteredSource, record: SourceRecord) -> bool:
    """Return whether a record belongs to a source and meets its conditions."""
    source = filtered.source
    if (source.folder, source.kind) != (record.folder, record.kind) or source.name not in ("", record.process):
        return False
    return all(
        evaluate_test(condition.test, record_field(record.line, condition.field)) for condition in filtered.where
    )


class TermEvaluator:
    """Base class that computes one term, a record at a time. `began_ns` is the start of the workload."""

    def __init__(self, term: Term, began_ns: int) -> None:
        self.term = term
        self.began_ns = began_ns

    def add(self, record: SourceRecord) -> None:
        """Pass a record to `add_main` or `add_other` if it belongs to one of the term's sources."""
        if matches_source(self.term.source, record):
            self.add_main(record)
        for other in self.term.other_sources:
            if matches_source(other, record):
                self.add_other(record)

    def add_main(self, record: SourceRecord) -> None:
        """Process a record from the term's main source."""
        raise NotImplementedError

    def add_other(self, record: SourceRecord) -> None:
        """Process a record from one of the sources that the term compares against."""
        raise NotImplementedError

    def value(self, now_ns: int) -> Value:
        """Return the current value, or None while it is undefined."""
        raise NotImplementedError

    def group_key(self, record: SourceRecord) -> str:
        """Return the record's group: its values of the fields that the term groups by (`Term.group_by`)."""
        return " ".join(format_value(record_field(record.line, name)) for name in self.term.group_by)


class _RunningTotals(TermEvaluator):
    """Computes the functions that need only running totals.

    - `count`: the number of records.
    - `sum`, `newest`: the sum or the latest value of a numeric field.
    - `silence`: the seconds since the last record, or since the workload began if there is none.
    - `share`: the number of records as a percentage of the number in another source.
    """

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.count = 0
        self.others = 0
        self.sum = 0.0
        self.last_ns = began_ns
        self.newest: Value = None

    def add_main(self, record: SourceRecord) -> None:
        self.count += 1
        self.last_ns = max(self.last_ns, record.at_ns)
        found = record_field(record.line, self.term.field) if self.term.field else None
        if isinstance(found, int | float):
            self.sum += found
            self.newest = found

    def add_other(self, record: SourceRecord) -> None:
        self.others += 1

    def value(self, now_ns: int) -> Value:
        match self.term.function:
            case "sum":
                return self.sum
            case "newest":
                return self.newest
            case "silence":
                return (now_ns - self.last_ns) / NS_PER_S
            case "share":
                return 100 * self.count / self.others if self.others else None
        return self.count


class _GroupCounts(TermEvaluator):
    """Groups records to compute `most` (the largest group's size) or `surplus` (all but one record of each group)."""

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.counts: Counter[str] = Counter()

    def add_main(self, record: SourceRecord) -> None:
        self.counts[self.group_key(record)] += 1

    def value(self, now_ns: int) -> Value:
        if self.term.function == "most":
            return max(self.counts.values(), default=0)
        return self.counts.total() - len(self.counts)


class _Disagreements(TermEvaluator):
    """Computes `distinct`: the number of groups in which processes disagree on the latest value of a field."""

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.newest: dict[str, dict[str, str]] = defaultdict(dict)

    def add_main(self, record: SourceRecord) -> None:
        found = record_field(record.line, self.term.field)
        # A value belongs to the process that wrote the record, unless the record names another process in a field
        # called "by".
        self.newest[self.group_key(record)][format_value(record_field(record.line, "by") or record.process)] = (
            format_value(found)
        )

    def value(self, now_ns: int) -> Value:
        return sum(len({*values.values()}) > 1 for values in self.newest.values())


class _OutstandingKeys(TermEvaluator):
    """Tracks the keys, such as order IDs, that occur in the main source but not yet in any of the other sources.

    The function `lacking` counts the keys that have been outstanding for at least `Term.after_s`. The function `oldest`
    returns the age in seconds of the oldest outstanding key.
    """

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.outstanding_since_ns: dict[str, int] = {}
        self.completed: set[str] = set()

    def add_main(self, record: SourceRecord) -> None:
        if (key := self.group_key(record)) not in self.completed:
            self.outstanding_since_ns.setdefault(key, record.at_ns)

    def add_other(self, record: SourceRecord) -> None:
        self.completed.add(self.group_key(record))
        self.outstanding_since_ns.pop(self.group_key(record), None)

    def value(self, now_ns: int) -> Value:
        if self.term.function == "oldest":
            return (now_ns - min(self.outstanding_since_ns.values(), default=now_ns)) / NS_PER_S
        return sum(now_ns - at_ns >= self.term.after_s * NS_PER_S for at_ns in self.outstanding_since_ns.values())


class _StaleReads(TermEvaluator):
    """Computes `stale`: the number of reads that returned a lower value than one written before the read was sent."""

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.known: dict[str, float] = {}
        self.known_at_request: dict[tuple[str, Any], dict[str, float]] = {}
        self.count = 0

    def add(self, record: SourceRecord) -> None:
        # Note the writes so far when a request is sent, because a read need not see a concurrent write.
        if record.folder == "history" and record.kind == "invoke":
            self.known_at_request[record.process, record.line.get("index")] = dict(self.known)
        super().add(record)

    def add_main(self, record: SourceRecord) -> None:
        found = record_field(record.line, self.term.field)
        known = self.known_at_request.pop((record.process, record.line.get("index")), self.known)
        self.count += isinstance(found, int | float) and found < known.get(self.group_key(record), found)

    def add_other(self, record: SourceRecord) -> None:
        found = record_field(record.line, self.term.field)
        if isinstance(found, int | float):
            self.known[self.group_key(record)] = max(found, self.known.get(self.group_key(record), found))

    def value(self, now_ns: int) -> Value:
        return self.count


EVALUATOR_BY_FUNCTION: dict[str, Callable[[Term, int], TermEvaluator]] = {
    "count": _RunningTotals,
    "sum": _RunningTotals,
    "newest": _RunningTotals,
    "silence": _RunningTotals,
    "share": _RunningTotals,
    "most": _GroupCounts,
    "surplus": _GroupCounts,
    "distinct": _Disagreements,
    "lacking": _OutstandingKeys,
    "oldest": _OutstandingKeys,
    "stale": _StaleReads,
}
