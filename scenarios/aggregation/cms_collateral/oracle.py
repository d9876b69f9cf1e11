"""Oracle: compare the responses that clients of the CDN edge received with each client's quota.

Part of the cms-collateral incident, in which an undersized Count-Min sketch rate-limits ordinary visitors.

The edge rate-limits light visitors, partners (who have a higher quota) and abusers. The origin server behind it records
every admitted request in its ledger.

Violations: a visitor or partner is rejected within its quota, or an abuser has more requests admitted than two adjacent
windows allow.

Coverage (required for a conclusive run): the partners sent their whole workload, the visitors returned afterwards, and
the origin's ledger has each admitted request exactly once.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

from scenarios.records import Evidence, Line, OracleResult, Records, RunParams, arrived_exactly_once

CLIENTS = ("visitors", "partners", "abusers", "again")  # client processes; "again" is the visitors' second visit
LIMIT = 100  # requests per IP address per window
MAX_WINDOWS = 2  # a run can span two rate-limit windows
PARTNER_QUOTA = 1_000  # replaces `LIMIT` for a partner
VISITOR_REQUESTS_MAX = 20
ALARM_THRESHOLD = LIMIT - VISITOR_REQUESTS_MAX  # if the sketch can overcount by more, the edge's alarm is due


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that legitimate clients were admitted and that abusers were rate-limited."""
    callers: dict[str, dict[str, Any]] = {caller["ip"]: caller for caller in records.generated_input()["workload"]}
    histories = {client: records.history(client) for client in CLIENTS}
    history = [line for client in CLIENTS for line in histories[client]]
    sent_counts = _requests_by_caller(history)
    origin_requests = [
        Line(line.where, {"request": request}) for line in records.ledger("origin") for request in line["requests"]
    ]
    rejections = [line for line in history if line["type"] == "ok" and line["value"]["refused"]]
    rejected_counts = Counter[str]()
    for line in rejections:
        rejected_counts[line["value"]["user"]] += line["value"]["refused"]
    ips_by_kind = {
        kind: [ip for ip, caller in callers.items() if caller["kind"] == kind]
        for kind in ("visitor", "partner", "abuser")
    }

    def sent_all_requests(kind: str) -> bool:
        return bool(ips_by_kind[kind]) and all(sent_counts[ip] == callers[ip]["requests"] for ip in ips_by_kind[kind])

    coverage = {
        "every partner sent its 300 requests": sent_all_requests("partner"),
        "the visitors sent more requests after the partners finished": _was_sent_after(
            histories["again"], histories["partners"]
        )
        and sent_all_requests("visitor"),
        "10 abusers sent 400 requests each": sent_all_requests("abuser"),
        "every admitted request reached the origin exactly once": arrived_exactly_once(history, origin_requests),
    }
    fix_checks = {"every abuser was rate-limited": all(rejected_counts[ip] for ip in ips_by_kind["abuser"])}
    if params.settings["overflow_monitor"] == "on":
        fix_checks["the alert fired when the sketch's error bound first exceeded 80 requests"] = _alarmed_in_time(
            records
        )
    violations = (
        *_rejected_within_quota(rejections, callers),
        *_abusers_over_limit(origin_requests, ips_by_kind["abuser"]),
    )
    metrics: dict[str, int | float] = {
        f"{kind}s_refused": sum(rejected_counts[ip] > 0 for ip in ips) for kind, ips in ips_by_kind.items()
    }
    metrics["pages_refused"] = sum(rejected_counts[ip] for ip in ips_by_kind["visitor"])
    for line in records.trace("edge", "sketch.level")[-1:]:
        metrics |= {"counted": line["total"], "error_bound": line["error"], "fill_percent": round(100 * line["fill"])}
    finished = {"all clients finished": records.all_clients_finished()}
    return OracleResult(violations, coverage, metrics, fixed=fix_checks, finished=finished)


def _requests_by_caller(history: list[Line]) -> Counter[str]:
    """Count the distinct requests that each IP address sent."""
    requests = {
        (line["value"]["user"], request)
        for line in history
        if line["type"] == "invoke"
        for request in line["value"]["requests"]
    }
    return Counter(ip for ip, _ in requests)


def _was_sent_after(later: list[Line], earlier: list[Line]) -> bool:
    """Return whether both histories have requests and all of `later` were sent after all of `earlier`."""
    later_ns, earlier_ns = (
        [line["time"] for line in history if line["type"] == "invoke"] for history in (later, earlier)
    )
    return bool(later_ns and earlier_ns) and min(later_ns) > max(earlier_ns)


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


def _abusers_over_limit(origin_requests: list[Line], abusers: list[str]) -> Iterator[Evidence]:
    """Yield a violation for each abuser that got more requests admitted than `MAX_WINDOWS` windows allow."""
    admitted = {ip: list[Line]() for ip in abusers}
    for line in origin_requests:
        admitted.get(line["request"].rpartition("-")[0], []).append(line)
    for ip, lines in admitted.items():
        if len(lines) > MAX_WINDOWS * LIMIT:
            yield Evidence(
                "abuser_let_through",
                (lines[MAX_WINDOWS * LIMIT].where,),
                f"{ip}: {len(lines)} requests reached the origin (limit {LIMIT})",
                subjects=(),
            )


def _alarmed_in_time(records: Records) -> bool:
    """Return whether the error bound alarm fired at the first sample above the threshold, and at no other time."""
    totals_over_threshold = [
        line["total"] for line in records.trace("edge", "sketch.level") if line["error"] > ALARM_THRESHOLD
    ]
    return [line["total"] for line in records.trace("edge", "sketch.alarm")] == totals_over_threshold[:1]
