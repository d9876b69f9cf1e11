"""Unit tests of the 2pc-in-doubt oracle on synthetic records."""

from pathlib import Path
from typing import Any

import pytest

from tests.scenarios.incidents.transactions.in_doubt_runs import (
    CENTS,
    OPEN,
    RESTART_MS,
    both,
    ended,
    prepared,
    refused,
    resolved,
    rules,
    run_oracle,
    stepped,
)


def test_five_in_doubt_for_eight_seconds_are_five_violations(tmp_path: Path) -> None:
    judgement = run_oracle(tmp_path, resolved(9_000))
    assert rules(judgement) == {"in_doubt": 5}
    assert judgement.violations[0].text == "t1: locked at banka for 8.1 s, at bankb for 8.1 s"
    assert judgement.violations[0].records[:2] == ("ledger/banka.jsonl:4", "ledger/banka.jsonl:9")
    assert all(judgement.coverage.values())
    assert judgement.metrics["longest_in_doubt_ms"] == 8_100


def test_transfers_resolved_in_time_pass(tmp_path: Path) -> None:
    judgement = run_oracle(tmp_path, resolved(2_900))
    assert rules(judgement) == {}
    assert all(judgement.coverage.values())


def test_the_limit_follows_the_scale(tmp_path: Path) -> None:
    assert rules(run_oracle(tmp_path, resolved(2_901))) == {"in_doubt": 5}
    assert rules(run_oracle(tmp_path, resolved(2_901), scale=2.0)) == {}


NOT_INTERRUPTED = "no transfer was interrupted by the end of the run"


@pytest.mark.parametrize(("end_ms", "result"), [(11_701, {"in_doubt": 1}), (11_700, {"in_doubt": 1}), (11_699, {})])
def test_unresolved_transfer_is_a_violation_once_overdue(tmp_path: Path, end_ms: float, result: dict[str, int]) -> None:
    lines = resolved(1_500)
    lines["banka"].append(prepared("t9", 9_700, -1))
    judgement = run_oracle(tmp_path, lines, end_ms=end_ms)
    assert (rules(judgement), judgement.finished[NOT_INTERRUPTED]) == (result, bool(result))


@pytest.mark.parametrize(("end_ms", "result"), [(9_800, {}), (12_000, {"in_doubt": 1, "sum": 1, "word": 1})])
def test_commit_in_flight_at_the_end_is_not_missing_money(
    tmp_path: Path, end_ms: float, result: dict[str, int]
) -> None:
    """The customer and one bank have the decision, and the other bank would receive it a moment later."""
    lines = resolved(1_500)
    lines["banka"] += [prepared("t9", 9_700, -1), ended("t9", 9_750, -1, "committed")]
    lines["bankb"].append(prepared("t9", 9_700, 1))
    assert rules(run_oracle(tmp_path, lines, {"t9": "ok"}, end_ms=end_ms)) == result


def test_half_done_saga_at_the_end_is_not_missing_money(tmp_path: Path) -> None:
    lines = resolved(1_500)
    lines["banka"].append(stepped("t9", 9_700, -1, "take"))
    assert rules(run_oracle(tmp_path / "late", lines, end_ms=12_000)) == {"sum": 1}
    not_overdue = run_oracle(tmp_path / "young", lines, end_ms=9_800)
    assert (rules(not_overdue), not_overdue.finished[NOT_INTERRUPTED]) == ({}, False)


def test_mixed_commit_and_abort_is_torn_and_loses_money(tmp_path: Path) -> None:
    lines = resolved(1_500)
    lines["banka"][7] = ended("t1", 1_400, -1, "committed")
    result = run_oracle(tmp_path, lines)
    assert rules(result) == {"torn": 1, "sum": 1}
    assert [evidence.text for evidence in result.violations] == [
        "t1: committed at banka by c1, aborted at bankb by c1",
        f"total balance is {CENTS} cents below the initial 20000 with no transfer open",
    ]


def test_money_is_not_missing_between_the_two_commits(tmp_path: Path) -> None:
    lines = resolved(1_500)
    lines["banka"][7:12] = [ended(txn, 1_400, -1, "committed") for txn in OPEN]
    lines["bankb"][7:12] = [ended(txn, 1_600, 1, "committed") for txn in OPEN]
    assert rules(run_oracle(tmp_path, lines, {"t1": "ok"})) == {}


@pytest.mark.parametrize(
    ("reported", "violations"),
    [({"t1": "ok"}, 1), ({"t1": "fail"}, 0), ({"t1": "info"}, 0), ({"t6": "fail"}, 1), ({"t6": "ok"}, 0)],
)
def test_reported_outcome_must_match_the_ledgers(tmp_path: Path, reported: dict[str, str], violations: int) -> None:
    assert rules(run_oracle(tmp_path, resolved(1_500), reported)).get("word", 0) == violations


@pytest.mark.parametrize(
    ("bank", "line"),
    [
        ("banka", ended("t6", 9_502, -1, "committed")),  # twice
        ("banka", ended("t99", 9_502, -1, "committed")),  # never requested
        ("banka", {**ended("t9", 9_502, -1, "committed"), "account": "A2"}),  # another account
        ("banka", {**ended("t9", 9_502, -1, "committed"), "cents": -CENTS - 1}),  # another amount
    ],
)
def test_unrequested_change_is_a_violation(tmp_path: Path, bank: str, line: dict[str, Any]) -> None:
    lines = resolved(1_500)
    lines[bank].append(line)
    assert rules(run_oracle(tmp_path, lines))["strange"] == 1


def test_run_without_transfers_before_the_crash_is_inconclusive(tmp_path: Path) -> None:
    lines = {bank: [line for line in ledger if line["txn"] != "t8"] for bank, ledger in resolved(9_000).items()}
    assert not run_oracle(tmp_path, lines).coverage["transfers succeeded before the crash"]


def test_half_done_saga_is_a_violation_once_overdue(tmp_path: Path) -> None:
    taken = {
        "banka": [stepped(txn, 900, -1, "take") for txn in OPEN],
        "bankb": [stepped(txn, 9_100, 1, "give") for txn in OPEN],
    }
    taken["bankb"].append(refused("t7", 9_600, 1))
    complete = run_oracle(tmp_path / "whole", taken)
    assert rules(complete) == {}
    assert all(complete.coverage.values())
    incomplete = run_oracle(tmp_path / "half", {"banka": taken["banka"], "bankb": taken["bankb"][1:]})
    assert rules(incomplete) == {"sum": 1}
    assert incomplete.violations[0].text.endswith("at the end of the run")


def test_reversed_debit_leaves_no_violation(tmp_path: Path) -> None:
    lines = resolved(1_500)
    lines["banka"] += [stepped("t9", 9_700, -1, "take"), stepped("t9", 9_800, 1, "give_back")]
    lines["bankb"].append(refused("t9", 9_750, 1))
    assert rules(run_oracle(tmp_path, lines, {"t9": "fail"})) == {}
    assert rules(run_oracle(tmp_path, lines, {"t9": "ok"})) == {"word": 1}


def test_four_open_transfers_are_inconclusive(tmp_path: Path) -> None:
    lines = resolved(9_000)
    for bank in lines:
        lines[bank] = [line for line in lines[bank] if line["txn"] != "t1"]
    assert not run_oracle(tmp_path / "five", lines).coverage["5 or more transfers were open at the coordinator crash"]
    assert run_oracle(tmp_path / "one", lines, kill_point="one_in_doubt").coverage[
        "1 or more transfers were open at the coordinator crash"
    ]


def test_run_without_transfers_after_the_restart_is_inconclusive(tmp_path: Path) -> None:
    lines = {bank: [line for line in ledger if line["txn"] != "t6"] for bank, ledger in resolved(9_000).items()}
    assert not run_oracle(tmp_path, lines).coverage["transfers resumed after the coordinator restarted"]


def test_empty_run_is_inconclusive(tmp_path: Path) -> None:
    judgement = run_oracle(tmp_path, both(prepared, "t1", RESTART_MS + 1))
    assert not any(judgement.coverage.values())
