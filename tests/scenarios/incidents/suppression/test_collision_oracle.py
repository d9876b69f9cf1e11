"""Unit tests of the idempotency-key-collision oracle on synthetic records."""

import random
from pathlib import Path
from typing import Any

import pytest

from scenarios.catalog import load_incident
from scenarios.drill.scoring.truth_resolver import find_ground_truth
from scenarios.verdict.verdicts import Outcome
from tests.scenarios.synthetic_runs import Lines, judged, run_dir

INTENTS = load_incident("idempotency-key-collision").workload_module.workload(random.Random(7))
LOST = [f"landlord-{number:02}" for number in (8, 10, 12, 14, 16, 18)]


def charge(intent: dict[str, Any], at: int) -> dict[str, Any]:
    return {
        "kind": "charged",
        "user": intent["user"],
        "cents": intent["cents"],
        "recipient": intent["recipient"],
        "mono_ns": at,
    }


def build_records(key: str) -> tuple[Lines, Lines, Lines]:
    """Build the ledger, history and faults of a batch keyed by the fields in `key`, with six lost responses."""
    ledger: Lines = []
    history: Lines = []
    faults: Lines = []
    owner: dict[str, str] = {}
    for number, intent in enumerate(INTENTS):
        key_value = "|".join(intent[field] for field in key.split())
        value = {"intent": intent["id"], "key": key_value}
        history.append({"index": number, "time": number, "type": "invoke", "value": value})
        fresh = owner.setdefault(key_value, intent["id"]) == intent["id"]
        if fresh:
            ledger.append(charge(intent, number))
        replayed = not fresh
        if intent["recipient"] in LOST:
            faults.append(
                {"step": 0, "do": "drop_response", "phase": "hit", "value": intent["recipient"], "mono_ns": number + 1}
            )
            history.append({"index": 100 + number, "time": number, "type": "invoke", "value": value})
            replayed = True
        history.append(
            {"index": number, "time": number, "type": "ok", "value": {**value, "receipt": "r", "replayed": replayed}}
        )
    return ledger, history, faults


def run_oracle(
    root: Path, ledger: Lines, history: Lines, faults: Lines, variant: str = "broken", **changed: str
) -> Outcome:
    records = {"ledger_payd": ledger, "history_batch": history, "faults": faults}
    return judged(run_dir(root, "idempotency-key-collision", variant, changed, INTENTS, **records))


def test_broad_key_loses_25_payments(tmp_path: Path) -> None:
    outcome = run_oracle(tmp_path, *build_records("user batch"))
    assert (outcome.verdict, outcome.violations.by_rule, outcome.metrics["missing_cents"]) == (
        "FAIL",
        {"silently_lost": 25},
        5_700_00,
    )


def test_full_key_loses_no_payment(tmp_path: Path) -> None:
    outcome = run_oracle(tmp_path, *build_records("user op entity"), variant="canonical")
    assert (outcome.verdict, outcome.violations.count, outcome.metrics["missing_cents"]) == ("PASS", 0, 0)


def _with(line: dict[str, Any], **value: Any) -> dict[str, Any]:
    return {**line, "value": {**line["value"], **value}}


def _refused(lines: Lines) -> Lines:
    """Turn the first response into a 422."""
    at = next(number for number, line in enumerate(lines) if line["type"] == "ok")
    return [
        *lines[:at],
        {**lines[at], "type": "fail", "value": {**lines[at]["value"], "status": 422}},
        *lines[at + 1 :],
    ]


@pytest.mark.parametrize(
    ("mutate", "by_rule"),
    [
        (lambda ledger, history, faults: (ledger[1:], history, faults), {"silently_lost": 1}),
        (lambda ledger, history, faults: ([*ledger, ledger[0]], history, faults), {"double_charge": 1}),
        (lambda ledger, history, faults: (ledger, _refused(history), faults), {"loudly_refused": 1}),
        (lambda ledger, history, faults: (ledger[::-1], history, [{**hit, "mono_ns": 10**6} for hit in faults]), {}),
        (
            lambda ledger, history, faults: ([{**ledger[0], "cents": 1}, *ledger[1:]], history, faults),
            {"silently_lost": 1, "double_charge": 1},
        ),
    ],
    ids=["deleted", "doubled", "refused", "reordered", "another amount"],
)
def test_every_mutation_of_a_fixed_run_is_detected(tmp_path: Path, mutate: Any, by_rule: dict[str, int]) -> None:
    outcome = run_oracle(tmp_path, *mutate(*build_records("user op entity")), variant="canonical")
    assert outcome.violations.by_rule == by_rule
    assert outcome.verdict == ("FAIL" if by_rule else "PASS")


@pytest.mark.parametrize(
    ("timeouts", "verdict", "by_rule"), [(0, "VACUOUS", {}), (3, "VACUOUS", {}), (4, "FAIL", {"outcome_unknown": 1})]
)
def test_abandoned_payment_has_an_unknown_outcome(
    tmp_path: Path, timeouts: int, verdict: str, by_rule: dict[str, int]
) -> None:
    ledger, history, faults = build_records("user op entity")
    history = [line for line in history if (line["index"], line["type"]) != (5, "ok")]
    history += [{"index": 5, "time": 9, "type": "info", "value": {"error": "no answer"}}] * timeouts
    outcome = run_oracle(tmp_path, ledger, history, faults, variant="canonical")
    assert (outcome.verdict, outcome.violations.by_rule) == (verdict, by_rule)
    assert outcome.labelled_coverage()["every payment got a response or ran out of retries"] is (timeouts == 4)


@pytest.mark.parametrize(
    "mutate",
    [
        lambda ledger, history, faults: (ledger, history, []),
        lambda ledger, history, faults: (ledger, history, [{**hit, "mono_ns": 0} for hit in faults]),
        lambda ledger, history, faults: (ledger, [line for line in history if line["index"] < 100], faults),
        lambda ledger, history, faults: (ledger, [_with(line, replayed=False) for line in history], faults),
        lambda ledger, history, faults: (
            ledger,
            [_with(line, key=line["value"]["intent"]) for line in history],
            faults,
        ),
    ],
    ids=["no response dropped", "dropped too early", "not retried", "not replayed", "no key shared"],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, mutate: Any) -> None:
    assert run_oracle(tmp_path, *mutate(*build_records("user batch"))).verdict == "VACUOUS"


@pytest.mark.parametrize(("key", "relevant"), [("user batch", {"landlord-01", "city"}), ("user op entity", set())])
def test_replay_of_a_retried_payment_is_not_drill_evidence(key: str, relevant: set[str], tmp_path: Path) -> None:
    ledger, history, faults = build_records(key)
    users = {"landlord-01": "u-01", "city": "u-08"} | {recipient: f"u-{recipient[-2:]}" for recipient in LOST}
    ledger += [{"kind": "replayed", "user": user, "recipient": name, "mono_ns": 99} for name, user in users.items()]
    outcome = run_oracle(tmp_path, ledger, history, faults)
    evidence = find_ground_truth(load_incident("idempotency-key-collision").spec, outcome).evidence
    lines = [ledger[number - 1] for number in evidence.get("ledger/payd", ())]
    assert {line["recipient"] for line in lines if line["kind"] == "replayed"} == relevant
