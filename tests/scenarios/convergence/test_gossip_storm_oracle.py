"""Unit tests of the gossip-storm oracle on synthetic records."""

from __future__ import annotations

from pathlib import Path

import pytest

from scenarios.records.outcome import Outcome
from tests.scenarios.synthetic_runs import judged, run_dir

S = 1_000_000_000
NODES = [f"n{number}" for number in range(1, 51)]
CLIENTS = ("c1", "c2", "c3", "c4")
# Every range moved to the previous node; the first node's range moved twice.
TRUE = [
    NODES[-2],
    *NODES[:-1],
]
LAST_S = 10.0
REAL = {"true": TRUE, "old": [NODES[0], *TRUE[1:]]}


def ledger(agree_s: float | None, until_s: float = 28.0, behind: str = "n7", moves: int = 51) -> list[dict]:
    """Build map samples every 250 ms. `behind` stays stale until `agree_s` after the last move."""
    ranges = [
        (0, NODES[-1]),
        *((number, NODES[number - 1]) for number in range(1, 49)),
        (49, NODES[-2]),
        (0, NODES[-2]),
    ]
    lines: list[dict] = [
        {
            "kind": "moved",
            "range": range_,
            "owner": owner,
            "epoch": epoch,
            "mono_ns": round((LAST_S - (len(ranges) - epoch) / 10) * S),
        }
        for epoch, (range_, owner) in enumerate(ranges[:moves], 1)
    ]
    for look in range(1, round(until_s * 4) + 1):
        after_s = look / 4
        for node in NODES:
            kind = "old" if node == behind and (agree_s is None or after_s < agree_s) else "true"
            read = {"look": look, "node": node, "owners": " ".join(REAL[kind])}
            lines.append({"kind": "map", **read, "mono_ns": round((LAST_S + after_s) * S)})
        if agree_s is not None and after_s >= agree_s:
            break
    return lines


def fates(restarted: int = 50, down: str = "") -> list[dict]:
    lines: list[dict] = [{"process": node, "event": "started", "mono_ns": 0} for node in NODES]
    for node in NODES[:restarted]:
        lines.append({"process": node, "event": "exited", "status": -9, "mono_ns": 5 * S})
        lines.append({"process": node, "event": "started", "mono_ns": 5 * S + 1})
    return lines + ([{"process": down, "event": "exited", "status": -9, "mono_ns": 11 * S}] if down else [])


def history(answers: int = 100, lost_s: float = 0.0) -> list[dict]:
    """Build a client history. `lost_s` is the time after the last move of a request that finds no owner."""
    lines: list[dict] = []
    for index in range(1, answers + 2):
        lost = index > answers
        if lost and not lost_s:
            continue
        at_ns = round((LAST_S + (lost_s if lost else 0)) * S)
        begun = {"process": "c1", "index": index, "f": "get", "time": at_ns, "value": {"slot": index}}
        value = {"slot": index, "hops": 5 if lost else 0}
        lines += [
            {**begun, "type": "invoke"},
            {**begun, "type": "fail" if lost else "ok", "time": at_ns + 1, "value": value},
        ]
    return lines


def run(root: Path, book: list[dict], parent: list[dict] | None = None, asked: list[dict] | None = None) -> Outcome:
    asks = {f"history_{client}": history() for client in CLIENTS}
    records = {
        "supervisor": fates() if parent is None else parent,
        **asks,
        **({} if asked is None else {"history_c1": asked}),
    }
    return judged(run_dir(root, "gossip-storm", "broken", {}, [], ledger_rollout=book, **records))


def test_each_second_beyond_two_counts(tmp_path: Path) -> None:
    outcome = run(tmp_path, ledger(16.5))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"old_maps": 15})
    assert (outcome.metrics["converged_s"], outcome.metrics["rounds"]) == (16.5, 165)
    assert outcome.violations.evidence[0].text == "second 1 past the deadline: 1 of 50 maps is stale or missing"


@pytest.mark.parametrize(("agree_s", "verdict"), [(0.5, "PASS"), (2.0, "PASS"), (2.25, "FAIL")])
def test_two_seconds_are_allowed(tmp_path: Path, agree_s: float, verdict: str) -> None:
    assert run(tmp_path, ledger(agree_s)).verdict == verdict


def test_maps_that_never_converge_are_late_until_the_last_sample(tmp_path: Path) -> None:
    assert run(tmp_path / "long", ledger(None, until_s=12)).violations.count == 10
    assert run(tmp_path / "short", ledger(None, until_s=1)).verdict == "VACUOUS"


def test_identical_but_stale_maps_are_not_converged(tmp_path: Path) -> None:
    book = [{**line, "owners": " ".join(REAL["old"])} if line["kind"] == "map" else line for line in ledger(6)]
    assert run(tmp_path, book).verdict == "FAIL"


def test_lost_request_counts_only_after_the_deadline(tmp_path: Path) -> None:
    assert run(tmp_path / "late", ledger(1), asked=history(lost_s=2.5)).violations.by_rule == {"lost_request": 1}
    assert run(tmp_path / "early", ledger(1), asked=history(lost_s=1.5)).verdict == "PASS"


@pytest.mark.parametrize(
    ("parent", "book", "asked"),
    [
        (fates(restarted=49), ledger(1), None),
        (fates(down="n9"), ledger(3), None),
        (None, ledger(1, moves=48), None),
        (None, ledger(1), history(answers=99)),
        (None, [], None),
    ],
    ids=[
        "one was not restarted",
        "one was down when it mattered",
        "some ranges stayed",
        "a client had too few answers",
        "no records",
    ],
)
def test_run_with_unmet_coverage_is_vacuous(
    tmp_path: Path, parent: list[dict] | None, book: list[dict], asked: list[dict] | None
) -> None:
    assert run(tmp_path, book, parent, asked).verdict == "VACUOUS"


def test_duplicate_or_incomplete_records_do_not_pass(tmp_path: Path) -> None:
    whole = ledger(1)
    assert run(tmp_path / "whole", whole).verdict == "PASS"
    assert run(tmp_path / "twice", [line for line in whole for _ in range(2)]).verdict == "VACUOUS"
    assert run(tmp_path / "without n3", [line for line in whole if line.get("node") != "n3"]).verdict == "VACUOUS"
