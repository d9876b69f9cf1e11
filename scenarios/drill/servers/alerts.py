"""The alert rules of a server drill. They see the application's requests and the probes' results, never the cause."""

from collections import deque
from collections.abc import Iterator

from cluster.text.phrases import format_count
from scenarios.drill.model.server_outcome import Outage
from scenarios.drill.servers.traffic import Request, Thresholds
from scenarios.drill.trainee.observations import AlertState, AlertTracker
from scenarios.records.outcome import AlertFired

BUILT_IN_ALERTS = frozenset({"HighErrorRate", "HighLatency", "MissingOrders"})
# Only a team's own application has these two.
NO_RESPONSES = "NoResponses"
WORK_STALLED = "WorkStalled"
PROBE_FAILURES_MIN = 2  # consecutive ones
FIRING_SHARE_MIN = 0.2
_DEFAULT_THRESHOLDS = Thresholds()


class ServerAlertMonitor:
    def __init__(self, thresholds: Thresholds = _DEFAULT_THRESHOLDS) -> None:
        self._thresholds = thresholds
        self._window: deque[Request] = deque()
        self._tracker = AlertTracker()
        self._probe_failures: dict[str, list[Outage]] = {}  # by alert; each is a series of consecutive failures
        self._findings: dict[str, str] = {}  # of the probes whose latest run failed

    @property
    def states(self) -> tuple[AlertState, ...]:
        return tuple(self._tracker.states.values())

    def add(self, request: Request) -> None:
        self._window.append(request)
        while self._window[0].answered_s < request.answered_s - self._thresholds.window_s:
            self._window.popleft()

    def add_probe(self, name: str, at_s: float, finding: str) -> None:
        """Record a run of an alert's probe. `finding` is "" if it succeeded."""
        failures = self._probe_failures.setdefault(name, [])
        was_failing = bool(self._findings.pop(name, ""))
        if finding:
            earlier = failures.pop() if was_failing else Outage(at_s, at_s, 0)
            failures.append(Outage(earlier.began_s, at_s, earlier.failed + 1))
            self._findings[name] = finding
        elif was_failing:  # the repair came after the last failure
            failures[-1] = Outage(failures[-1].began_s, at_s, failures[-1].failed)

    def list_periods(self, name: str) -> tuple[Outage, ...]:
        """Return the series of probe failures that made an alert fire."""
        return tuple(period for period in self._probe_failures.get(name, ()) if period.failed >= PROBE_FAILURES_MIN)

    def has_fired_since(self, name: str, at_s: float) -> bool:
        """Return whether a probe's alert is firing, or cleared at or after `at_s`."""
        return self._is_probe_firing(name) or any(period.ended_s >= at_s for period in self.list_periods(name))

    def has_probe_failed(self, name: str) -> bool:
        """Return whether the latest run of a probe failed, even if its alert does not fire yet."""
        return name in self._findings

    def _is_probe_firing(self, name: str) -> bool:
        return name in self._findings and self._probe_failures[name][-1].failed >= PROBE_FAILURES_MIN

    def evaluate(self, lost_count: int) -> list[AlertFired]:
        """Update `states`, and return the alerts that have begun to fire."""
        were_firing = {state.name for state in self.states if state.is_firing}
        firing = list(self._find_firing(lost_count, were_firing))
        self._tracker.update({alert.name: (alert.value, alert.message) for alert in firing})
        return [alert for alert in firing if alert.name not in were_firing]

    def _find_firing(self, lost_count: int, were_firing: set[str]) -> Iterator[AlertFired]:
        thresholds = self._thresholds
        requests = [request for request in self._window if not request.is_missed]
        total = len(requests)
        for name, marks, symptom in (
            ("HighErrorRate", [bool(request.error) for request in requests], "failed"),
            ("HighLatency", [request.is_slow for request in requests], thresholds.slowness),
        ):
            count = sum(marks)
            threshold = max(thresholds.firing_count_min, FIRING_SHARE_MIN * total)
            if count >= (threshold / 2 if name in were_firing else threshold):  # so that an alert does not flap
                message = f"{count} of {total} requests {symptom} in the last {thresholds.window_s} s"
                # An alert fires at a fifth of its window, which would make a total outage look like a lesser severity.
                if 1 < count < total and all(marks[-count:]):
                    message = f"all of the last {count} requests {symptom}"
                yield AlertFired(name, 0.0, count, message)
        missed = [request for request in self._window if request.is_missed]
        if len(missed) >= (1 if NO_RESPONSES in were_firing else thresholds.firing_count_min):
            yield AlertFired(NO_RESPONSES, 0.0, len(missed), missed[-1].error)
        for name in filter(self._is_probe_firing, self._findings):
            yield AlertFired(name, 0.0, self._probe_failures[name][-1].failed, self._findings[name])
        if lost_count:
            orders = format_count(lost_count, "acknowledged order")
            yield AlertFired("MissingOrders", 0.0, lost_count, f"{orders} known to be missing")
