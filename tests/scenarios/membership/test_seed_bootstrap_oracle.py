"""Unit tests of the seed-bootstrap oracle on synthetic records."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.scenarios.synthetic_runs import judged, run_dir

S = 1_000_000_000
NODES = [f"db{number}" for number in range(1, 10)]
POWER_S, RANGES = 10.0, 20


def supervisor(dark_s: float = 24, gave_up: int = 8, together: int = 8) -> list[dict]:
    """Build a supervisor log: all nodes stop, some restart within 2 s, and the seed restarts after `dark_s`."""
    lines: list[dict] = []
    for number, node in enumerate(NODES):
        back_s = POWER_S + (dark_s if node == "db1" else 0 if number <= together else 3)
        lines.append({"process": node, "event": "started", "mono_ns": 0})
        lines.append({"process": node, "event": "exited", "status": -15, "mono_ns": round((POWER_S - 1) * S)})
        lines.append({"process": node, "event": "started", "mono_ns": round(back_s * S)})
    ends = [
        {"process": node, "event": "exited", "status": 1, "mono_ns": round((POWER_S + 3) * S)}
        for node in NODES[1 : gave_up + 1]
    ]
    return lines + ends


def history(outage_s: float, served: int = RANGES, rows: int = 500, lost: int = 0, until_s: float = 30) -> list[dict]:
    """Build probes in which `served` ranges recover after the outage, and `lost` responses lack their value."""
    lines: list[dict] = []

    def call(f: str, at_s: float, value: dict, kind: str, answer: dict) -> None:
        line = {"index": len(lines) + 1, "f": f, "time": round(at_s * S)}
        lines.extend(({**line, "type": "invoke", "value": value}, {**line, "type": kind, "value": answer}))

    for number in range(rows):
        call("put", 1, {"key": f"k{number}"}, "ok", {"key": f"k{number}"})
    for number in range(round(until_s * 4)):
        after_s = number / 4
        for one in range(RANGES):
            key = f"k{one}"
            up = after_s >= outage_s and one < served
            value = None if lost and one < lost else key
            answer = {"key": key, "value": value} if up else {"error": "no node available"}
            call(
                "probe", POWER_S + after_s, {"round": number, "range": one, "key": key}, "ok" if up else "fail", answer
            )
    return lines


def run(root: Path, asked: list[dict], parent: list[dict] | None = None, **changed: str):
    records = {"supervisor": supervisor() if parent is None else parent, "history_prober": asked}
    return judged(run_dir(root, "seed-bootstrap", "broken", changed, [], **records))


def test_each_second_of_an_outage_that_is_too_long_counts(tmp_path: Path) -> None:
    outcome = run(tmp_path, history(27.5))
    assert (outcome.verdict, outcome.violations.by_rule, outcome.metrics["outage_s"]) == (
        "FAIL",
        {"not_served": 27},
        27.5,
    )


@pytest.mark.parametrize(("outage_s", "verdict"), [(3.5, "PASS"), (10, "PASS"), (10.25, "FAIL")])
def test_ten_seconds_are_allowed(tmp_path: Path, outage_s: float, verdict: str) -> None:
    assert run(tmp_path, history(outage_s)).verdict == verdict


def test_nineteen_of_twenty_ranges_are_enough_and_eighteen_are_not(tmp_path: Path) -> None:
    assert run(tmp_path / "19", history(3, served=19)).verdict == "PASS"
    assert run(tmp_path / "18", history(3, served=18)).violations.by_rule == {"not_served": 29}


def test_lost_row_is_a_violation(tmp_path: Path) -> None:
    outcome = run(tmp_path, history(3, lost=1, until_s=5))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"lost_row": 8})


@pytest.mark.parametrize(
    "parent",
    [
        supervisor(dark_s=20),
        supervisor(gave_up=5),
        supervisor(together=5),
        [{"process": "db1", "event": "started", "mono_ns": 0}],
    ],
    ids=["the first came too early", "few gave up", "few were there", "nobody was stopped"],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, parent: list[dict]) -> None:
    assert run(tmp_path, history(27), parent).verdict == "VACUOUS"


def test_without_a_stop_there_is_no_outage_to_count(tmp_path: Path) -> None:
    outcome = run(tmp_path, history(0), [{"process": node, "event": "started", "mono_ns": 0} for node in NODES])
    assert (outcome.verdict, outcome.violations.count, outcome.metrics["outage_s"]) == ("VACUOUS", 0, 0)


def test_nodes_must_exit_only_if_configured_to(tmp_path: Path) -> None:
    assert run(tmp_path, history(25), supervisor(gave_up=0), on_no_seed="wait").verdict == "FAIL"


def test_incomplete_records_do_not_pass(tmp_path: Path) -> None:
    whole = history(3)
    assert run(tmp_path / "few rows", history(3, rows=499)).verdict == "VACUOUS"
    assert run(tmp_path / "too short", history(3, until_s=3.5)).verdict == "VACUOUS"
    assert run(tmp_path / "everything twice", [line for line in whole for _ in range(2)]).verdict == "VACUOUS"
    assert run(tmp_path / "nothing", []).verdict == "VACUOUS"
