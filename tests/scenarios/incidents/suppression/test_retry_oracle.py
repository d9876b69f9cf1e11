"""Unit tests of the retry-double-charge oracle on synthetic records."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.verdict.verdicts import Outcome
from tests.scenarios.synthetic_runs import Lines, judged, run_dir

PAYMENTS = [f"p-{number:02}" for number in range(1, 41)]
DROPPED = [f"p-{number:02}" for number in range(3, 40, 4)]
SLOW = ["p-01", "p-02", "p-04", "p-06", "p-08"]
FIRST, RETRY = 10_000, 20_000  # times of the first and second attempts


def charge(payment: str, request: int, at: int) -> dict[str, Any]:
    return {"kind": "charged", "payment": payment, "cents": 1, "request": request, "row": request, "mono_ns": at}


def history_record(index: int, at: int, kind: str, payment: str, **value: Any) -> dict[str, Any]:
    return {
        "index": index,
        "time": at,
        "type": kind,
        "process": "checkout",
        "f": "charge",
        "value": {"intent": payment, **value},
    }


def fault_records() -> Lines:
    """Build fault records: responses are dropped just after the charge, and slow requests are delayed on arrival."""
    dropped = [
        {"step": 0, "do": "drop_response", "phase": "hit", "value": payment, "mono_ns": FIRST + 500}
        for payment in DROPPED
    ]
    return dropped + [
        {"step": 1, "do": "delay", "phase": "hit", "value": payment, "mono_ns": FIRST} for payment in SLOW
    ]


def build_records(*, fixed: bool) -> tuple[Lines, Lines]:
    """Build a ledger and a history in which 15 payments time out and are retried. With `fixed`, retries are replays."""
    ledger: Lines = []
    history: Lines = []
    for number, payment in enumerate(PAYMENTS, 1):
        history.append(history_record(number, FIRST, "invoke", payment))
        if payment in SLOW:  # charged after the second attempt was sent
            ledger.append(charge(payment, number, RETRY + 500))
        else:
            ledger.append(charge(payment, number, FIRST + 100))
        if payment not in SLOW + DROPPED:
            history.append(history_record(number, FIRST + 200, "ok", payment))
            continue
        history.append({**history_record(number, FIRST + 600, "info", payment), "value": {"error": "no answer"}})
        history.append(history_record(100 + number, RETRY, "invoke", payment))
        history.append(history_record(100 + number, RETRY + 900, "ok", payment, replayed=fixed))
        if not fixed:
            ledger.append(charge(payment, 100 + number, RETRY + 100))
    return sorted(ledger, key=lambda line: int(line["mono_ns"])), history


def run_oracle(root: Path, ledger: Lines, history: Lines, faults: Lines | None = None, **changed: str) -> Outcome:
    variant = changed.pop("variant", "broken")
    workload = [{"id": payment, "cents": 1} for payment in PAYMENTS]
    records = {
        "ledger_payd": ledger,
        "history_checkout": history,
        "faults": fault_records() if faults is None else faults,
    }
    return judged(run_dir(root, "retry-double-charge", variant, changed, workload, **records))


def test_fifteen_are_charged_twice(tmp_path: Path) -> None:
    outcome = run_oracle(tmp_path, *build_records(fixed=False))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"double_charge": 15})
    assert all(where.startswith("ledger/payd.jsonl:") for where in outcome.violations.evidence[0].records)


def test_replays_pass(tmp_path: Path) -> None:
    outcome = run_oracle(tmp_path, *build_records(fixed=True), variant="canonical")
    assert (outcome.verdict, outcome.violations.count, outcome.metrics["replayed"]) == ("PASS", 0, 15)


@pytest.mark.parametrize(
    ("mutate", "by_rule"),
    [
        (
            lambda ledger, history: ([line for line in ledger if line["payment"] != "p-05"], history),
            {"told_and_not_charged": 1},
        ),
        (lambda ledger, history: ([*ledger, ledger[0]], history), {"double_charge": 1}),
        (lambda ledger, history: ([*ledger, charge("p-99", 200, 1)], history), {"strange_charge": 1}),
        (lambda ledger, history: (list(reversed(ledger)), history), {}),  # ledger order does not matter
    ],
    ids=["deleted", "doubled", "unexpected", "reordered"],
)
def test_every_mutation_of_a_fixed_run_is_detected(tmp_path: Path, mutate: Any, by_rule: dict[str, int]) -> None:
    outcome = run_oracle(tmp_path, *mutate(*build_records(fixed=True)), variant="canonical")
    assert outcome.violations.by_rule == by_rule
    assert outcome.verdict == ("FAIL" if by_rule else "PASS")


UNFINISHED = "every payment got a response or ran out of retries"


def _unanswered(history: Lines) -> Lines:
    return [line for line in history if (line["index"], line["type"]) != (5, "ok")]


def _timeouts(count: int) -> Lines:
    return [{**history_record(5, RETRY, "info", "p-05"), "value": {"error": "no answer"}}] * count


@pytest.mark.parametrize("timeouts", [0, 3])
def test_payment_still_being_retried_is_inconclusive(tmp_path: Path, timeouts: int) -> None:
    ledger, history = build_records(fixed=True)
    outcome = run_oracle(tmp_path / "fixed", ledger, _unanswered(history) + _timeouts(timeouts), variant="canonical")
    assert (outcome.verdict, outcome.violations.count, outcome.labelled_coverage()[UNFINISHED]) == ("VACUOUS", 0, False)
    ledger, history = build_records(fixed=False)
    outcome = run_oracle(tmp_path / "broken", ledger, _unanswered(history) + _timeouts(timeouts), retries="3")
    # Ending early does not excuse a violation.
    assert (outcome.verdict, outcome.violations.by_rule) == (
        "FAIL",
        {"double_charge": 15},
    )


def test_abandoned_payment_has_an_unknown_outcome(tmp_path: Path) -> None:
    ledger, history = build_records(fixed=True)
    outcome = run_oracle(tmp_path, ledger, _unanswered(history) + _timeouts(4), variant="canonical")
    assert (outcome.verdict, outcome.violations.by_rule, outcome.labelled_coverage()[UNFINISHED]) == (
        "FAIL",
        {"outcome_unknown": 1},
        True,
    )


def test_busy_response_is_not_final_but_a_rejection_is(tmp_path: Path) -> None:
    ledger, history = build_records(fixed=True)
    for status, verdict in ((409, "VACUOUS"), (422, "FAIL")):
        response = history_record(5, RETRY, "fail", "p-05", status=status)
        assert (
            run_oracle(tmp_path / str(status), ledger, [*_unanswered(history), response], variant="canonical").verdict
            == verdict
        )


def _without(do: str) -> Lines:
    return [line for line in fault_records() if line["do"] != do]


@pytest.mark.parametrize("faults", [[], _without("drop_response"), _without("delay"), fault_records()[1:]])
def test_run_without_faults_is_inconclusive(tmp_path: Path, faults: Lines) -> None:
    assert run_oracle(tmp_path, *build_records(fixed=False), faults=faults).verdict == "VACUOUS"


def test_responses_dropped_before_the_charge_are_inconclusive(tmp_path: Path) -> None:
    early = [{**line, "mono_ns": FIRST} if line["do"] == "drop_response" else line for line in fault_records()]
    assert run_oracle(tmp_path, *build_records(fixed=False), faults=early).verdict == "VACUOUS"


def test_attempts_without_overlap_are_inconclusive(tmp_path: Path) -> None:
    ledger, history = build_records(fixed=False)
    ledger = [{**line, "mono_ns": FIRST + 700} if line["mono_ns"] == RETRY + 500 else line for line in ledger]
    assert run_oracle(tmp_path, ledger, history).verdict == "VACUOUS"


def test_fix_without_replays_is_inconclusive(tmp_path: Path) -> None:
    ledger, history = build_records(fixed=True)
    history = [{**line, "value": {**line["value"], "replayed": False}} for line in history]
    assert run_oracle(tmp_path, ledger, history, variant="canonical").verdict == "VACUOUS"


@pytest.mark.parametrize(("silent", "verdict"), [(True, "PASS"), (False, "VACUOUS")])
def test_crash_counts_only_before_the_response(tmp_path: Path, silent: bool, verdict: str) -> None:
    ledger = [charge(payment, number, number) for number, payment in enumerate(PAYMENTS, 1)]
    oks = [history_record(number, 100 + number, "ok", payment) for number, payment in enumerate(PAYMENTS, 1)]
    history = [history_record(3, 3, "info", "p-03"), *oks] if silent else oks
    exits = [
        {"mono_ns": 3, "event": "exited", "process": "payd", "status": -9}
    ]  # between the third line and the fourth
    workload = [{"id": payment, "cents": 1} for payment in PAYMENTS]
    # Here, the ledger's timestamps are its sequence numbers: see `run_dirs.write_ledger`.
    ledger = [{**line, "mono_ns": number} for number, line in enumerate(ledger)]
    root = run_dir(
        tmp_path,
        "retry-double-charge",
        "canonical",
        {"crash": "after_effect"},
        workload,
        ledger_payd=ledger,
        history_checkout=history,
        faults=[],
        supervisor=exits,
    )
    assert judged(root).verdict == verdict
