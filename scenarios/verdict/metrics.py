"""Computes metric expressions from the records of an incident run, and decides when the spec's alert rules fire.

For example, the expression `count ledger/payd:charged` counts the "charged" records in the ledger file of the process
`payd`.

The evaluators receive records one at a time, so they also work during a run. To evaluate a finished run, its records
are replayed in time order, and the rules are checked ten times a second.
"""

from collections.abc import Iterable, Iterator, Mapping
from heapq import merge

import msgspec

from scenarios.records import Records, RecordsDamaged
from scenarios.records.outcome import AlertFired
from scenarios.spec.alerts import Alert
from scenarios.spec.expressions import parse_terms
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER, Source, evaluate_test
from scenarios.verdict.term_evaluators import (
    EVALUATOR_BY_FUNCTION,
    NS_PER_S,
    SourceRecord,
    Value,
    wrap_record,
)

EVALUATION_INTERVAL_NS = 100_000_000
DURATION_FUNCTIONS = ("silence", "oldest")


class ExpressionEvaluator:
    """Computes one metric expression over one run.

    Args:
        began_ns: The start of the workload.
    """

    def __init__(self, expression: str, began_ns: int, scale: float = 1.0) -> None:
        self._scale = scale
        terms = [msgspec.structs.replace(term, after_s=term.after_s * scale) for term in parse_terms(expression)]
        self._evaluators = [EVALUATOR_BY_FUNCTION[term.function](term, began_ns) for term in terms]

    def add(self, record: SourceRecord) -> None:
        for evaluator in self._evaluators:
            evaluator.add(record)

    def value(self, now_ns: int) -> Value:
        """Return the expression's value, with durations divided by the time scale."""
        values = []
        for evaluator in self._evaluators:
            value = evaluator.value(now_ns)
            if value is None:
                return None
            values.append(value / self._scale if evaluator.term.function in DURATION_FUNCTIONS else value)
        return values[0] - sum(values[1:])


class AlertEvaluator:
    """Evaluates one alert rule over one run. Pass it the records with `add`, and call `check` periodically.

    Args:
        began_ns, scale: As in `ExpressionEvaluator`.
        baseline: The expression's value in a healthy run, for a rule that compares against it.
    """

    def __init__(self, alert: Alert, began_ns: int, scale: float = 1.0, baseline: Value = None) -> None:
        self.alert = alert
        self._began_ns = began_ns
        self._scale = scale
        self._baseline = baseline
        self._expression = ExpressionEvaluator(alert.expression, began_ns, scale)
        self._since_ns = 0
        self.fired: AlertFired | None = None
        self.latest: Value = None  # the value at the last check

    @property
    def sources(self) -> list[Source]:
        return expression_sources(self.alert.expression)

    def add(self, record: SourceRecord) -> None:
        self._expression.add(record)

    def metric_value(self, now_ns: int) -> Value:
        """Return the value of the metric expression, with durations divided by the run's time scale."""
        return self._expression.value(now_ns)

    def tested_value(self, now_ns: int) -> Value:
        """Return the value that the rule tests: the metric, or its percent change from the baseline."""
        value = self.metric_value(now_ns)
        if value is None or not self.alert.compare_to:
            return value
        return None if not self._baseline else 100 * (value - self._baseline) / self._baseline

    def check(self, now_ns: int, *, is_workload_over: bool = False) -> AlertFired | None:
        """Return the alert if it fires now, which happens at most once.

        A rule that compares against a baseline is evaluated only at the end of the workload (`is_workload_over`).
        """
        if self.alert.compare_to and not is_workload_over:
            return None
        value = self.latest = self.tested_value(now_ns)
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
        evaluators = replay_alerts([alert for alert in alerts if not alert.compare_to], records)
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
    evaluator = ExpressionEvaluator(expression, began_ns, records.params().scale)
    for record in _merge_records_by_time(records, expression_sources(expression)):
        evaluator.add(record)
    return evaluator.value(ended_ns) or 0.0


def expression_sources(expression: str) -> list[Source]:
    """Return the record sources that a metric expression reads."""
    return [of.source for term in parse_terms(expression) for of in (term.source, *term.other_sources)]


def sample_metric(
    expression: str, records: Iterable[SourceRecord], began_ns: int, times_ns: Iterable[int]
) -> tuple[Value, ...]:
    """Return the value of a metric expression at each of `times_ns`. Records and times must be in time order."""
    evaluator = ExpressionEvaluator(expression, began_ns)
    waiting = iter(records)
    record = next(waiting, None)
    values = []
    for at_ns in times_ns:
        while record is not None and record.at_ns <= at_ns:
            evaluator.add(record)
            record = next(waiting, None)
        values.append(evaluator.value(at_ns))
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
    found = (wrap_record(folder, process, line.data) for line in records.process_records(folder, process))
    return iter(sorted(found, key=lambda record: record.at_ns))
