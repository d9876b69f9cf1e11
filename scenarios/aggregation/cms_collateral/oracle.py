"""Judges by what the callers heard, against what each of them asked for: a visitor who was refused though he stayed within the limit, a
partner who was refused within his contract, an abuser who was let through more often than two windows that meet allow.

It was a trial only if the partners asked for all that their contracts say, and the visitors came again after that; and if the site's ledger
tells of each request once that the edge let through.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

from scenarios.records import Evidence, Judgement, Line, Params, Records, once_each

CLIENTS = ("visitors", "partners", "abusers", "again")
LIMIT = 100
WINDOWS = 2  # that may meet while the incident lasts
CONTRACT = 1_000
VISITOR_ASKS_MAX = 20
ALARM_AT = LIMIT - VISITOR_ASKS_MAX


def judge(records: Records, params: Params) -> Judgement:
    callers: dict[str, dict[str, Any]] = {caller["ip"]: caller for caller in records.truth()["workload"]}
    histories = {client: records.history(client) for client in CLIENTS}
    history = [line for client in CLIENTS for line in histories[client]]
    asked = _requests_by_caller(history)
    arrived = [
        Line(line.where, {"request": request}) for line in records.ledger("origin") for request in line["requests"]
    ]
    refusals = [line for line in history if line["type"] == "ok" and line["value"]["refused"]]
    refused = Counter[str]()
    for line in refusals:
        refused[line["value"]["user"]] += line["value"]["refused"]
    kinds = {
        kind: [ip for ip, caller in callers.items() if caller["kind"] == kind]
        for kind in ("visitor", "partner", "abuser")
    }

    def came(kind: str) -> bool:
        return bool(kinds[kind]) and all(asked[ip] == callers[ip]["requests"] for ip in kinds[kind])

    coverage = {
        "every partner sent its 300 requests": came("partner"),
        "the visitors returned after the partner traffic": _came_after(histories["again"], histories["partners"])
        and came("visitor"),
        "10 abusers sent 400 requests each": came("abuser"),
        "every admitted request reached the origin exactly once": once_each(history, arrived),
    }
    cured = {"every abuser was rate-limited": all(refused[ip] for ip in kinds["abuser"])}
    if params.toggles["overflow_monitor"] == "on":
        cured["the alarm fired when the error bound first exceeded 80"] = _alarmed_in_time(records)
    violations = (*_refused_without_cause(refusals, callers), *_let_through(arrived, kinds["abuser"]))
    metrics: dict[str, int | float] = {
        f"{kind}s_refused": sum(refused[ip] > 0 for ip in ips) for kind, ips in kinds.items()
    }
    metrics["pages_refused"] = sum(refused[ip] for ip in kinds["visitor"])
    for line in records.trace("edge", "sketch.level")[-1:]:
        metrics |= {"counted": line["total"], "error_bound": line["error"], "fill_percent": round(100 * line["fill"])}
    finished = {"all clients finished": records.all_done()}
    return Judgement(violations, coverage, metrics, cured, finished)


def _requests_by_caller(history: list[Line]) -> Counter[str]:
    """Caller -> how many different requests he sent."""
    requests = {
        (line["value"]["user"], request)
        for line in history
        if line["type"] == "invoke"
        for request in line["value"]["requests"]
    }
    return Counter(ip for ip, _ in requests)


def _came_after(later: list[Line], earlier: list[Line]) -> bool:
    """Whether all of these were sent, and there are any, when all of those had been."""
    first, last = ([line["time"] for line in history if line["type"] == "invoke"] for history in (later, earlier))
    return bool(first and last) and min(first) > max(last)


def _refused_without_cause(refusals: list[Line], callers: dict[str, dict[str, Any]]) -> Iterator[Evidence]:
    """One for each caller who was refused without cause, with the first refusal."""
    told = set[str]()
    for line in refusals:
        ip = line["value"]["user"]
        kind = callers[ip]["kind"]
        requests = callers[ip]["requests"]
        if ip not in told and requests <= (CONTRACT if kind == "partner" else LIMIT):
            told.add(ip)
            yield Evidence(
                f"{kind}_refused",
                (line.where, "truth.json"),
                f"{ip}: rejected although it sent only {requests} requests in total",
                subjects=(),
            )


def _let_through(arrived: list[Line], abusers: list[str]) -> Iterator[Evidence]:
    passed = {ip: list[Line]() for ip in abusers}
    for line in arrived:
        passed.get(line["request"].rpartition("-")[0], []).append(line)
    for ip, lines in passed.items():
        if len(lines) > WINDOWS * LIMIT:
            yield Evidence(
                "abuser_let_through",
                (lines[WINDOWS * LIMIT].where,),
                f"{ip}: {len(lines)} requests reached the origin (limit {LIMIT})",
                subjects=(),
            )


def _alarmed_in_time(records: Records) -> bool:
    high = [line["total"] for line in records.trace("edge", "sketch.level") if line["error"] > ALARM_AT]
    return [line["total"] for line in records.trace("edge", "sketch.alarm")] == high[:1]
