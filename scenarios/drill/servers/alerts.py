"""The alert rules of a server drill. They see only the application's requests, and never the cause."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator

from cluster.text.phrases import format_count
from scenarios.drill.servers.application import LATENCY_MAX_S, Request
from scenarios.drill.trainee.observations import AlertState, AlertTracker
from scenarios.records.outcome import AlertFired

WINDOW_S = 3
FIRING_SHARE_MIN = 0.2
FIRING_COUNT_MIN = 5  # a stall of the host delays only the few requests that are in flight


class ServerAlertMonitor:
    def __init__(self) -> None:
        self._window: deque[Request] = deque()
        self._tracker = AlertTracker()

    @property
    def states(self) -> tuple[AlertState, ...]:
        return tuple(self._tracker.states.values())

    def add(self, request: Request) -> None:
        self._window.append(request)
        while self._window[0].answered_s < request.answered_s - WINDOW_S:
            self._window.popleft()

    def evaluate(self, lost_count: int) -> list[AlertFired]:
        """Update `states`, and return the alerts that have begun to fire."""
        were_firing = {state.name for state in self.states if state.is_firing}
        firing = list(self._find_firing(lost_count, were_firing))
        self._tracker.update({alert.name: (alert.value, alert.message) for alert in firing})
        return [alert for alert in firing if alert.name not in were_firing]

    def _find_firing(self, lost_count: int, were_firing: set[str]) -> Iterator[AlertFired]:
        total = len(self._window)
        for name, count, symptom in (
            ("HighErrorRate", sum(bool(request.error) for request in self._window), "failed"),
            ("HighLatency", sum(request.is_slow for request in self._window), f"took over {LATENCY_MAX_S:g} s"),
        ):
            threshold = max(FIRING_COUNT_MIN, FIRING_SHARE_MIN * total)
            if count >= (threshold / 2 if name in were_firing else threshold):  # so that an alert does not flap
                yield AlertFired(name, 0.0, count, f"{count} of {total} requests {symptom} in the last {WINDOW_S} s")
        if lost_count:
            orders = format_count(lost_count, "acknowledged order")
            yield AlertFired("MissingOrders", 0.0, lost_count, f"{orders} found missing so far")
