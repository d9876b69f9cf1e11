"""Oracle: check in the refund service's ledger that both refunds of each order were issued once and confirmed.

Coverage: the service crashed three times after committing a refund and before responding.
"""

from __future__ import annotations

from cluster.check.once import exactly_once, repeats
from scenarios.records import Asked, Evidence, Judgement, Line, Params, Records, asked

SERVICE = "refundd"
CLIENT = "sagad"
CRASHES = 3
RETRIES = {"off": 0, "on": 30}  # retries that the orchestrator makes, by `retry` setting


def judge(records: Records, params: Params) -> Judgement:
    """Check that every refund was issued exactly once and confirmed."""
    expected = [intent["id"] for intent in records.truth()["workload"]]
    ledger = records.ledger(SERVICE)
    history = records.history(CLIENT)
    refunded = [line for line in ledger if line["kind"] == "refunded"]
    outcomes = asked(expected, history, RETRIES[params.toggles["retry"]])
    replayed = [line for line in ledger if line["kind"] == "replayed"]
    stranded = {_refund_id(line) for line in records.stranded(SERVICE, CLIENT, "refunded")}
    fix_checks: dict[str, bool] = {}
    coverage = {"refundd crashed three times between commit and response": len(stranded) >= CRASHES}
    full_fix = {"idempotency": "on", "key": "saga+step+kind", "store": "same_txn", "retry": "on"}
    if full_fix.items() <= params.toggles.items():
        replayed_ids = {_refund_id(line) for line in replayed}
        fix_checks["each interrupted refund was retried and returned its stored result"] = (
            bool(stranded) and stranded <= replayed_ids
        )
    metrics = {
        "refunds_wanted": len(expected),
        "refunds": len(refunded),
        "refunded_cents": sum(line["cents"] for line in refunded),
        "silences": sum(line["type"] == "info" for line in history),
        "replayed": len(replayed),
    }
    finished = {"every refund got a response or was abandoned": not outcomes.unfinished}
    return Judgement(_violations(expected, refunded, outcomes), coverage, metrics, cured=fix_checks, finished=finished)


def _refund_id(line: Line) -> str:
    return f"{line['order']}/{line['what']}"


def _violations(expected: list[str], refunded: list[Line], outcomes: Asked) -> tuple[Evidence, ...]:
    count = exactly_once(expected, map(_refund_id, refunded))
    doubles = [
        Evidence(
            "double_refund",
            (first.where, duplicate.where),
            f"{_refund_id(first)}: refunded for request {first['request']} "
            f"and again for request {duplicate['request']}",
            subjects=(),
        )
        for first, duplicate in repeats(refunded, _refund_id)
    ]
    missing = [
        Evidence("missing_refund", (line.where,), f"{name}: confirmed but never refunded", subjects=())
        for name, line in outcomes.told.items()
        if name in count.missing
    ]
    unknown = [
        Evidence(
            "outcome_unknown",
            (line.where,),
            f"{name}: outcome unknown; the orchestrator gave up without a response",
            subjects=(),
        )
        for name, line in outcomes.given_up.items()
    ]
    rejected = [
        Evidence("refused", (line.where,), f"{name}: refund request rejected", subjects=())
        for name, line in outcomes.refused.items()
    ]
    first_refund = {_refund_id(line): line for line in reversed(refunded)}
    unexpected = [
        Evidence(
            "strange_refund", (first_refund[name].where,), f"{name}: refunded but not in the workload", subjects=()
        )
        for name in count.strange  # not in the workload
    ]
    return (*doubles, *missing, *unknown, *rejected, *unexpected)
