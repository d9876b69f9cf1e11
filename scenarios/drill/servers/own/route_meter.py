"""`RouteMeter`: compares the last few seconds of each route, and of the background work, with the baseline."""

from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Sequence

from scenarios.drill.servers.own.baseline import Baseline, RouteUsage, measure_p99_s
from scenarios.drill.servers.own.calls import NO_RESPONSE, Call, CallLog, Kind, Route
from scenarios.drill.trainee.routes import RouteState, format_rate

WINDOW_S = 5.0
_LOW_SHARE = 0.3  # of the usual rate
_RECOVERED_SHARE = 0.5
_SERVED_SHARE_MIN = 0.7  # of the customers' usual requests; with fewer, a worker is idle because it gets no work
# With this many expected writes, chance alone gives under 30% of them in one window of 500.
_BACKGROUND_WRITES_MIN = 12
_SILENCE_MIN_S = 2.0  # a busy host causes shorter ones
_SILENCE_FACTOR = 3
_UNKNOWN_ROUTE = RouteUsage(rate=0.0, round_trips_per_s=0.0, gap_s=0.0, latency_s=None, is_steady=False)


def find_silence_max_s(usage: RouteUsage) -> float:
    return max(_SILENCE_MIN_S, _SILENCE_FACTOR * usage.gap_s)


class RouteMeter:
    def __init__(self, baseline: Baseline, log: CallLog, began_s: float) -> None:
        self._baseline = baseline
        self._log = log
        self._began_s = began_s
        self._recent = defaultdict[Route, deque[Call]](deque, {route: deque() for route in baseline.routes})
        self._writes_s = {kind: deque[float]() for kind in baseline.background}
        self._first_write_s: dict[Kind, float] = {}
        self._served_s = deque[float]()  # when the customers' requests succeeded
        self._history_s = max(map(_choose_window_s, baseline.background.values()), default=0.0)
        self._is_stalled = False

    def add(self, call: Call) -> None:
        self._recent[call.route].append(call)
        if call.route.caller in self._baseline.drivers and not self._baseline.find_unusual_error(call):
            self._served_s.append(call.ended_s)
        if call.has_written and call.kind in self._writes_s:
            self._writes_s[call.kind].append(call.ended_s)
            self._first_write_s.setdefault(call.kind, call.ended_s)

    def measure(self, now_s: float) -> tuple[RouteState, ...]:
        for calls in self._recent.values():
            while calls and calls[0].ended_s < now_s - WINDOW_S:
                calls.popleft()
        return tuple(self._measure_route(route, calls, now_s) for route, calls in self._recent.items())

    def _measure_route(self, route: Route, calls: Sequence[Call], now_s: float) -> RouteState:
        baseline = self._baseline
        usage = baseline.routes.get(route, _UNKNOWN_ROUTE)
        period_s = min(WINDOW_S, max(1.0, now_s - self._began_s))
        rate = len(calls) / period_s
        errors = list(filter(None, map(baseline.find_unusual_error, calls)))
        timed = [call for call in calls if not call.may_wait]
        slow = [call for call in timed if call.latency_s > baseline.find_latency_max_s(call.kind)]
        is_slow = len(slow) >= min(2, len(timed) / 2) > 0  # one slow call among many is a hiccup of the host
        is_low = usage.is_steady and period_s == WINDOW_S and rate < _LOW_SHARE * usage.rate
        symptom = self.describe_silence(route, now_s)
        if errors and not symptom:
            symptom = errors[-1].removeprefix("ERROR: ")  # the table has little room
        elif is_slow and not symptom:
            symptom = f"slow: {max(slow, key=lambda call: call.latency_s).kind.label}"
        elif is_low and not symptom:
            symptom = "few requests"
        return RouteState(
            name=str(route),
            rate=rate,
            usual_rate=usage.rate,
            error_percent=100 * len(errors) / len(calls) if calls else None,
            latency_s=measure_p99_s(calls),
            usual_latency_s=usage.latency_s,
            symptom=symptom,
            is_rate_unusual=is_low,
            has_unusual_errors=bool(errors),
            is_latency_unusual=is_slow,
            is_waiting=self._find_waiting_since_s(route, now_s) is not None,
        )

    def describe_silence(self, route: Route, now_s: float) -> str:
        """Say whether connections rejected, the caller waits, or it sends nothing. Return "" if the route works."""
        if self._is_rejected(route, now_s):
            return "connections rejected"
        if (since_s := self._find_waiting_since_s(route, now_s)) is not None:
            return f"{NO_RESPONSE} for {now_s - since_s:.0f} s"
        if self._is_silent(route, now_s):
            return f"nothing arrives for {now_s - self._log.last_sent_s[route]:.0f} s"
        return ""

    def _is_rejected(self, route: Route, now_s: float) -> bool:
        rejected_s = self._log.last_rejected_s.get(route)
        if rejected_s is None or now_s - rejected_s > WINDOW_S:
            return False
        return self._log.last_sent_s.get(route, 0.0) < rejected_s

    def _is_silent(self, route: Route, now_s: float) -> bool:
        usage = self._baseline.routes.get(route, _UNKNOWN_ROUTE)
        return usage.is_steady and now_s - self._log.last_sent_s.get(route, now_s) > find_silence_max_s(usage)

    def _find_waiting_since_s(self, route: Route, now_s: float) -> float | None:
        if unanswered := self._log.unanswered.get(route):
            return unanswered.sent_s
        if not self._is_silent(route, now_s):
            return None
        open_calls = (call for call in self._log.pending.values() if call.route == route and not call.may_wait)
        return min((call.sent_s for call in open_calls if self._log.is_awaited(call)), default=None)

    def find_stalled_work(self, now_s: float) -> str:
        """Describe the kind of background write that has slowed down most, or return "" if none has stalled."""
        _forget_before(self._served_s, now_s - self._history_s)
        share_max = _RECOVERED_SHARE if self._is_stalled else _LOW_SHARE  # so that the alert does not flap
        stalled = []
        for kind, first_s in self._first_write_s.items():  # a worker that is still starting has not stalled
            usual_rate = self._baseline.background[kind]
            window_s = _choose_window_s(usual_rate)
            _forget_before(self._writes_s[kind], now_s - window_s)
            rate = len(self._writes_s[kind]) / window_s
            has_work = self._is_stalled or self._measure_served_share(now_s, window_s) >= _SERVED_SHARE_MIN
            if has_work and now_s - first_s > window_s and rate < share_max * usual_rate:
                stalled.append((rate / usual_rate, kind.route.caller, rate, usual_rate))
        self._is_stalled = bool(stalled)
        if not stalled:
            return ""
        _, caller, rate, usual_rate = min(stalled)
        # The alert names only the program. Which of its routes is to blame is for the trainee to find out.
        return f"{caller} does its work at {format_rate(rate)}, instead of the usual {format_rate(usual_rate)}"

    def _measure_served_share(self, now_s: float, window_s: float) -> float:
        count = len(self._served_s) - bisect_left(self._served_s, now_s - window_s)
        return count / window_s / self._baseline.customer_rate


def _choose_window_s(usual_rate: float) -> float:
    return max(WINDOW_S, _BACKGROUND_WRITES_MIN / usual_rate)


def _forget_before(times_s: deque[float], at_s: float) -> None:
    while times_s and times_s[0] < at_s:
        times_s.popleft()
