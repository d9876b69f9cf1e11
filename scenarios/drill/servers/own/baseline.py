"""`Baseline`: how an application behaves without faults. Every threshold of its drill follows from it."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from itertools import pairwise
from math import ceil
from statistics import fmean, median
from typing import NamedTuple

import msgspec

from scenarios.drill.servers.own.calls import Call, Kind, Route
from scenarios.drill.servers.own.queues import Queue, find_queues
from scenarios.drill.servers.traffic import LATENCY_MAX_S

_PARTS = 4  # the baseline is judged in parts, so that a burst at the start does not look like steady work
_STEADY_RATE_MIN = 0.5  # per second; anything rarer would take half a minute to be missed
_BACKGROUND_RATE_MIN = 1.0
_SLOWNESS_FACTOR = 3  # a short baseline misses the slowest requests, and a busy host doubles them
_INTERNAL_LATENCY_MAX_S = 0.1  # one request of a customer causes many internal ones, so each has less time
_REQUEST_INTERVAL_S = 1.0  # the interval that the advice for too few requests aims at
_TIMEOUT_MIN_S = 4.0  # longer than the delays that the generated causes add


class RouteUsage(NamedTuple):
    """The calls of one route.

    Attributes:
        round_trips_per_s: Less than `rate` if several calls travel together, as in a Redis pipeline.
        gap_s: The longest time without a response.
        latency_s: The p99 latency.
    """

    rate: float
    round_trips_per_s: float
    gap_s: float
    latency_s: float | None
    is_steady: bool


class TableUsage(NamedTuple):
    """A table that is written steadily."""

    route: Route
    name: str
    has_inserts: bool


class Endpoint(NamedTuple):
    """A kind of HTTP request. `rate` is 0 unless it is sent steadily."""

    route: Route
    shape: str
    rate: float


class Baseline(msgspec.Struct, frozen=True, kw_only=True):
    """The measurements of a run without faults.

    Attributes:
        drivers: The `[server.NAME]` tables of the drivers.
        routes: In the order of the calls: the drivers' first, and the background work's last.
        customer_path: The tables whose programs a driver's request can reach, and those of the drivers.
        slowest_s: The longest latency of each kind.
        usual_errors: The statuses, such as 404, that a route returns without any fault.
        redirecting_routes: Those that redirect without any fault, as after a form's `POST`.
        background: The rate of each kind of write that the programs outside the customer path send steadily.
    """

    drivers: frozenset[str]
    routes: dict[Route, RouteUsage]
    customer_path: frozenset[str]
    slowest_s: dict[Kind, float]
    usual_errors: frozenset[tuple[Route, str]]
    redirecting_routes: frozenset[Route]
    background: dict[Kind, float]
    tables: tuple[TableUsage, ...]
    queues: tuple[Queue, ...] = ()
    endpoints: tuple[Endpoint, ...] = ()

    @property
    def customer_routes(self) -> dict[Route, RouteUsage]:
        return {route: usage for route, usage in self.routes.items() if route.caller in self.drivers}

    @property
    def watched_routes(self) -> list[Route]:
        """The steady routes whose failure an alert would notice."""
        watched = self.customer_path | {kind.route.caller for kind in self.background}
        return sorted(route for route, usage in self.routes.items() if usage.is_steady and route.caller in watched)

    @property
    def customer_rate(self) -> float:
        return sum(usage.rate for usage in self.customer_routes.values())

    def find_latency_max_s(self, kind: Kind) -> float:
        """Return the latency above which a call is slow."""
        usage = self.routes.get(kind.route)
        usual_s = self.slowest_s.get(kind, (usage and usage.latency_s) or 0.0)
        floor_s = LATENCY_MAX_S if kind.route.caller in self.drivers else _INTERNAL_LATENCY_MAX_S
        return max(floor_s, _SLOWNESS_FACTOR * usual_s)

    def find_timeout_s(self, kind: Kind) -> float:
        return max(_TIMEOUT_MIN_S, 2 * self.find_latency_max_s(kind))

    def find_unusual_error(self, call: Call) -> str:
        """Return the call's error, or "" if it has none, or one that its route also returns without any fault."""
        if call.is_redirect and call.route not in self.redirecting_routes:  # to a login or a maintenance page
            return call.record.result
        return "" if (call.route, call.status) in self.usual_errors else call.error


def measure_baseline(calls: Sequence[Call], drivers: Collection[str], began_s: float, ended_s: float) -> Baseline:
    period = _Period(began_s, ended_s)
    by_route = defaultdict[Route, list[Call]](list)
    by_kind = defaultdict[Kind, list[Call]](list)
    for call in calls:
        by_route[call.route].append(call)
        by_kind[call.kind].append(call)
    path = _follow_calls(sorted(drivers), by_route)
    callers = _follow_calls([*path, *sorted(route.caller for route in by_route)], by_route)
    background = {}
    for kind, own in by_kind.items():
        rate = period.measure_steady_rate(call for call in own if call.has_written)
        if kind.route.caller not in path and rate >= _BACKGROUND_RATE_MIN:
            background[kind] = rate
    routes = sorted(by_route, key=lambda route: (callers.index(route.caller), route.target))
    return Baseline(
        drivers=frozenset(drivers),
        routes={route: period.measure_route(by_route[route]) for route in routes},
        customer_path=frozenset(path),
        slowest_s={kind: max(call.latency_s for call in own) for kind, own in by_kind.items()},
        usual_errors=frozenset((call.route, call.status) for call in calls if call.error and not call.is_failure),
        redirecting_routes=frozenset(call.route for call in calls if call.is_redirect),
        background=background,
        tables=_list_tables(calls, period),
        queues=find_queues(calls, path),
        endpoints=_list_endpoints(calls, period),
    )


def describe_slow_responses(requests: Sequence[Call]) -> str:
    """Explain too few requests of the drivers by slow responses, and advise. Return "" if the responses are fast."""
    timed = [call for call in requests if not call.may_wait]
    if not timed:
        return ""
    mean_s = fmean(call.latency_s for call in timed)
    if mean_s < _REQUEST_INTERVAL_S:
        return ""
    slowest = max(timed, key=lambda call: call.latency_s)
    return (
        f"the drivers send too few requests, because a response takes {mean_s:.1f} s on average (the slowest: "
        f"{slowest.route}, {slowest.kind.label}); run more drivers, such as with `count` in "
        f"[server.{slowest.route.caller}], until {ceil(mean_s / _REQUEST_INTERVAL_S)} requests are in flight at once"
    )


def measure_p99_s(calls: Iterable[Call]) -> float | None:
    latencies_s = sorted(call.latency_s for call in calls if not call.may_wait)
    return latencies_s[ceil(0.99 * len(latencies_s)) - 1] if latencies_s else None


class _Period(NamedTuple):
    began_s: float
    ended_s: float

    def measure_steady_rate(self, calls: Iterable[Call]) -> float:
        """Return 0 unless every part has calls. The first is exempt, because a worker may start late."""
        part_s = (self.ended_s - self.began_s) / _PARTS
        counts = Counter(min(_PARTS - 1, int((call.ended_s - self.began_s) / part_s)) for call in calls)
        if not all(counts[part] for part in range(1, _PARTS)):
            return 0.0
        return median(counts[part] for part in range(_PARTS)) / part_s

    def measure_route(self, calls: Sequence[Call]) -> RouteUsage:
        steady_rate = self.measure_steady_rate(calls)
        times_s = sorted([*(call.ended_s for call in calls), self.ended_s])
        rate = steady_rate or len(calls) / (self.ended_s - self.began_s)
        writes = {(call.record.connection, call.record.sent_us) for call in calls}
        return RouteUsage(
            rate=rate,
            round_trips_per_s=rate * len(writes) / len(calls),
            gap_s=max(later - earlier for earlier, later in pairwise(times_s)),
            latency_s=measure_p99_s(calls),
            is_steady=steady_rate >= _STEADY_RATE_MIN,
        )


def _follow_calls(starts: Sequence[str], routes: Collection[Route]) -> list[str]:
    """Return the tables that `starts` can reach, the nearest first."""
    reached = list(dict.fromkeys(starts))
    for caller in reached:  # it grows meanwhile
        targets = sorted(route.target for route in routes if route.caller == caller)
        reached += [target for target in targets if target not in reached]
    return reached


def _list_endpoints(calls: Sequence[Call], period: _Period) -> tuple[Endpoint, ...]:
    requests = defaultdict[tuple[Route, str], list[Call]](list)
    for call in calls:
        if call.record.http_status:
            requests[call.route, call.record.coarse_shape or call.record.shape].append(call)
    return tuple(Endpoint(*key, period.measure_steady_rate(requests[key])) for key in sorted(requests))


def _list_tables(calls: Sequence[Call], period: _Period) -> tuple[TableUsage, ...]:
    """Return the subjects of the steady writes. Only those on a route to PostgreSQL are tables."""
    writes = defaultdict[tuple[Route, str], list[Call]](list)
    for call in calls:
        if call.has_written and call.record.access == "write" and call.record.subject:
            writes[call.route, call.record.subject].append(call)
    tables = []
    for (route, name), own in sorted(writes.items(), key=lambda item: item[0]):
        if period.measure_steady_rate(own) >= _STEADY_RATE_MIN:
            has_inserts = any(call.record.shape.upper().startswith("INSERT") for call in own)
            tables.append(TableUsage(route, name, has_inserts))
    return tuple(tables)
