"""Unit tests of the cms-collateral oracle on synthetic records."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.verdict.verdicts import Outcome
from tests.scenarios.run_dirs import write_ending, write_lines
from tests.scenarios.synthetic_runs import judged, run_dir

Lines = list[dict[str, Any]]
CALLERS = [
    {"ip": "203.0.113.1", "kind": "partner", "requests": 300},
    {"ip": "198.51.100.1", "kind": "abuser", "requests": 400},
    {"ip": "198.18.0.1", "kind": "visitor", "requests": 12},
    {"ip": "198.18.0.2", "kind": "visitor", "requests": 3},
]
PARTNER, ABUSER, ANN, BOB = (caller["ip"] for caller in CALLERS)


class RecordBuilder:
    """The clients' histories, with one pipeline per caller, and the origin's ledger."""

    def __init__(self) -> None:
        self.histories: dict[str, Lines] = {name: [] for name in ("visitors", "partners", "abusers", "again")}
        self.ledger = Lines()
        self._sent = 0

    def send(self, client: str, at: int, ip: str, count: int, refused: int = 0) -> None:
        requests = [f"{ip}-{self._sent + number}" for number in range(count)]
        self._sent += count
        lines, sender = self.histories[client], {"gateway": "edge", "user": ip}
        line = {"index": len(lines), "time": at, "f": "send"}
        lines.append({**line, "type": "invoke", "value": {**sender, "requests": requests}})
        lines.append({**line, "type": "ok", "value": {**sender, "refused": refused, "served": count - refused}})
        if admitted := requests[refused:]:
            self.ledger.append({"kind": "served", "user": ip, "requests": admitted})


def build_records(
    *,
    ann: int = 0,
    bob: int = 0,
    partner: int = 0,
    abuser: int = 300,
    partner_requests: int = 300,
    return_time: int = 30,
) -> RecordBuilder:
    """Build records with the given rejection counts. `partner_requests` is the partner's request count."""
    builder = RecordBuilder()
    builder.send("visitors", 10, ANN, 6)
    builder.send("visitors", 10, BOB, 1)
    if partner_requests:
        builder.send("partners", 20, PARTNER, partner_requests, partner)
    builder.send("abusers", 20, ABUSER, 400, abuser)
    builder.send("again", return_time, ANN, 6, ann)
    builder.send("again", return_time, BOB, 2, bob)
    return builder


def run(
    root: Path, builder: RecordBuilder, *, error: float = 60.0, alarm: int | None = None, done: bool = True
) -> Outcome:
    histories = {f"history_{name}": lines for name, lines in builder.histories.items()}
    run_dir(root, "cms-collateral", "canonical", {}, CALLERS, ledger_origin=builder.ledger, **histories)
    levels = [
        {"event": "sketch.level", "total": total, "error": error * total / 200, "fill": 0.5} for total in (100, 200)
    ]
    alarms = [] if alarm is None else [{"event": "sketch.alarm", "total": alarm, "error": error}]
    write_lines(root / "trace" / "edge.jsonl", levels + alarms)
    write_ending(root, done=done)
    return judged(root)


def test_rejecting_only_abusers_passes(tmp_path: Path) -> None:
    outcome = run(tmp_path, build_records())
    assert outcome.verdict == "PASS", outcome
    assert (outcome.metrics["abusers_refused"], outcome.metrics["visitors_refused"]) == (1, 0)


def test_visitor_rejected_repeatedly_counts_once(tmp_path: Path) -> None:
    outcome = run(tmp_path, build_records(ann=6, bob=1))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"visitor_refused": 2})
    assert outcome.metrics["pages_refused"] == 7


def test_partner_may_use_its_full_quota(tmp_path: Path) -> None:
    assert run(tmp_path, build_records(partner=1)).violations.by_rule == {"partner_refused": 1}


def test_abuser_may_use_the_quota_of_two_adjacent_windows(tmp_path: Path) -> None:
    assert run(tmp_path / "within", build_records(abuser=200)).verdict == "PASS"
    assert run(tmp_path / "beyond", build_records(abuser=199)).violations.by_rule == {"abuser_let_through": 1}
    assert run(tmp_path / "no limit", build_records(abuser=0)).verdict == "FAIL"


@pytest.mark.parametrize(
    ("error", "alarm", "verdict"), [(60, None, "PASS"), (60, 200, "VACUOUS"), (90, 200, "PASS"), (90, None, "VACUOUS")]
)
def test_alarm_must_fire_only_above_the_threshold(
    tmp_path: Path, error: float, alarm: int | None, verdict: str
) -> None:
    assert run(tmp_path, build_records(), error=error, alarm=alarm).verdict == verdict


@pytest.mark.parametrize(
    ("builder", "done"),
    [(build_records(partner_requests=0), True), (build_records(return_time=15), True), (build_records(), False)],
    ids=["no partners", "too early", "unfinished"],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, builder: RecordBuilder, done: bool) -> None:
    assert run(tmp_path, builder, done=done).verdict == "VACUOUS"


def test_duplicate_or_missing_ledger_records_are_vacuous(tmp_path: Path) -> None:
    for name, change in {
        "twice": lambda lines: lines * 2,
        "missing": lambda _lines: [],
        "one less": lambda lines: lines[1:],
    }.items():
        builder = build_records()
        builder.ledger = change(builder.ledger)
        assert run(tmp_path / name, builder).verdict != "PASS", name
