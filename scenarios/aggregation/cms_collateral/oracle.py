"""Oracle: compare the responses that clients received with each client's quota.

Violations: a visitor or partner is rejected within its quota, or an abuser has more requests admitted than two adjacent
windows allow.

Coverage: the partners sent their whole workload, the visitors returned afterwards, and the origin's ledger has each
admitted request exactly once.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

from scenarios.records import Evidence, Judgement, Line, Params, Records, once_each

CLIENTS = ("visitors", "partners", "abusers", "again")  # client processes; "again" is the visitors' second visit
LIMIT = 100
WINDOWS = 2  # a run can span two rate-limit windows
PARTNER_QUOTA = 1_000
VISITOR_REQUESTS_MAX = 20
ALARM_AT = LIMIT - VISITOR_REQUESTS_MAX


def judge(records: Records, params: Params) -> Judgement:
    """Check that legitimate clients were admitted and that abusers were rate-limited."""
    callers: dict[str, dict[str, Any]] = {caller["ip"]: caller for caller in records.truth()["workload"]}
    histories = {client: records.history(client) for client in CLIENTS}
    history = [line for client in CLIENTS for line in histories[client]]
    sent = _requests_by_caller(history)
    arrived = [
        Line(line.where, {"request": request}) for line in records.ledger("origin") for request in line["requests"]
    ]
    rejections = [line for line in history if line["type"] == "ok" and line["value"]["refused"]]
    rejected = Counter[str]()
    for line in rejections:
        rejected[line["value"]["user"]] += line["value"]["refused"]
    kinds = {
        kind: [ip for ip, caller in callers.items() if caller["kind"] == kind]
        for kind in ("visitor", "partner", "abuser")
    }

    def all_sent(kind: str) -> bool:
        return bool(kinds[kind]) and all(sent[ip] == callers[ip]["requests"] for ip in kinds[kind])

    coverage = {
        "every partner sent its 300 requests": all_sent("partner"),
        "the visitors returned after the partner traffic": _came_after(histories["again"], histories["partners"])
        and all_sent("visitor"),
        "10 abusers sent 400 requests each": all_sent("abuser"),
        "every admitted request reached the origin exactly once": once_each(history, arrived),
    }
    fix_checks = {"every abuser was rate-limited": all(rejected[ip] for ip in kinds["abuser"])}
    if params.toggles["overflow_monitor"] == "on":
        fix_checks["the alarm fired when the error bound first exceeded 80"] = _alarmed_in_time(records)
    violations = (*_rejected_within_quota(rejections, callers), *_abusers_over_limit(arrived, kinds["abuser"]))
    metrics: dict[str, int | float] = {
        f"{kind}s_refused": sum(rejected[ip] > 0 for ip in ips) for kind, ips in kinds.items()
    }
    metrics["pages_refused"] = sum(rejected[ip] for ip in kinds["visitor"])
    for line in records.trace("edge", "sketch.level")[-1:]:
        metrics |= {"counted": line["total"], "error_bound": line["error"], "fill_percent": round(100 * line["fill"])}
    finished = {"all clients finished": records.all_done()}
    return Judgement(violations, coverage, metrics, cured=fix_checks, finished=finished)


def _requests_by_caller(history: list[Line]) -> Counter[str]:
    """Count the distinct requests that each IP address sent."""
    requests = {
        (line["value"]["user"], request)
        for line in history
        if line["type"] == "invoke"
        for request in line["value"]["requests"]
    }
    return Counter(ip for ip, _ in requests)


def _came_after(later: list[Line], earlier: list[Line]) -> bool:
    """Return whether both histories have requests and all of `later` were sent after all of `earlier`."""
    first, last = ([line["time"] for line in history if line["type"] == "invoke"] for history in (later, earlier))
    return bool(first and last) and min(first) > max(last)


def _rejected_within_quota(rejections: list[Line], callers: dict[str, dict[str, Any]]) -> Iterator[Evidence]:
    """Yield one violation per client that was rejected within its quota, citing its first rejection."""
    reported = set[str]()
    for line in rejections:
        ip = line["value"]["user"]
        kind = callers[ip]["kind"]
        requests = callers[ip]["requests"]
        if ip not in reported and requests <= (PARTNER_QUOTA if kind == "partner" else LIMIT):
            reported.add(ip)
            yield Evidence(
                f"{kind}_refused",
                (line.where, "truth.json"),
                f"{ip}: rejected although it sent only {requests} requests in total",
                subjects=(),
            )


def _abusers_over_limit(arrived: list[Line], abusers: list[str]) -> Iterator[Evidence]:
    admitted = {ip: list[Line]() for ip in abusers}
    for line in arrived:
        admitted.get(line["request"].rpartition("-")[0], []).append(line)
    for ip, lines in admitted.items():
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
