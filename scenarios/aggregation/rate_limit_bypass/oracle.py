"""Oracle: check that the API gateways together enforced the limit of 1,000 requests per user and minute.

Part of the rate-limit-bypass incident, in which five API gateways each enforce a rate limit separately.

The user mallory tries to exceed the limit, and the user carol stays well within it. The oracle reads the users'
history, the ledger of the service behind the gateways, and a dump of the keys that remain in Redis.

Violations: a user exceeds the limit within one window, a user who stayed within the limit is rejected, or a counter is
left without a TTL.

Coverage (required for a conclusive run): mallory stayed below the limit on each gateway and sent everything within one
window (or on both sides of a boundary, with `timing=at_the_edge`), and the ledger has each admitted request exactly
once.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

from scenarios.records import Evidence, Line, OracleResult, Records, RunParams, arrived_exactly_once

LIMIT = 1_000
GATEWAYS = 5
NO_TTL = -1  # the remaining time that Redis reports for a key that never expires
# Check a slightly shorter window, because the delay between admission and arrival varies.
WINDOW_FRACTION = 0.9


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
        _TIMING_CONDITIONS[params.settings["timing"]]: _matches_timing(sent, params.settings["timing"], period_ns),
        "every admitted request reached the service exactly once": arrived_exactly_once(history, arrived),
    }
    finished = {
        "all requests were sent and all clients finished": records.all_clients_finished()
        and _count_requests(sent, planned_counts) == planned_counts,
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
        user: _busiest_window([line for line in arrived if line["user"] == user], WINDOW_FRACTION * period_ns)
        for user in planned_counts
    }
    violations = (
        *_beyond_limit(busiest_windows),
        *_rejected_within_limit(responses, planned_counts),
        *_keys_without_expiry(redis_keys),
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


_TIMING_CONDITIONS = {
    "steady": "all requests were sent within one window",
    "at_the_edge": "requests were sent on both sides of a window boundary",
}


def _is_evenly_spread(sent: list[Line], workload: list[dict[str, Any]]) -> bool:
    """Return whether mallory sent one request less than the limit to each of the gateways."""
    per_gateway = Counter[str]()
    for line in sent:
        per_gateway[line["value"]["gateway"]] += (
            len(line["value"]["requests"]) if line["value"]["user"] == "mallory" else 0
        )
    return (
        len(workload) == GATEWAYS
        and per_gateway == {item["gateway"]: item["mallory"] for item in workload}
        and set(per_gateway.values()) == {LIMIT - 1}
    )


def _matches_timing(sent: list[Line], timing: str, period_ns: float) -> bool:
    """Return whether mallory's requests were sent as the `timing` setting specifies."""
    times = [line["time"] - sent[0]["time"] for line in sent if line["value"]["user"] == "mallory"]
    if timing == "steady":
        return max(times, default=period_ns) < period_ns
    return any(period_ns / 2 < time < period_ns for time in times) and any(time >= period_ns for time in times)


def _count_requests(sent: list[Line], planned_counts: dict[str, int]) -> dict[str, int]:
    """Count the distinct requests that each user sent."""
    return {
        user: len({request for line in sent if line["value"]["user"] == user for request in line["value"]["requests"]})
        for user in planned_counts
    }


def _busiest_window(arrived: list[Line], period_ns: float) -> list[Line]:
    """Return the arrivals in the window of length `period_ns` that contains the most."""
    first = 0
    best = (0, 0)  # (arrival count, negated start index), so that the earliest window wins a tie
    for last, line in enumerate(arrived):
        while line["mono_ns"] - arrived[first]["mono_ns"] >= period_ns:
            first += 1
        best = max(best, (last + 1 - first, -first))
    count = best[0]
    start = -best[1]
    return arrived[start : start + count]


def _beyond_limit(busiest_windows: dict[str, list[Line]]) -> Iterator[Evidence]:
    """Yield a violation for each request beyond the limit in a user's busiest window."""
    for user, lines in busiest_windows.items():
        for number, line in enumerate(lines[LIMIT:], LIMIT + 1):
            text = (
                f"{line['request']}: {line['gateway']} admitted this request, bringing "
                f"{user} to {number} requests in one window (limit {LIMIT})"
            )
            yield Evidence("over_limit", (line.where,), text, subjects=())


def _rejected_within_limit(responses: list[Line], planned_counts: dict[str, int]) -> Iterator[Evidence]:
    """Yield a violation for each rejected request of a user whose whole workload fits in the limit."""
    for line in responses:
        user = line["value"]["user"]
        gateway = line["value"]["gateway"]
        if planned_counts[user] <= LIMIT:
            text = f"{gateway} rejected {user}, who sent only {planned_counts[user]} requests (limit {LIMIT})"
            yield from (
                Evidence("refused_within_limit", (line.where,), text, subjects=(gateway,))
                for _ in range(line["value"]["refused"])
            )


def _keys_without_expiry(redis_keys: list[Line]) -> Iterator[Evidence]:
    """Yield a violation for each counter that remains in Redis without a TTL."""
    for line in redis_keys:
        if line["left_ms"] == NO_TTL:
            text = f"{line['key']} has the value {line['value']} and no TTL: the user's quota never resets"
            yield Evidence("count_without_end", (line.where,), text, subjects=())
