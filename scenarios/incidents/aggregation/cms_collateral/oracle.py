"""Oracle of the cms-collateral incident: checks that a CDN's rate limiter rejected only the clients over their quota.

The limiter counts requests approximately, in a Count-Min sketch. If the sketch is too small, it overcounts and rejects,
for example, a visitor who sent 20 requests against a limit of 100. The other clients are partners, who have a higher
quota, and abusers, who exceed the limit.

Violations:
- A visitor or partner is rejected within its quota.
- An abuser has more requests admitted than two adjacent rate-limit windows allow.

Coverage (required for a conclusive run): all clients sent their whole workload, the visitors returned after the
partners finished, and each admitted request reached the origin server exactly once.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Any

from scenarios.records import Line, OracleResult, Records, RunParams, Violation, arrived_exactly_once

CLIENT_PROCESSES = ("visitors", "partners", "abusers", "again")  # "again" is the visitors' second visit
REQUESTS_PER_WINDOW_MAX = 100  # per IP address
MAX_WINDOWS = 2  # a run can span two rate-limit windows
PARTNER_QUOTA = 1_000  # replaces `REQUESTS_PER_WINDOW_MAX` for a partner
VISITOR_REQUESTS_MAX = 20  # the most requests that a visitor sends
# The sketch's *error bound* is the amount by which it may overcount. Above this value a visitor may be rejected, so the
# limiter must raise an alarm.
ERROR_BOUND_ALARM_THRESHOLD = REQUESTS_PER_WINDOW_MAX - VISITOR_REQUESTS_MAX


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that legitimate clients were admitted and that abusers were rate-limited."""
    callers: dict[str, dict[str, Any]] = {caller["ip"]: caller for caller in records.generated_input()["workload"]}
    histories = {client: records.history(client) for client in CLIENT_PROCESSES}
    history = [line for client in CLIENT_PROCESSES for line in histories[client]]
    sent_counts = _count_requests_by_ip(history)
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
        *_find_rejections_within_quota(rejections, callers),
        *_find_abusers_over_limit(origin_requests, ips_by_kind["abuser"]),
    )
    metrics: dict[str, int | float] = {
        f"{kind}s_refused": sum(rejected_counts[ip] > 0 for ip in ips) for kind, ips in ips_by_kind.items()
    }
    metrics["pages_refused"] = sum(rejected_counts[ip] for ip in ips_by_kind["visitor"])
    for line in records.trace("edge", "sketch.level")[-1:]:
        metrics |= {"counted": line["total"], "error_bound": line["error"], "fill_percent": round(100 * line["fill"])}
    finished = {"all clients finished": records.all_clients_finished()}
    return OracleResult(violations, coverage, metrics, fixed=fix_checks, finished=finished)


def _count_requests_by_ip(history: list[Line]) -> Counter[str]:
    """Count the distinct requests that each IP address sent."""
    requests = {
        (line["value"]["user"], request)
        for line in history
        if line["type"] == "invoke"
        for request in line["value"]["requests"]
    }
    return Counter(ip for ip, _ in requests)


def _was_sent_after(later_history: list[Line], earlier_history: list[Line]) -> bool:
    """Return whether all requests in `later_history` follow all those in `earlier_history`, and neither is empty."""
    later_ns, earlier_ns = (
        [line["time"] for line in history if line["type"] == "invoke"] for history in (later_history, earlier_history)
    )
    return bool(later_ns and earlier_ns) and min(later_ns) > max(earlier_ns)


def _find_rejections_within_quota(
    rejections: list[Line], clients_by_ip: dict[str, dict[str, Any]]
) -> Iterator[Violation]:
    """Yield one violation per client that was rejected within its quota, citing its first rejection."""
    reported = set[str]()
    for line in rejections:
        ip = line["value"]["user"]
        kind = clients_by_ip[ip]["kind"]
        requests = clients_by_ip[ip]["requests"]
        if ip not in reported and requests <= (PARTNER_QUOTA if kind == "partner" else REQUESTS_PER_WINDOW_MAX):
            reported.add(ip)
            yield Violation(
                f"{kind}_refused",
                (line.where, "truth.json"),
                f"{ip}: rejected although it sent only {requests} requests in total",
                subjects=(),
            )


def _find_abusers_over_limit(origin_requests: list[Line], abuser_ips: list[str]) -> Iterator[Violation]:
    """Yield a violation for each abuser that got more requests admitted than `MAX_WINDOWS` windows allow."""
    admitted = {ip: list[Line]() for ip in abuser_ips}
    for line in origin_requests:
        admitted.get(line["request"].rpartition("-")[0], []).append(line)
    for ip, lines in admitted.items():
        if len(lines) > MAX_WINDOWS * REQUESTS_PER_WINDOW_MAX:
            yield Violation(
                "abuser_let_through",
                (lines[MAX_WINDOWS * REQUESTS_PER_WINDOW_MAX].where,),
                f"{ip}: {len(lines)} requests reached the origin (limit {REQUESTS_PER_WINDOW_MAX})",
                subjects=(),
            )


def _alarmed_in_time(records: Records) -> bool:
    """Return whether the alarm fired when the sketch's error bound first passed the threshold, and only then."""
    totals_over_threshold = [
        line["total"] for line in records.trace("edge", "sketch.level") if line["error"] > ERROR_BOUND_ALARM_THRESHOLD
    ]
    return [line["total"] for line in records.trace("edge", "sketch.alarm")] == totals_over_threshold[:1]
