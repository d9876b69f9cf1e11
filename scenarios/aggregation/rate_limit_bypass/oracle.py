"""Judges by the ledger of the service behind the gateways: more arrivals of one user in any minute than the limit allows; by what the users
heard: a request refused to somebody who never came near his limit; and by what Redis says of its own keys: a count without an end.

It was a trial only if mallory asked each gateway for no more than one gateway allows, all within one window (or, with `timing`
at_the_edge, on both sides of its end), and if the ledger tells of each request once.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

from scenarios.records import Evidence, Judgement, Line, Params, Records, once_each

LIMIT = 1_000
GATEWAYS = 5
NO_END = -1
# Between being let through and arriving there is some time, and not always the same.
EVEN = 0.9


def judge(records: Records, params: Params) -> Judgement:
    shares = records.truth()["workload"]
    wanted = {user: sum(share[user] for share in shares) for user in ("mallory", "carol")}
    arrived = records.ledger("downstream")
    history = records.history("users")
    dump = records.ledger("dump")
    asked, answered = ([line for line in history if line["type"] == kind] for kind in ("invoke", "ok"))
    keys = [line for line in dump if line["kind"] == "key"]
    period_ns = float(params.toggles["period_ms"]) * params.scale * 1e6
    coverage = {
        "mallory sent 999 requests to each of the five gateways": _is_evenly_spread(asked, shares),
        _MOMENT[params.toggles["timing"]]: _came_when_planned(asked, params.toggles["timing"], period_ns),
        "every admitted request reached the service exactly once": once_each(history, arrived),
    }
    finished = {
        "all requests were sent and all clients finished": records.all_done() and _sum(asked, wanted) == wanted,
        "the remaining Redis keys were recorded": [line["keys"] for line in dump if line["kind"] == "dumped"]
        == [len(keys)],
    }
    refused = {
        user: sum(line["value"]["refused"] for line in answered if line["value"]["user"] == user) for user in wanted
    }
    busiest = {user: _busiest([line for line in arrived if line["user"] == user], EVEN * period_ns) for user in wanted}
    violations = (*_beyond_limit(busiest), *_refused(answered, wanted), *_keys_without_expiry(keys))
    cured = {"mallory's excess requests were rejected": refused["mallory"] > 0}
    if violations and params.toggles["limiter"] == "local":  # nobody counts all of hers, so nobody was to refuse
        cured = {}
    metrics: dict[str, int | float] = {}
    for user in wanted:
        metrics |= {f"{user}_arrived": sum(line["user"] == user for line in arrived), f"{user}_refused": refused[user]}
    return Judgement(violations, coverage, metrics, cured, finished)


_MOMENT = {
    "steady": "all requests were sent within one window",
    "at_the_edge": "requests were sent on both sides of a window boundary",
}


def _is_evenly_spread(asked: list[Line], shares: list[dict[str, Any]]) -> bool:
    """Of mallory."""
    found = Counter[str]()
    for line in asked:
        found[line["value"]["gateway"]] += len(line["value"]["requests"]) if line["value"]["user"] == "mallory" else 0
    return (
        len(shares) == GATEWAYS
        and found == {share["gateway"]: share["mallory"] for share in shares}
        and set(found.values()) == {LIMIT - 1}
    )


def _came_when_planned(asked: list[Line], timing: str, period_ns: float) -> bool:
    times = [line["time"] - asked[0]["time"] for line in asked if line["value"]["user"] == "mallory"]
    if timing == "steady":
        return max(times, default=period_ns) < period_ns
    return any(period_ns / 2 < time < period_ns for time in times) and any(time >= period_ns for time in times)


def _sum(asked: list[Line], wanted: dict[str, int]) -> dict[str, int]:
    return {
        user: len({request for line in asked if line["value"]["user"] == user for request in line["value"]["requests"]})
        for user in wanted
    }


def _busiest(arrived: list[Line], period_ns: float) -> list[Line]:
    """The arrivals of the stretch of that length which has most of them."""
    first = 0
    best = (0, 0)
    for last, line in enumerate(arrived):
        while line["mono_ns"] - arrived[first]["mono_ns"] >= period_ns:
            first += 1
        best = max(best, (last + 1 - first, -first))
    count = best[0]
    begin = -best[1]
    return arrived[begin : begin + count]


def _beyond_limit(busiest: dict[str, list[Line]]) -> Iterator[Evidence]:
    for user, lines in busiest.items():
        for number, line in enumerate(lines[LIMIT:], LIMIT + 1):
            text = f"{line['request']}: {line['gateway']} admitted request {number} from {user} in one window (limit {LIMIT})"
            yield Evidence("over_limit", (line.where,), text, subjects=())


def _refused(answered: list[Line], wanted: dict[str, int]) -> Iterator[Evidence]:
    for line in answered:
        user = line["value"]["user"]
        gateway = line["value"]["gateway"]
        if wanted[user] <= LIMIT:
            text = f"{gateway} rejected {user}, who sent only {wanted[user]} requests (limit {LIMIT})"
            yield from (
                Evidence("refused_within_limit", (line.where,), text, subjects=(gateway,))
                for _ in range(line["value"]["refused"])
            )


def _keys_without_expiry(keys: list[Line]) -> Iterator[Evidence]:
    for line in keys:
        if line["left_ms"] == NO_END:
            text = f"{line['key']} has the value {line['value']} and no TTL: the user's quota never resets"
            yield Evidence("count_without_end", (line.where,), text, subjects=())
