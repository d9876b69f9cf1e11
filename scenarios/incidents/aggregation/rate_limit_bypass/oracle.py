"""Oracle: check that the API gateways together enforced the limit of 1,000 requests per user and minute.

The user mallory tries to exceed the limit, and the user carol stays well within it. The oracle reads:
- The history of the users' requests and responses.
- The ledger of the service behind the gateways.
- A dump of the keys that remain in Redis.

Violations: a user exceeds the limit within one window, a user who stayed within the limit is rejected, or a counter is
left without a TTL.

A run is conclusive only if it meets these coverage conditions:
- The user mallory stayed below the limit on each single gateway.
- She sent all her requests within one rate-limit window. With the setting `timing=at_the_edge`, she must instead have
  sent requests both before and after the end of a window.
- The ledger has each admitted request exactly once.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Any

from scenarios.records import Line, OracleResult, Records, RunParams, Violation, arrived_exactly_once

REQUESTS_PER_WINDOW_MAX = 1_000  # per user
GATEWAY_COUNT = 5
NO_TTL = -1  # the remaining time that Redis reports for a key that never expires
# Requests are counted when they reach the service, a varying time after their admission. The oracle therefore checks a
# slightly shorter window than the gateways use.
CHECKED_WINDOW_FRACTION = 0.9


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that the rate limit was enforced across all gateways, without wrong rejections."""
    workload = records.generated_input()["workload"]
    planned_counts = {user: sum(item[user] for item in workload) for user in ("mallory", "carol")}
    arrived = records.ledger("downstream")
    history = records.history("users")
    dump = records.ledger("dump")
    sent, responses = ([line for line in history if line["type"] == kind] for kind in ("invoke", "ok"))
    redis_keys = [line for line in dump if line["kind"] == "key"]
    period_ns = float(params.settings["period_ms"]) * params.scale * 1e6
    coverage = {
        "mallory sent 999 requests to each of the five gateways": _is_evenly_spread(sent, workload),
        _COVERAGE_LABEL_BY_TIMING[params.settings["timing"]]: _matches_timing(
            sent, params.settings["timing"], period_ns
        ),
        "every admitted request reached the service exactly once": arrived_exactly_once(history, arrived),
    }
    finished = {
        "all requests were sent and all clients finished": records.all_clients_finished()
        and _count_requests_by_user(sent, planned_counts) == planned_counts,
        "the keys in Redis were recorded at the end of the run": [
            line["keys"] for line in dump if line["kind"] == "dumped"
        ]
        == [len(redis_keys)],
    }
    rejected_counts = {
        user: sum(line["value"]["refused"] for line in responses if line["value"]["user"] == user)
        for user in planned_counts
    }
    busiest_windows = {
        user: _find_busiest_window(
            [line for line in arrived if line["user"] == user], CHECKED_WINDOW_FRACTION * period_ns
        )
        for user in planned_counts
    }
    violations = (
        *_find_requests_over_limit(busiest_windows),
        *_find_rejections_within_limit(responses, planned_counts),
        *_find_keys_without_expiry(redis_keys),
    )
    fix_checks = {"mallory's excess requests were rejected": rejected_counts["mallory"] > 0}
    if violations and params.settings["limiter"] == "local":  # with local counters, no rejection is expected
        fix_checks = {}
    metrics: dict[str, int | float] = {}
    for user in planned_counts:
        metrics |= {
            f"{user}_arrived": sum(line["user"] == user for line in arrived),
            f"{user}_refused": rejected_counts[user],
        }
    return OracleResult(violations, coverage, metrics, fixed=fix_checks, finished=finished)


_COVERAGE_LABEL_BY_TIMING = {
    "steady": "all requests were sent within one window",
    "at_the_edge": "requests were sent on both sides of a window boundary",
}


def _is_evenly_spread(invocations: list[Line], workload: list[dict[str, Any]]) -> bool:
    """Return whether mallory sent exactly 999 requests, one below the limit, to each gateway."""
    per_gateway = Counter[str]()
    for line in invocations:
        per_gateway[line["value"]["gateway"]] += (
            len(line["value"]["requests"]) if line["value"]["user"] == "mallory" else 0
        )
    return (
        len(workload) == GATEWAY_COUNT
        and per_gateway == {item["gateway"]: item["mallory"] for item in workload}
        and set(per_gateway.values()) == {REQUESTS_PER_WINDOW_MAX - 1}
    )


def _matches_timing(invocations: list[Line], timing: str, period_ns: float) -> bool:
    """Return whether mallory's requests were sent as the `timing` setting specifies."""
    times = [line["time"] - invocations[0]["time"] for line in invocations if line["value"]["user"] == "mallory"]
    if timing == "steady":
        return max(times, default=period_ns) < period_ns
    return any(period_ns / 2 < time < period_ns for time in times) and any(time >= period_ns for time in times)


def _count_requests_by_user(invocations: list[Line], planned_counts: dict[str, int]) -> dict[str, int]:
    """Count the distinct requests that each user sent."""
    return {
        user: len(
            {request for line in invocations if line["value"]["user"] == user for request in line["value"]["requests"]}
        )
        for user in planned_counts
    }


def _find_busiest_window(arrivals: list[Line], period_ns: float) -> list[Line]:
    """Return the arrivals in the window of length `period_ns` that contains the most."""
    first = 0
    best = (0, 0)  # (arrival count, negated start index), so that the earliest window wins a tie
    for last, line in enumerate(arrivals):
        while line["mono_ns"] - arrivals[first]["mono_ns"] >= period_ns:
            first += 1
        best = max(best, (last + 1 - first, -first))
    count = best[0]
    start = -best[1]
    return arrivals[start : start + count]


def _find_requests_over_limit(busiest_windows: dict[str, list[Line]]) -> Iterator[Violation]:
    """Yield a violation for each request beyond the limit in a user's busiest window."""
    for user, lines in busiest_windows.items():
        for number, line in enumerate(lines[REQUESTS_PER_WINDOW_MAX:], REQUESTS_PER_WINDOW_MAX + 1):
            text = (
                f"{line['request']}: {line['gateway']} admitted this request, bringing "
                f"{user} to {number} requests in one window (limit {REQUESTS_PER_WINDOW_MAX})"
            )
            yield Violation("over_limit", (line.where,), text, subjects=())


def _find_rejections_within_limit(responses: list[Line], planned_counts: dict[str, int]) -> Iterator[Violation]:
    """Yield a violation for each rejected request of a user whose whole workload fits in the limit."""
    for line in responses:
        user = line["value"]["user"]
        gateway = line["value"]["gateway"]
        if planned_counts[user] <= REQUESTS_PER_WINDOW_MAX:
            text = (
                f"{gateway} rejected {user}, who sent only {planned_counts[user]} requests (limit "
                f"{REQUESTS_PER_WINDOW_MAX})"
            )
            yield from (
                Violation("refused_within_limit", (line.where,), text, subjects=(gateway,))
                for _ in range(line["value"]["refused"])
            )


def _find_keys_without_expiry(redis_keys: list[Line]) -> Iterator[Violation]:
    """Yield a violation for each counter that remains in Redis without a TTL."""
    for line in redis_keys:
        if line["left_ms"] == NO_TTL:
            text = f"{line['key']} has the value {line['value']} and no TTL: the user's quota never resets"
            yield Violation("count_without_end", (line.where,), text, subjects=())
