"""Oracle: check that every payment confirmed to the batch client has its own charge in payd's ledger.

Payments are matched to charges by user, amount and recipient, never by the idempotency key, because the key is what is
under test. Double charges, rejected payments and unknown outcomes are also violations.

Coverage: six responses were dropped and their payments retried. With the broad key, 25 payments reused another's key.
"""

from __future__ import annotations

from collections import Counter
from typing import Any

from scenarios.records import Asked, Evidence, Judgement, Line, Params, Records, asked

CLIENT = "batch"
LOST_RESPONSES = 6
COLLISIONS_MIN = 25
RETRIES = 3
Terms = tuple[str, int, str]  # (user, cents, recipient)


def judge(records: Records, params: Params) -> Judgement:
    """Check that every payment was charged exactly once and confirmed."""
    intents = records.truth()["workload"]
    ledger = records.ledger("payd")
    history = records.history(CLIENT)
    charged = [line for line in ledger if line["kind"] == "charged"]
    outcomes = asked([intent["id"] for intent in intents], history, RETRIES)
    confirmed = outcomes.told
    retried = _retried_intents(history)
    fix_checks: dict[str, bool] = {}
    coverage = {
        "six responses were dropped after the charge": len(_recipients_of_lost_responses(records, charged))
        >= LOST_RESPONSES,
        "those payments were retried": len(retried) >= LOST_RESPONSES,
    }
    if params.toggles["server_idem"] == "on" and params.toggles["key_ttl_ms"] != "50":
        replayed = {intent for intent in retried if intent in confirmed and confirmed[intent]["value"].get("replayed")}
        # With the broad key, replays trigger the bug and count as coverage. Otherwise they are part of the fix.
        checks = coverage if params.toggles["key"] == "user+batch" else fix_checks
        checks["the retries received stored results"] = len(replayed) >= LOST_RESPONSES
    if params.toggles["key"] == "user+batch":
        coverage["25 payments reused an earlier payment's key"] = _count_key_collisions(history) >= COLLISIONS_MIN
    violations = _violations(intents, charged, outcomes)
    missing_cents = sum(intent["cents"] for intent in intents) - sum(line["cents"] for line in charged)
    metrics = {
        "intents": len(intents),
        "told_ok": len(confirmed),
        "charges": len(charged),
        "missing_cents": missing_cents,
        "replays": sum(line["kind"] == "replayed" for line in ledger),
        "mismatches": sum(line["kind"] == "mismatch" for line in ledger),
    }
    finished = {"every payment got a response or ran out of retries": not outcomes.unfinished}
    return Judgement(violations, coverage, metrics, cured=fix_checks, finished=finished)


def _terms(record: Any) -> Terms:
    return record["user"], record["cents"], record["recipient"]


def _violations(intents: list[dict[str, Any]], charged: list[Line], outcomes: Asked) -> tuple[Evidence, ...]:
    """Return all violations. Payments with equal terms are interchangeable, so only their counts are compared."""
    charges = Counter(map(_terms, charged))
    expected = Counter(map(_terms, intents))
    lost = []
    unmatched = Counter(charges)
    for intent in intents:
        if intent["id"] not in outcomes.told:
            continue
        unmatched[_terms(intent)] -= 1
        if unmatched[_terms(intent)] < 0:
            response = outcomes.told[intent["id"]]
            lost.append(
                Evidence(
                    "silently_lost",
                    (response.where,),
                    f"{_describe_intent(intent)}: "
                    f"confirmed with receipt {response['value'].get('receipt')} but not charged",
                    subjects=(intent["user"],),
                )
            )
    rejected = [
        Evidence(
            "loudly_refused",
            (outcomes.refused[intent["id"]].where,),
            f"{_describe_intent(intent)}: rejected because its key was used for another request",
            subjects=(intent["user"],),
        )
        for intent in intents
        if intent["id"] in outcomes.refused
    ]
    unknown = [
        Evidence(
            "outcome_unknown",
            (outcomes.given_up[intent["id"]].where,),
            f"{_describe_intent(intent)}: outcome unknown after the last retry",
            subjects=(intent["user"],),
        )
        for intent in intents
        if intent["id"] in outcomes.given_up
    ]
    doubles = [
        Evidence(
            "double_charge",
            tuple(line.where for line in charged if _terms(line) == terms),
            f"{terms[0]}: {terms[1]} cents paid to {terms[2]} {count} times",
            subjects=(terms[0],),
        )
        for terms, count in charges.items()
        for _ in range(count - expected[terms])
    ]
    return (*lost, *rejected, *unknown, *doubles)


def _describe_intent(intent: dict[str, Any]) -> str:
    return f"{intent['id']} ({intent['user']}'s {intent['op']} for {intent['entity']})"


def _recipients_of_lost_responses(records: Records, charged: list[Line]) -> set[str]:
    """Return the recipients for which a response was dropped after the charge was recorded."""
    hits = {line["value"]: line["mono_ns"] for line in records.faults() if line["phase"] == "hit"}
    return {
        line["recipient"] for line in charged if line["recipient"] in hits and line["mono_ns"] < hits[line["recipient"]]
    }


def _retried_intents(history: list[Line]) -> set[str]:
    sent = Counter(line["value"]["intent"] for line in history if line["type"] == "invoke")
    return {intent for intent, count in sent.items() if count > 1}


def _count_key_collisions(history: list[Line]) -> int:
    """Count the payments whose key was first used by a different payment."""
    first: dict[str, str] = {}
    for line in history:
        if line["type"] == "invoke":
            first.setdefault(line["value"]["key"], line["value"]["intent"])
    key_by_intent = {line["value"]["intent"]: line["value"]["key"] for line in history if line["type"] == "invoke"}
    return sum(first[key] != intent for intent, key in key_by_intent.items())
