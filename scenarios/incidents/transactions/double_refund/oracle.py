"""Oracle: check that the refund service issued every refund exactly once and confirmed it to the orchestrator.

Each cancelled order needs two refunds, one for the goods and one for shipping. The oracle compares the ledger of the
refund service (refundd) with the request history of the saga orchestrator (sagad).

Violations: a refund is issued twice, confirmed but not issued, rejected, left with an unknown outcome, or not in the
workload.

Coverage (required for a conclusive run): the service crashed three times after committing a refund and before
responding.
"""

from cluster.check.once import exactly_once, repeats
from scenarios.records import IntentOutcomes, Line, OracleResult, Records, RunParams, Violation, classify_intents

REFUND_PROCESS = "refundd"
ORCHESTRATOR_PROCESS = "sagad"
CRASH_COUNT = 3  # required crashes between committing a refund and responding
RETRY_LIMIT_BY_SETTING = {"off": 0, "on": 30}  # retries that the orchestrator makes, by `retry` setting


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that every refund was issued exactly once and confirmed."""
    expected = [refund["id"] for refund in records.generated_input()["workload"]]
    ledger = records.ledger(REFUND_PROCESS)
    history = records.history(ORCHESTRATOR_PROCESS)
    refunded = [line for line in ledger if line["kind"] == "refunded"]
    outcomes = classify_intents(expected, history, RETRY_LIMIT_BY_SETTING[params.settings["retry"]])
    replayed = [line for line in ledger if line["kind"] == "replayed"]
    interrupted = {
        _refund_id(line)
        for line in records.unacknowledged_before_exit(REFUND_PROCESS, ORCHESTRATOR_PROCESS, "refunded")
    }
    fix_checks: dict[str, bool] = {}
    coverage = {"refundd crashed three times between commit and response": len(interrupted) >= CRASH_COUNT}
    full_fix = {"idempotency": "on", "key": "saga+step+kind", "store": "same_txn", "retry": "on"}
    if full_fix.items() <= params.settings.items():
        replayed_ids = {_refund_id(line) for line in replayed}
        fix_checks["each interrupted refund was retried and returned its stored result"] = (
            bool(interrupted) and interrupted <= replayed_ids
        )
    metrics = {
        "refunds_wanted": len(expected),
        "refunds": len(refunded),
        "refunded_cents": sum(line["cents"] for line in refunded),
        "silences": sum(line["type"] == "info" for line in history),
        "replayed": len(replayed),
    }
    finished = {"every refund got a response or was abandoned": not outcomes.unfinished}
    return OracleResult(
        _find_violations(expected, refunded, outcomes), coverage, metrics, fixed=fix_checks, finished=finished
    )


def _refund_id(line: Line) -> str:
    """Return the workload ID of a ledger record's refund, such as "order-1001/shipping"."""
    return f"{line['order']}/{line['what']}"


def _find_violations(
    expected_refund_ids: list[str], refunds: list[Line], outcomes: IntentOutcomes
) -> tuple[Violation, ...]:
    tally = exactly_once(expected_refund_ids, map(_refund_id, refunds))
    duplicates = [
        Violation(
            "double_refund",
            (first.where, duplicate.where),
            f"{_refund_id(first)}: refunded for request {first['request']} "
            f"and again for request {duplicate['request']}",
            subjects=(first["order"],),
        )
        for first, duplicate in repeats(refunds, _refund_id)
    ]
    missing = [
        Violation("missing_refund", (line.where,), f"{refund_id}: confirmed but never refunded", subjects=())
        for refund_id, line in outcomes.succeeded.items()
        if refund_id in tally.missing
    ]
    unknown = [
        Violation(
            "outcome_unknown",
            (line.where,),
            f"{refund_id}: outcome unknown; the orchestrator gave up without a response",
            subjects=(),
        )
        for refund_id, line in outcomes.given_up.items()
    ]
    rejected = [
        Violation("refused", (line.where,), f"{refund_id}: refund request rejected", subjects=())
        for refund_id, line in outcomes.rejected.items()
    ]
    first_refund = {_refund_id(line): line for line in reversed(refunds)}
    unexpected = [
        Violation(
            "strange_refund",
            (first_refund[refund_id].where,),
            f"{refund_id}: refunded, but no such refund was requested",
            subjects=(),
        )
        for refund_id in tally.unexpected  # not in the workload
    ]
    return (*duplicates, *missing, *unknown, *rejected, *unexpected)
