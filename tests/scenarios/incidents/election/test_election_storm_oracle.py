"""Unit tests of the election-storm oracle on synthetic records."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from scenarios.catalog import load_incident
from scenarios.verdict.verdicts import Outcome, compute_verdict
from tests.scenarios.run_dirs import write_lines

pytestmark = pytest.mark.exhaustive

MS = 1_000_000
BEGIN, END = 3_000, 13_000  # the flap, in ms
SETTINGS = {
    "election_ms": "100",
    "spread": "narrow",
    "heartbeat": "80",
    "prevote": "off",
    "check_quorum": "off",
    "flap": "30to50",
    "kill_leader": "off",
}
STEADY = [*range(1_000, 14_000, 100)]


def call(
    writer: str, number: int, at_ms: float, f: str = "put", value: str | None = None, end: str = "ok"
) -> list[dict[str, Any]]:
    """Build one call and its outcome 40 ms later."""
    requested = {"key": f"{writer}.k", **({"value": value or f"{writer}-{number}"} if f == "put" else {})}
    response = {**requested, "value": value or f"{writer}-{number}"} if end != "info" else {"error": "timeout"}
    common = {"index": number, "process": writer, "f": f}
    return [
        {**common, "time": int(at_ms * MS), "type": "invoke", "value": requested},
        {**common, "time": int((at_ms + 40) * MS), "type": end, "value": response},
    ]


def storm_run(
    root: Path,
    acked: list[int] = STEADY,
    *,
    requested: list[int] = STEADY,
    end_ms: int = END,
    had_leader: bool = True,
    sent: int = 1_000,
    slow: bool = True,
    extra_history: list[dict[str, Any]] | None = None,
) -> Path:
    """Build a run with requests at `requested`, acknowledged if also in `acked`. w1 also has `extra_history`."""
    root.mkdir(parents=True, exist_ok=True)
    params = {"slug": "election-storm", "variant": "broken", "toggles": SETTINGS, "seed": 1, "scale": 1.0}
    (root / "params.json").write_bytes(msgspec.json.encode(params))
    (root / "truth.json").write_bytes(msgspec.json.encode({"workload": []}))
    flap = {"on": "time", "do": "slow", "ms": 10_000.0}
    faults = [{**flap, "phase": phase, "mono_ns": at * MS} for phase, at in (("landed", BEGIN), ("ended", end_ms))]
    write_lines(root / "faults.jsonl", faults if slow else [])
    write_lines(root / "supervisor.jsonl", [])
    role = {"mono_ns": 900 * MS, "event": "raft.role", "role": "leader" if had_leader else "follower", "term": 2}
    counts = ((1, 50), (9_000, 50 + sent))
    states = [{"mono_ns": (BEGIN + at) * MS, "event": "raft.state", "sent": count, "term": 2} for at, count in counts]
    write_lines(root / "trace" / "kv1.jsonl", [role, *states])
    for writer in ("w1", "w2", "w3"):
        lines = [
            line
            for number, at in enumerate(requested)
            for line in call(writer, number, at, end="ok" if at in acked else "info")
        ]
        extra = extra_history if extra_history and writer == "w1" else []
        write_lines(root / "history" / f"{writer}.jsonl", sorted([*lines, *extra], key=lambda line: int(line["time"])))
    return root


def judged(run_dir: Path) -> Outcome:
    return compute_verdict(load_incident("election-storm"), run_dir, 0.0)


def steady_except(first: int, last: int) -> list[int]:
    return [at for at in STEADY if not first <= at < last]


def test_continuously_acked_writes_pass(tmp_path: Path) -> None:
    outcome = judged(storm_run(tmp_path))
    assert (outcome.verdict, outcome.violations.count) == ("PASS", 0)
    assert all(outcome.coverage.values())
    assert outcome.metrics["no_write_s"] == 0


def test_ten_second_outage_is_twenty_violations(tmp_path: Path) -> None:
    outcome = judged(storm_run(tmp_path, steady_except(BEGIN - 100, END + 100)))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"no_write": 20})
    assert outcome.metrics["longest_gap_ms"] == 10_000
    assert outcome.violations.evidence[0].records == ("faults.jsonl:1", "faults.jsonl:2")


@pytest.mark.parametrize(("until", "verdict", "count"), [(4_400, "PASS", 0), (4_500, "FAIL", 3), (5_000, "FAIL", 4)])
def test_outage_budget_is_one_and_a_half_seconds(tmp_path: Path, until: int, verdict: str, count: int) -> None:
    """The gap runs from the start of the flap to the acknowledgment of the write sent at `until`."""
    outcome = judged(storm_run(tmp_path, steady_except(BEGIN - 40, until)))
    assert (outcome.verdict, outcome.violations.count) == (verdict, count)


def test_gap_below_half_a_second_is_ignored(tmp_path: Path) -> None:
    requested = [*range(1_000, 14_000, 10)]
    shorter, longer = [at for at in requested if at % 490 < 10], [at for at in requested if at % 510 < 10]
    assert judged(storm_run(tmp_path / "a", shorter, requested=requested)).metrics["no_write_s"] == 0
    assert judged(storm_run(tmp_path / "b", longer, requested=requested)).violations.count >= 18


def test_read_of_an_unwritten_value_is_not_linearizable(tmp_path: Path) -> None:
    outcome = judged(storm_run(tmp_path, extra_history=call("w1", 900, 2_050, "get", "w1-nobody")))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"not_linearizable": 1})
    ((where,),) = (evidence.records for evidence in outcome.violations.evidence)
    file, _, number = where.partition(":")
    assert file == "history/w1.jsonl"
    assert b"w1-nobody" in b"".join((tmp_path / file).read_bytes().splitlines()[int(number) - 1 : int(number) + 2])


def test_stale_read_is_not_linearizable(tmp_path: Path) -> None:
    outcome = judged(storm_run(tmp_path, extra_history=call("w1", 900, 12_950, "get", "w1-3")))
    assert outcome.violations.by_rule == {"not_linearizable": 1}


def test_missing_history_record_is_detected(tmp_path: Path) -> None:
    """Without the write, the value that was read has no source."""
    storm_run(tmp_path, extra_history=call("w1", 900, 2_050, "get", "w1-10"))
    assert judged(tmp_path).verdict == "PASS"
    file = tmp_path / "history" / "w1.jsonl"
    kept = [line for line in file.read_bytes().splitlines(keepends=True) if b'"w1-10"' not in line or b'"get"' in line]
    file.write_bytes(b"".join(kept))
    assert judged(tmp_path).violations.by_rule == {"not_linearizable": 1}


def test_duplicate_record_is_malformed_and_file_order_is_ignored(tmp_path: Path) -> None:
    file = storm_run(tmp_path) / "history" / "w1.jsonl"
    lines = file.read_bytes().splitlines(keepends=True)
    file.write_bytes(b"".join(reversed(lines)))
    assert judged(tmp_path).verdict == "PASS"
    file.write_bytes(b"".join([*lines, lines[7]]))
    outcome = judged(tmp_path)
    assert (outcome.verdict, outcome.error.partition(":")[0]) == ("ERROR", "history/w1.jsonl")


@pytest.mark.parametrize(
    ("changed", "why"),
    [
        ({"slow": False}, "the network flap lasted 10 s"),
        ({"end_ms": 12_000}, "the network flap lasted 10 s"),
        ({"had_leader": False}, "a leader acknowledged writes before the network flap"),
        ({"acked": []}, "a leader acknowledged writes before the network flap"),
        ({"requested": steady_except(BEGIN, END)}, "every writer kept sending requests"),
        ({"sent": 499}, "at least 500 messages were delayed"),
    ],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, changed: dict[str, Any], why: str) -> None:
    outcome = judged(storm_run(tmp_path, **changed))
    assert outcome.verdict == "VACUOUS"
    assert not outcome.labelled_coverage()[why]
