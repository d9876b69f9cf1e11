"""Computes metrics from the records of an incident run, and decides when the spec's alert rules fire.

An alert rule tests a metric expression, whose syntax `scenarios.spec.alerts` defines. For example, this one counts the
orders that were placed but not charged:

    lacking ledger/shop:placed by order in ledger/payd:charged

Such a call of a function (`lacking`) is a term, and an expression is one term or a difference of terms. A term reads
the records of a main source (`ledger/shop:placed`), and may compare them with other sources (`ledger/payd:charged`).

A `Metric` computes one term, and an `AlertEvaluator` combines the terms of one rule. Both receive records one at a
time. To evaluate a finished run, its records are replayed in time order, and the rules are checked ten times a second.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from heapq import merge
from typing import Any

import msgspec

from scenarios.records import Records, RecordsDamaged
from scenarios.records.outcome import AlertFired
from scenarios.spec.alerts import Alert
from scenarios.spec.expressions import ConditionedSource, Term, parse_terms
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER, Source, evaluate_test, field, format_value

EVALUATION_INTERVAL_NS = 100_000_000
NS_PER_S = 1_000_000_000
Value = float | None  # a metric's value, or None while it is undefined


class SourceRecord(msgspec.Struct, frozen=True):
    """One record with its timestamp and origin: `ledger/payd.jsonl` has the folder `ledger` and the process `payd`."""

    at_ns: int
    folder: str
    process: str
    kind: str
    line: dict[str, Any]


class Metric:
    """Base class that computes one term, a record at a time. `began_ns` is the start of the workload."""

    def __init__(self, term: Term, began_ns: int) -> None:
        self.term = term
        self.began_ns = began_ns

    def add(self, record: SourceRecord) -> None:
        """Pass a record to `add_primary` or `add_other` if it belongs to one of the term's sources."""
        if matches_source(self.term.of, record):
            self.add_primary(record)
        for other in self.term.others:
            if matches_source(other, record):
                self.add_other(record)

    def add_primary(self, record: SourceRecord) -> None:
        """Process a record from the term's main source."""
        raise NotImplementedError

    def add_other(self, record: SourceRecord) -> None:
        """Process a record from one of the sources that the term compares against."""
        raise NotImplementedError

    def value(self, now_ns: int) -> Value:
        """Return the current value, or None while it is undefined."""
        raise NotImplementedError

    def group_key(self, record: SourceRecord) -> str:
        """Return the record's group: its values of the fields that the term groups by (`Term.by`)."""
        return " ".join(format_value(field(record.line, name)) for name in self.term.by)


class _RunningTotals(Metric):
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

    def add_primary(self, record: SourceRecord) -> None:
        self.count += 1
        self.last_ns = max(self.last_ns, record.at_ns)
        found = field(record.line, self.term.field) if self.term.field else None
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


class _GroupCounts(Metric):
    """Groups records to compute `most` (the largest group's size) or `surplus` (all but one record of each group)."""

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.counts: Counter[str] = Counter()

    def add_primary(self, record: SourceRecord) -> None:
        self.counts[self.group_key(record)] += 1

    def value(self, now_ns: int) -> Value:
        if self.term.function == "most":
            return max(self.counts.values(), default=0)
        return self.counts.total() - len(self.counts)


class _Disagreements(Metric):
    """Computes `distinct`: the number of groups in which processes disagree on the latest value of a field."""

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.newest: dict[str, dict[str, str]] = defaultdict(dict)

    def add_primary(self, record: SourceRecord) -> None:
        found = field(record.line, self.term.field)
        # A value belongs to the process that wrote the record, unless the record names another process in a field
        # called "by". That field is unrelated to `Term.by`.
        self.newest[self.group_key(record)][format_value(field(record.line, "by") or record.process)] = format_value(
            found
        )

    def value(self, now_ns: int) -> Value:
        return sum(len({*values.values()}) > 1 for values in self.newest.values())


class _OutstandingKeys(Metric):
    """Tracks the keys, such as order IDs, that occur in the main source but not yet in any of the other sources.

    The function `lacking` counts the keys that have been outstanding for at least `Term.after_s`. The function `oldest`
    returns the age in seconds of the oldest outstanding key.
    """

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.since: dict[str, int] = {}
        self.followed: set[str] = set()

    def add_primary(self, record: SourceRecord) -> None:
        if (key := self.group_key(record)) not in self.followed:
            self.since.setdefault(key, record.at_ns)

    def add_other(self, record: SourceRecord) -> None:
        self.followed.add(self.group_key(record))
        self.since.pop(self.group_key(record), None)

    def value(self, now_ns: int) -> Value:
        if self.term.function == "oldest":
            return (now_ns - min(self.since.values(), default=now_ns)) / NS_PER_S
        return sum(now_ns - at_ns >= self.term.after_s * NS_PER_S for at_ns in self.since.values())


class _StaleReads(Metric):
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

    def add_primary(self, record: SourceRecord) -> None:
        found = field(record.line, self.term.field)
        known = self.known_at_request.pop((record.process, record.line.get("index")), self.known)
        self.count += isinstance(found, int | float) and found < known.get(self.group_key(record), found)

    def add_other(self, record: SourceRecord) -> None:
        found = field(record.line, self.term.field)
        if isinstance(found, int | float):
            self.known[self.group_key(record)] = max(found, self.known.get(self.group_key(record), found))

    def value(self, now_ns: int) -> Value:
        return self.count


_METRIC_CLASS_BY_FUNCTION: dict[str, Callable[[Term, int], Metric]] = {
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


def matches_source(conditioned: ConditionedSource, record: SourceRecord) -> bool:
    """Return whether a record belongs to a source and meets its conditions."""
    source = conditioned.source
    if (source.folder, source.kind) != (record.folder, record.kind) or source.name not in ("", record.process):
        return False
    return all(evaluate_test(condition.test, field(record.line, condition.field)) for condition in conditioned.where)


class AlertEvaluator:
    """Evaluates one alert rule over one run. Pass it the records with `add`, and call `check` periodically.

    Args:
        began_ns: The start of the workload.
        scale: The run's time scale, the factor by which the incident's durations are multiplied.
        baseline: The metric's value in a healthy run. It is needed only if the rule has `against = "baseline"`.
    """

    def __init__(self, alert: Alert, began_ns: int, scale: float = 1.0, baseline: Value = None) -> None:
        self.alert = alert
        self._began_ns = began_ns
        self._scale = scale
        self._baseline = baseline
        terms = [msgspec.structs.replace(term, after_s=term.after_s * scale) for term in parse_terms(alert.expression)]
        self._metrics = [_METRIC_CLASS_BY_FUNCTION[term.function](term, began_ns) for term in terms]
        self._since_ns = 0
        self.fired: AlertFired | None = None
        self.latest: Value = None  # the value at the last check

    @property
    def sources(self) -> list[Source]:
        return expression_sources(self.alert.expression)

    def add(self, record: SourceRecord) -> None:
        for metric in self._metrics:
            metric.add(record)

    def metric_value(self, now_ns: int) -> Value:
        """Return the value of the metric expression, with durations divided by the run's time scale."""
        values = [metric.value(now_ns) for metric in self._metrics]
        if any(value is None for value in values):
            return None
        first, *rest = [
            value / self._scale if term.function in ("silence", "oldest") else value
            for value, term in zip(values, parse_terms(self.alert.expression), strict=True)
            if value is not None
        ]
        return first - sum(rest)

    def value(self, now_ns: int) -> Value:
        """Return the value that the rule tests: the metric, or its percent change from the baseline."""
        value = self.metric_value(now_ns)
        if value is None or not self.alert.against:
            return value
        return None if not self._baseline else 100 * (value - self._baseline) / self._baseline

    def check(self, now_ns: int, *, is_workload_over: bool = False) -> AlertFired | None:
        """Return the alert if it fires now, which happens at most once.

        A rule that compares against a baseline is evaluated only at the end of the workload (`is_workload_over`).
        """
        if self.alert.against and not is_workload_over:
            return None
        value = self.latest = self.value(now_ns)
        if self.fired is not None or value is None or not evaluate_test(self.alert.when, value):
            self._since_ns = 0
            return None
        self._since_ns = self._since_ns or now_ns
        if now_ns - self._since_ns < self.alert.lasting_s * self._scale * NS_PER_S:
            return None
        at_s = round((now_ns - self._began_ns) / NS_PER_S, 1)
        self.fired = AlertFired(self.alert.name, at_s, value, format_message(self.alert, value))
        return self.fired


def format_message(alert: Alert, value: float) -> str:
    """Fill in an alert's message with a measured value."""
    return alert.message.replace("{value}", f"{value:.1f}".removesuffix(".0"))


def find_fired_alerts(alerts: Iterable[Alert], records: Records) -> tuple[AlertFired, ...]:
    """Return the alerts that fired during a finished run, in time order. Rules that need a baseline are skipped."""
    try:
        evaluators = replay_alerts([alert for alert in alerts if not alert.against], records)
    except RecordsDamaged:
        return ()  # the verdict reports the damage
    return tuple(
        sorted(
            (evaluator.fired for evaluator in evaluators if evaluator.fired is not None), key=lambda alert: alert.at_s
        )
    )


def evaluate_metric(expression: str, records: Records) -> float:
    """Return the value of a metric expression at the end of a run, or 0 if it is undefined."""
    began_ns, ended_ns = records.workload_span_ns() or (0, 0)
    evaluator = AlertEvaluator(
        Alert(name="", expression=expression, when="", message=""), began_ns, records.params().scale
    )
    for record in _merge_records_by_time(records, evaluator.sources):
        evaluator.add(record)
    return evaluator.metric_value(ended_ns) or 0.0


def expression_sources(expression: str) -> list[Source]:
    """Return the record sources that a metric expression reads."""
    return [of.source for term in parse_terms(expression) for of in (term.of, *term.others)]


def sample_metric(
    expression: str, records: Iterable[SourceRecord], began_ns: int, times_ns: Iterable[int]
) -> tuple[Value, ...]:
    """Return the value of a metric expression at each of `times_ns`. Records and times must be in time order."""
    evaluator = AlertEvaluator(Alert(name="", expression=expression, when="", message=""), began_ns)
    waiting = iter(records)
    record = next(waiting, None)
    values = []
    for at_ns in times_ns:
        while record is not None and record.at_ns <= at_ns:
            evaluator.add(record)
            record = next(waiting, None)
        values.append(evaluator.metric_value(at_ns))
    return tuple(values)


def replay_alerts(
    alerts: Iterable[Alert], records: Records, baselines: Mapping[str, float] | None = None
) -> list[AlertEvaluator]:
    """Replay a finished run through the alert rules, and return their evaluators in the same order."""
    began_ns, ended_ns = records.workload_span_ns() or (0, 0)
    scale = records.params().scale
    evaluators = [AlertEvaluator(alert, began_ns, scale, alert.baseline(baselines or {})) for alert in alerts]
    waiting = _merge_records_by_time(records, [of for evaluator in evaluators for of in evaluator.sources])
    record = next(waiting, None)
    for tick_ns in range(began_ns, ended_ns + EVALUATION_INTERVAL_NS, EVALUATION_INTERVAL_NS):
        while record is not None and record.at_ns <= tick_ns:
            for evaluator in evaluators:
                evaluator.add(record)
            record = next(waiting, None)
        for evaluator in evaluators:
            evaluator.check(tick_ns, is_workload_over=tick_ns >= ended_ns)
    return evaluators


def _merge_records_by_time(records: Records, sources: Iterable[Source]) -> Iterator[SourceRecord]:
    """Merge the files that the sources select, by timestamp. All processes share one clock."""
    files = [(folder, name) for folder in KIND_FIELD_BY_FOLDER for name in records.processes_with_records(folder)]
    selected = [
        (folder, name)
        for folder, name in files
        if any(source.matches_file(f"{folder}/{name}.jsonl") for source in sources)
    ]
    return merge(
        *(_read_sorted_records(records, folder, name) for folder, name in selected), key=lambda record: record.at_ns
    )


def _read_sorted_records(records: Records, folder: str, process: str) -> Iterator[SourceRecord]:
    found = (read_record(folder, process, line.data) for line in records.process_records(folder, process))
    return iter(sorted(found, key=lambda record: record.at_ns))


def read_record(folder: str, process: str, line: dict[str, Any]) -> SourceRecord:
    """Wrap a decoded line of a process's ledger, history or trace."""
    return SourceRecord(
        line.get("mono_ns", line.get("time", 0)), folder, process, str(line.get(KIND_FIELD_BY_FOLDER[folder], "")), line
    )
