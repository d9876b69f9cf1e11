"""Unit tests of the seed-bootstrap oracle on synthetic records."""

from pathlib import Path

import pytest

from tests.scenarios.synthetic_runs import judged, run_dir

pytestmark = pytest.mark.exhaustive

S = 1_000_000_000
NODES = [f"db{number}" for number in range(1, 10)]
POWER_S, RANGES = 10.0, 20


def supervisor(seed_delay_s: float = 24, no_seed_exits: int = 8, together: int = 8) -> list[dict]:
    """Build a supervisor log: all nodes stop, some restart within 2 s, and the seed restarts after `seed_delay_s`."""
    lines: list[dict] = []
    for number, node in enumerate(NODES):
        restart_s = POWER_S + (seed_delay_s if node == "db1" else 0 if number <= together else 3)
        lines.append({"process": node, "event": "started", "mono_ns": 0})
        lines.append({"process": node, "event": "exited", "status": -15, "mono_ns": round((POWER_S - 1) * S)})
        lines.append({"process": node, "event": "started", "mono_ns": round(restart_s * S)})
    exits = [
        {"process": node, "event": "exited", "status": 1, "mono_ns": round((POWER_S + 3) * S)}
        for node in NODES[1 : no_seed_exits + 1]
    ]
    return lines + exits


def history(outage_s: float, served: int = RANGES, rows: int = 500, lost: int = 0, until_s: float = 30) -> list[dict]:
    """Build probes in which `served` ranges recover after the outage, and `lost` responses lack their value."""
    lines: list[dict] = []

    def call(f: str, at_s: float, value: dict, kind: str, response: dict) -> None:
        line = {"index": len(lines) + 1, "f": f, "time": round(at_s * S)}
        lines.extend(({**line, "type": "invoke", "value": value}, {**line, "type": kind, "value": response}))

    for number in range(rows):
        call("put", 1, {"key": f"k{number}"}, "ok", {"key": f"k{number}"})
    for number in range(round(until_s * 4)):
        after_s = number / 4
        for range_ in range(RANGES):
            key = f"k{range_}"
            up = after_s >= outage_s and range_ < served
            value = None if lost and range_ < lost else key
            response = {"key": key, "value": value} if up else {"error": "no node available"}
            call(
                "probe",
                POWER_S + after_s,
                {"round": number, "range": range_, "key": key},
                "ok" if up else "fail",
                response,
            )
    return lines


def run(root: Path, probes: list[dict], supervisor_log: list[dict] | None = None, **changed: str):
    records = {"supervisor": supervisor() if supervisor_log is None else supervisor_log, "history_prober": probes}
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
    "supervisor_log",
    [
        supervisor(seed_delay_s=20),
        supervisor(no_seed_exits=5),
        supervisor(together=5),
        [{"process": "db1", "event": "started", "mono_ns": 0}],
    ],
    ids=["seed restarted too early", "too few exits", "too few restarts", "no node was stopped"],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, supervisor_log: list[dict]) -> None:
    assert run(tmp_path, history(27), supervisor_log).verdict == "VACUOUS"


def test_without_a_stop_there_is_no_outage_to_count(tmp_path: Path) -> None:
    outcome = run(tmp_path, history(0), [{"process": node, "event": "started", "mono_ns": 0} for node in NODES])
    assert (outcome.verdict, outcome.violations.count, outcome.metrics["outage_s"]) == ("VACUOUS", 0, 0)


def test_nodes_must_exit_only_if_configured_to(tmp_path: Path) -> None:
    assert run(tmp_path, history(25), supervisor(no_seed_exits=0), on_no_seed="wait").verdict == "FAIL"


def test_incomplete_records_do_not_pass(tmp_path: Path) -> None:
    complete = history(3)
    assert run(tmp_path / "few rows", history(3, rows=499)).verdict == "VACUOUS"
    assert run(tmp_path / "too short", history(3, until_s=3.5)).verdict == "VACUOUS"
    assert run(tmp_path / "everything twice", [line for line in complete for _ in range(2)]).verdict == "VACUOUS"
    assert run(tmp_path / "nothing", []).verdict == "VACUOUS"
