"""Unit tests of the double-refund oracle on synthetic records."""

import random
from pathlib import Path
from typing import Any

import pytest

from scenarios.catalog import load_incident
from scenarios.verdict.verdicts import Outcome
from tests.scenarios.synthetic_runs import Lines, judged, run_dir

STEPS = load_incident("double-refund").workload_module.workload(random.Random(7))
CRASH_STEPS = (4, 9, 14)  # the service crashes after the refunds of these steps


def line_of(kind: str, step: dict[str, Any], request: int) -> dict[str, Any]:
    return {"kind": kind, "order": step["order"], "what": step["what"], "cents": step["cents"], "request": request}


def build_records(*, fixed: bool) -> tuple[Lines, Lines, Lines]:
    """Build a ledger, history and supervisor log. Time is the ledger position; crashes fall between records."""
    ledger: Lines = []
    history: Lines = []
    deaths: Lines = []
    for number, step in enumerate(STEPS):
        request, value = number * 10, {"intent": step["id"]}
        history.append({"index": request, "time": len(ledger), "type": "invoke", "value": value})
        ledger.append({**line_of("refunded", step, request), "mono_ns": len(ledger)})
        if number in CRASH_STEPS:
            deaths.append({"mono_ns": len(ledger), "event": "exited", "process": "refundd", "status": -9})
            history.append({"index": request, "time": len(ledger), "type": "info", "value": {"error": "gone"}})
            request += 1
            history.append({"index": request, "time": len(ledger), "type": "invoke", "value": value})
            ledger.append({**line_of("replayed" if fixed else "refunded", step, request), "mono_ns": len(ledger)})
        history.append({"index": request, "time": len(ledger), "type": "ok", "value": value})
    return ledger, history, deaths


def run_oracle(
    root: Path, ledger: Lines, history: Lines, deaths: Lines, variant: str = "broken", **changed: str
) -> Outcome:
    records = {"ledger_refundd": ledger, "history_sagad": history, "supervisor": deaths}
    return judged(run_dir(root, "double-refund", variant, changed, STEPS, **records))


def test_each_crash_causes_a_double_refund(tmp_path: Path) -> None:
    outcome = run_oracle(tmp_path, *build_records(fixed=False))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"double_refund": 3})


def test_replays_in_the_same_places_pass(tmp_path: Path) -> None:
    outcome = run_oracle(tmp_path, *build_records(fixed=True), variant="canonical")
    assert (outcome.verdict, outcome.violations.count, outcome.metrics["replayed"]) == ("PASS", 0, 3)


@pytest.mark.parametrize(
    ("mutate", "by_rule"),
    [
        (lambda ledger, history, deaths: (ledger[1:], history, deaths), {"missing_refund": 1}),
        (
            lambda ledger, history, deaths: ([*ledger, {**ledger[0], "mono_ns": 10**6}], history, deaths),
            {"double_refund": 1},
        ),
        (
            lambda ledger, history, deaths: (
                [*ledger, {**ledger[0], "order": "order-9", "mono_ns": 10**6}],
                history,
                deaths,
            ),
            {"strange_refund": 1},
        ),
    ],
    ids=["deleted", "doubled", "unexpected"],
)
def test_every_mutation_of_a_fixed_run_is_detected(tmp_path: Path, mutate: Any, by_rule: dict[str, int]) -> None:
    outcome = run_oracle(tmp_path, *mutate(*build_records(fixed=True)), variant="canonical")
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", by_rule)


def _unanswered(history: Lines) -> Lines:
    return [line for line in history if (line["index"], line["type"]) != (0, "ok")]


@pytest.mark.parametrize("refunded", [True, False])
def test_refund_still_being_retried_is_inconclusive(tmp_path: Path, refunded: bool) -> None:
    ledger, history, deaths = build_records(fixed=True)
    outcome = run_oracle(tmp_path, ledger if refunded else ledger[1:], _unanswered(history), deaths, "canonical")
    assert (outcome.verdict, outcome.violations.count) == ("VACUOUS", 0)
    assert outcome.labelled_coverage()["every refund got a response or was abandoned"] is False


def test_lost_response_without_a_retry_is_an_unknown_outcome(tmp_path: Path) -> None:
    ledger, history, deaths = build_records(fixed=False)
    timeout = {"index": 0, "time": 1, "type": "info", "value": {"error": "gone"}}
    outcome = run_oracle(tmp_path, ledger, [*_unanswered(history), timeout], deaths, retry="off")
    assert (outcome.verdict, outcome.violations.by_rule["outcome_unknown"]) == ("FAIL", 1)


@pytest.mark.parametrize(
    "mutate",
    [
        lambda ledger, history, deaths: (ledger, history, []),
        lambda ledger, history, deaths: (ledger, history, deaths[1:]),
        lambda ledger, history, deaths: (ledger, [line for line in history if line["type"] != "info"], deaths),
        lambda ledger, history, deaths: (
            ledger,
            history,
            [{**death, "mono_ns": death["mono_ns"] + 1} for death in deaths],
        ),
    ],
    ids=["no crashes", "two crashes", "the client got a response", "crashed at another point"],
)
@pytest.mark.parametrize("fixed", [True, False])
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, mutate: Any, fixed: bool) -> None:
    outcome = run_oracle(tmp_path, *mutate(*build_records(fixed=fixed)), variant="canonical" if fixed else "broken")
    assert outcome.verdict == "VACUOUS"


def test_fix_without_replays_is_inconclusive(tmp_path: Path) -> None:
    ledger, history, deaths = build_records(fixed=True)
    assert (
        run_oracle(
            tmp_path, [line for line in ledger if line["kind"] == "refunded"], history, deaths, "canonical"
        ).verdict
        == "VACUOUS"
    )
