"""Pages a drill's trainee when one of the incident's alert rules fires, such as a rule on the error rate.

The batches before the incident supply the baseline that some rules compare with. In later batches, the rules are
evaluated as the service writes its log records.

Metrics start from zero in each batch, but the state of an alert carries over. An alert clears only after a whole batch
in which it did not fire.
"""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.trainee.observations import AlertState
from scenarios.records.outcome import AlertFired
from scenarios.spec.alerts import Alert
from scenarios.spec.expressions import parse_terms
from scenarios.spec.model import IncidentSpec
from scenarios.spec.sources import evaluate_test
from scenarios.verdict.metrics import DURATION_FUNCTIONS, AlertEvaluator, format_message
from scenarios.verdict.term_evaluators import wrap_record
from scenarios.watch.messages import RecordLines


def list_alerts(
    firings: Sequence[AlertFired], monitored: Sequence[AlertState], batches: Sequence[BatchResult]
) -> tuple[AlertState, ...]:
    """Return the state of every alert that has fired in the drill, in the order in which they first fired.

    A resumed drill has a new `AlertMonitor`, so the state of earlier alerts is rebuilt from `firings` and `batches`.

    Args:
        firings: One entry for each time that an alert fired.
        monitored: `AlertMonitor.states`, which take precedence.
        batches: The completed batches.
    """
    measured = {state.name: state for state in monitored}
    last_began_s = batches[-1].began_s if batches else 0.0
    return tuple(
        # An alert that the monitor has not seen counts as cleared if a whole batch has run since it last fired.
        measured.get(name) or AlertState(name, firing.at_s >= last_began_s, firing.message)
        for name, firing in {firing.name: firing for firing in firings}.items()
    )


class AlertMonitor:
    """Evaluates the alert rules during each batch, and calls `on_alert` for each alert that fires.

    For each batch, call:

    1. `reset`, before the service starts.
    2. `start_workload` and `end_workload`, when the clients start and stop sending requests.
    3. `add_records` and `check`, as records arrive. Some can arrive after the workload has ended.
    4. `finish_baseline_batch` before the incident, or `finish_affected_batch` during it.

    Attributes:
        baselines: The value of each rule's metric in the last baseline batch, by metric.
        scale: The time scale of the next workload.
    """

    def __init__(self, spec: IncidentSpec, scale: float, on_alert: Callable[[AlertFired], None]) -> None:
        self._rules = spec.drill.alert_rules
        self.scale = scale
        self._on_alert = on_alert
        self._evaluators: list[AlertEvaluator] = []
        self._ended_ns = 0
        self._unsent: list[AlertFired] = []
        self._states: dict[str, AlertState] = {}
        self.baselines: dict[str, float] = {}

    @property
    def states(self) -> tuple[AlertState, ...]:
        """The current state of each alert that has fired since this monitor was created."""
        return tuple(self._states.values())

    def reset(self) -> None:
        """Forget the previous batch, but keep the baselines."""
        self._evaluators = []
        self._unsent = []
        self._ended_ns = 0

    def start_workload(self, at_ns: int) -> None:
        """Start evaluating the rules for a workload that began at `at_ns`."""
        self._evaluators = [
            AlertEvaluator(rule, at_ns, self.scale, rule.baseline(self.baselines)) for rule in self._rules
        ]

    def end_workload(self, at_ns: int) -> None:
        self._ended_ns = at_ns

    def add_records(self, records: RecordLines) -> None:
        """Feed new lines of a process's history, trace or ledger file to every rule."""
        folder, _, name = records.file.partition("/")
        for line in records.lines:
            record = wrap_record(folder, name.removesuffix(".jsonl"), line)
            for evaluator in self._evaluators:
                evaluator.add(record)

    def check(self, now_ns: int, *, is_final: bool = False, hold: bool = False) -> None:
        """Evaluate the rules at `now_ns`.

        Args:
            is_final: The batch will have no more records.
            hold: Report nothing until a later call without `hold`.
        """
        for evaluator in self._evaluators:
            # Never evaluate past the end of the workload: the lack of traffic would fire alerts.
            alert = evaluator.check(min(now_ns, self._ended_ns or now_ns), is_workload_over=is_final)
            if alert is not None:
                self._unsent.append(replace(alert, message=self._format_message(evaluator.alert, alert.value)))
            if not hold:
                self._update_state(evaluator, is_final=is_final)
        while self._unsent and not hold:
            self._on_alert(self._unsent.pop(0))

    def _update_state(self, evaluator: AlertEvaluator, *, is_final: bool) -> None:
        rule = evaluator.alert
        value = evaluator.latest
        if evaluator.fired is not None and value is not None and evaluate_test(rule.when, value):
            self._states[rule.name] = AlertState(rule.name, is_firing=True, message=self._format_message(rule, value))
        elif (state := self._states.get(rule.name)) is not None:
            is_cleared = is_final and evaluator.fired is None
            current = None if value is None else self._to_real_time(rule, value)
            self._states[rule.name] = replace(state, is_firing=state.is_firing and not is_cleared, current=current)

    def _format_message(self, rule: Alert, value: float) -> str:
        return format_message(rule, self._to_real_time(rule, value))

    def _to_real_time(self, rule: Alert, value: float) -> float:
        """Undo the rule's division of a duration by the time scale, so that the value agrees with the logs."""
        is_duration = all(term.function in DURATION_FUNCTIONS for term in parse_terms(rule.expression))
        return value * self.scale if is_duration and not rule.compare_to else value

    def finish_baseline_batch(self) -> None:
        """Store the metrics of a batch before the incident in `baselines`."""
        values = (
            (evaluator.alert.expression, evaluator.metric_value(self._ended_ns)) for evaluator in self._evaluators
        )
        self.baselines = {measure: value for measure, value in values if value is not None}

    def finish_affected_batch(self, *, discard: bool = False) -> None:
        """Evaluate the rules a last time, and clear the alerts that did not fire in this batch.

        With `discard`, drop the alerts that were held, and clear all alerts.
        """
        if discard:
            self._states = {name: replace(state, is_firing=False, current=None) for name, state in self._states.items()}
        elif self._ended_ns:
            self.check(self._ended_ns, is_final=True)
