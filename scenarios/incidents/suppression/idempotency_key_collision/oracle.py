"""Oracle: check that every payment confirmed to the client has its own charge in the payment service's ledger.

Payments are matched to charges by user, amount and recipient (their terms), never by the idempotency key, because the
key is what is under test. The client's history calls a payment an "intent", which can have several attempts.

Violations: a payment is confirmed but not charged, charged twice, rejected, or left with an unknown outcome.

Coverage (required for a conclusive run): six responses were dropped and their payments retried. With the overly broad
key of the broken variant (`key=user+batch`), 25 payments must also have reused another payment's key.
"""

from collections import Counter
from typing import Any

from scenarios.records import IntentOutcomes, Line, OracleResult, Records, RunParams, Violation, classify_intents

CLIENT_PROCESS = "batch"
LOST_RESPONSES = 6  # responses that the incident drops after the charge
COLLISIONS_MIN = 25  # payments that must reuse another payment's key when `key=user+batch`
RETRY_LIMIT = 3  # the client's retry limit per payment (`retries` in `incident.toml`)
PaymentTerms = tuple[str, int, str]  # (user, cents, recipient)


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that every payment was charged exactly once and confirmed."""
    payments = records.generated_input()["workload"]
    ledger = records.ledger("payd")
    history = records.history(CLIENT_PROCESS)
    charged = [line for line in ledger if line["kind"] == "charged"]
    outcomes = classify_intents([payment["id"] for payment in payments], history, RETRY_LIMIT)
    confirmed = outcomes.succeeded
    retried = _retried_payments(history)
    fix_checks: dict[str, bool] = {}
    coverage = {
        "six responses were dropped after the charge": len(_recipients_of_lost_responses(records, charged))
        >= LOST_RESPONSES,
        "the payments with dropped responses were retried": len(retried) >= LOST_RESPONSES,
    }
    if params.settings["server_idem"] == "on" and params.settings["key_ttl_ms"] != "50":
        replayed = {
            payment for payment in retried if payment in confirmed and confirmed[payment]["value"].get("replayed")
        }
        # With the broad key, replays trigger the bug and count as coverage. Otherwise they are part of the fix.
        checks = coverage if params.settings["key"] == "user+batch" else fix_checks
        checks["the retries received stored results"] = len(replayed) >= LOST_RESPONSES
    if params.settings["key"] == "user+batch":
        coverage["25 payments reused an earlier payment's key"] = _count_key_collisions(history) >= COLLISIONS_MIN
    violations = _find_violations(payments, charged, outcomes)
    missing_cents = sum(payment["cents"] for payment in payments) - sum(line["cents"] for line in charged)
    metrics = {
        "intents": len(payments),
        "told_ok": len(confirmed),
        "charges": len(charged),
        "missing_cents": missing_cents,
        "replays": sum(line["kind"] == "replayed" for line in ledger),
        "mismatches": sum(line["kind"] == "mismatch" for line in ledger),
    }
    finished = {"every payment got a response or ran out of retries": not outcomes.unfinished}
    return OracleResult(violations, coverage, metrics, fixed=fix_checks, finished=finished)


def _payment_terms(payment_or_charge: Any) -> PaymentTerms:
    return payment_or_charge["user"], payment_or_charge["cents"], payment_or_charge["recipient"]


def _find_violations(
    payments: list[dict[str, Any]], charges_in_ledger: list[Line], outcomes: IntentOutcomes
) -> tuple[Violation, ...]:
    """Return all violations. Payments with equal terms are interchangeable, so only their counts are compared."""
    charges = Counter(map(_payment_terms, charges_in_ledger))
    expected = Counter(map(_payment_terms, payments))
    lost = []
    unmatched = Counter(charges)
    for payment in payments:
        if payment["id"] not in outcomes.succeeded:
            continue
        unmatched[_payment_terms(payment)] -= 1
        if unmatched[_payment_terms(payment)] < 0:
            response = outcomes.succeeded[payment["id"]]
            lost.append(
                Violation(
                    "silently_lost",
                    (response.where,),
                    f"{_describe_payment(payment)}: "
                    f"confirmed with receipt {response['value'].get('receipt')} but not charged",
                    subjects=(payment["user"], payment["id"]),
                )
            )
    rejected = [
        Violation(
            "loudly_refused",
            (outcomes.rejected[payment["id"]].where,),
            f"{_describe_payment(payment)}: rejected because its key was used for another request",
            subjects=(payment["user"],),
        )
        for payment in payments
        if payment["id"] in outcomes.rejected
    ]
    unknown = [
        Violation(
            "outcome_unknown",
            (outcomes.given_up[payment["id"]].where,),
            f"{_describe_payment(payment)}: outcome unknown after the last retry",
            subjects=(payment["user"],),
        )
        for payment in payments
        if payment["id"] in outcomes.given_up
    ]
    duplicates = [
        Violation(
            "double_charge",
            tuple(line.where for line in charges_in_ledger if _payment_terms(line) == terms),
            f"{terms[0]}: {terms[1]} cents paid to {terms[2]} {count} times",
            subjects=(terms[0],),
        )
        for terms, count in charges.items()
        for _ in range(count - expected[terms])
    ]
    return (*lost, *rejected, *unknown, *duplicates)


def _describe_payment(payment: dict[str, Any]) -> str:
    return f"{payment['id']} ({payment['user']}'s {payment['op']} for {payment['entity']})"


def _recipients_of_lost_responses(records: Records, charges: list[Line]) -> set[str]:
    """Return the recipients for which a response was dropped after the charge was recorded."""
    dropped_ns = {line["value"]: line["mono_ns"] for line in records.fault_log() if line["phase"] == "hit"}
    return {
        line["recipient"]
        for line in charges
        if line["recipient"] in dropped_ns and line["mono_ns"] < dropped_ns[line["recipient"]]
    }


def _retried_payments(history: list[Line]) -> set[str]:
    attempt_counts = Counter(line["value"]["intent"] for line in history if line["type"] == "invoke")
    return {payment for payment, count in attempt_counts.items() if count > 1}


def _count_key_collisions(history: list[Line]) -> int:
    """Count the payments whose key was first used by a different payment."""
    first_payment_by_key: dict[str, str] = {}
    for line in history:
        if line["type"] == "invoke":
            first_payment_by_key.setdefault(line["value"]["key"], line["value"]["intent"])
    key_by_payment = {line["value"]["intent"]: line["value"]["key"] for line in history if line["type"] == "invoke"}
    return sum(first_payment_by_key[key] != payment for payment, key in key_by_payment.items())
