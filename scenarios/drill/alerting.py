"""Pages a drill's trainee when one of the incident's alert rules fires.

A batch is one run of the service's workload. The rules are evaluated against the records of the current batch as they
are written. Baseline batches run before the incident starts, and supply the normal values that some rules compare with.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from scenarios.drill.log import BatchResult
from scenarios.drill.observations import AlertState
from scenarios.records.outcome import AlertFired
from scenarios.spec.model import IncidentSpec
from scenarios.spec.view import evaluate_test
from scenarios.verdict.metrics import AlertEvaluator, format_message, read_record
from scenarios.watch.messages import RecordLines


def list_alerts(
    pages: Sequence[AlertFired], states: Sequence[AlertState], batches: Sequence[BatchResult]
) -> tuple[AlertState, ...]:
    """Return the state of each alert in `pages`, in the order in which the alerts first fired.

    An alert has no entry in `states` if it last fired before the drill was interrupted and resumed. Such an alert
    counts as cleared if a whole batch has run since it last fired.

    Args:
        pages: One entry for each time that an alert fired during the drill.
        states: The states that the `AlertMonitor` has tracked since this process started.
        batches: The completed batches.
    """
    measured = {state.name: state for state in states}
    last_began_s = batches[-1].began_s if batches else 0.0
    return tuple(
        measured.get(name) or AlertState(name, page.at_s >= last_began_s, page.message)
        for name, page in {page.name: page for page in pages}.items()
    )


class AlertMonitor:
    """Tracks one batch at a time and calls `page` for each alert that fires.

    The rules apply only while the batch's workload runs, not during startup or shutdown. Metrics reset with each batch,
    but an alert clears only after a whole batch in which it did not fire.

    Attributes:
        baselines: The value of each alert's metric in the last baseline batch, by metric.
    """

    def __init__(self, spec: IncidentSpec, scale: float, page: Callable[[AlertFired], None]) -> None:
        self._rules = spec.drill.alert_rules
        self._scale = scale
        self._page = page
        self._evaluators: list[AlertEvaluator] = []
        self._ended_ns = 0
        self._states: dict[str, AlertState] = {}
        self.baselines: dict[str, float] = {}

    @property
    def states(self) -> tuple[AlertState, ...]:
        """The current state of each alert that has fired since this monitor was created."""
        return tuple(self._states.values())

    def reset(self) -> None:
        """Forget the previous batch, but keep the baselines."""
        self._evaluators = []
        self._ended_ns = 0

    def start_workload(self, at_ns: int) -> None:
        """Start evaluating the rules for a workload that began at `at_ns`."""
        self._evaluators = [
            AlertEvaluator(rule, at_ns, self._scale, rule.baseline(self.baselines)) for rule in self._rules
        ]

    def end_workload(self, at_ns: int) -> None:
        self._ended_ns = at_ns

    def add_records(self, records: RecordLines) -> None:
        """Feed new lines of a process's history, trace or ledger file to every rule."""
        folder, _, name = records.file.partition("/")
        for line in records.lines:
            record = read_record(folder, name.removesuffix(".jsonl"), line)
            for evaluator in self._evaluators:
                evaluator.add(record)

    def check(self, now_ns: int, *, is_final: bool = False) -> None:
        """Evaluate the rules at `now_ns`. `is_final` means that no more records will arrive.

        The rules are never evaluated at a time after the end of the workload, because the lack of traffic would fire
        alerts.
        """
        for evaluator in self._evaluators:
            alert = evaluator.check(min(now_ns, self._ended_ns or now_ns), is_workload_over=is_final)
            self._update_state(evaluator, is_final=is_final)
            if alert is not None:
                self._page(alert)

    def _update_state(self, evaluator: AlertEvaluator, *, is_final: bool) -> None:
        rule = evaluator.alert
        value = evaluator.latest
        if evaluator.fired is not None and value is not None and evaluate_test(rule.when, value):
            self._states[rule.name] = AlertState(rule.name, is_firing=True, message=format_message(rule, value))
        elif (state := self._states.get(rule.name)) is not None:
            is_cleared = is_final and evaluator.fired is None
            self._states[rule.name] = replace(state, is_firing=state.is_firing and not is_cleared, current=value)

    def finish(self, *, is_baseline: bool) -> None:
        """End a batch. Call this after its last record, which can arrive after the end of the workload.

        For a baseline batch, store the metrics as the normal values. For any other, check the rules a last time.
        """
        if is_baseline:
            values = (
                (evaluator.alert.expression, evaluator.metric_value(self._ended_ns)) for evaluator in self._evaluators
            )
            self.baselines = {measure: value for measure, value in values if value is not None}
        elif self._ended_ns:
            self.check(self._ended_ns, is_final=True)
