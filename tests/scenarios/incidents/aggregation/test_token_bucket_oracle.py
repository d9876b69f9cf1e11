"""Unit tests of the token-bucket-burst oracle on synthetic records."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.verdict.verdicts import Outcome
from tests.scenarios.run_dirs import write_ending, write_lines
from tests.scenarios.synthetic_runs import judged, run_dir

pytestmark = pytest.mark.exhaustive

USERS = [{"user": "mallory", "requests": 6_600, "burst": 6_000}, {"user": "carol", "requests": 2_520, "burst": 0}]
SECOND = 1_000_000_000 / 6  # one report second, in real nanoseconds
Lines = list[dict[str, Any]]


class RecordBuilder:
    """Builds a history and a ledger. `send` takes the time and the numbers sent, admitted and dropped."""

    def __init__(self) -> None:
        self.history, self.ledger = Lines(), Lines()
        self._sent = 0

    def send(self, user: str, at_s: float, count: int, admitted: int, dropped: int = 0) -> None:
        for first in range(0, count, 1_000):
            numbers = range(first, min(count, first + 1_000))
            self._pipeline(user, round(at_s * SECOND), [(number < admitted, number < dropped) for number in numbers])

    def _pipeline(self, user: str, now: int, outcomes: list[tuple[bool, bool]]) -> None:
        sender, requests = (
            {"gateway": "gateway", "user": user},
            [f"{user}-{self._sent + number}" for number in range(len(outcomes))],
        )
        self._sent += len(outcomes)
        line = {"index": len(self.history), "time": now, "f": "send"}
        self.history.append({**line, "type": "invoke", "value": {**sender, "requests": requests}})
        admitted, dropped = (
            sum(is_admitted for is_admitted, _ in outcomes),
            sum(is_dropped for _, is_dropped in outcomes),
        )
        outcome = {"refused": len(outcomes) - admitted, "served": admitted - dropped, "dropped": dropped}
        self.history.append({**line, "type": "ok", "value": {**sender, **outcome}})
        for request, (is_admitted, is_dropped) in zip(requests, outcomes, strict=True):
            if is_admitted:
                self.ledger.append(
                    {"kind": "dropped" if is_dropped else "queued", "mono_ns": now, **sender, "request": request}
                )


def build_records(
    burst: int = 200, dropped: int = 0, carol_rejections: int = 0, burst_requests: int = 6_000, idle_s: int = 61
) -> RecordBuilder:
    """Build records in which mallory pauses after 12 report seconds, then sends a partly admitted burst."""
    builder = RecordBuilder()
    for second in range(100, 184):
        refused = min(30, max(0, carol_rejections - 30 * (second - 100)))
        builder.send("carol", second, 30, 30 - refused)
        if second < 112:
            builder.send("mallory", second, 50, 50)
        if second == 111 + idle_s:
            builder.send("mallory", second, burst_requests, burst, dropped)
    return builder


def run(root: Path, builder: RecordBuilder, *, level: float = 200, capacity: float = 200, done: bool = True) -> Outcome:
    run_dir(
        root, "token-bucket-burst", "canonical", {}, USERS, history_users=builder.history, ledger_fraud=builder.ledger
    )
    level_event = {
        "mono_ns": round(171 * SECOND),
        "event": "bucket.level",
        "user": "mallory",
        "tokens": level,
        "capacity": capacity,
    }
    write_lines(root / "trace" / "gateway.jsonl", [level_event])
    write_ending(root, done=done)
    return judged(root)


def test_a_burst_of_the_right_size_passes(tmp_path: Path) -> None:
    outcome = run(tmp_path, build_records())
    assert outcome.verdict == "PASS", outcome
    assert (outcome.metrics["mallory_arrived"], outcome.metrics["mallory_refused"]) == (800, 5_800)


def test_arrivals_beyond_the_burst_are_counted_each(tmp_path: Path) -> None:
    outcome = run(tmp_path, build_records(burst=6_000), level=6_000, capacity=6_000)
    # Of 6,000 simultaneous arrivals, 500 are allowed: a burst of 200, plus half a real second of delayed requests.
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"over_burst": 5_500})
    assert run(tmp_path / "just", build_records(burst=500)).violations.count == 0
    assert run(tmp_path / "one", build_records(burst=501)).violations.by_rule == {"over_burst": 1}


def test_dropped_request_is_a_violation(tmp_path: Path) -> None:
    assert run(tmp_path, build_records(dropped=3)).violations.by_rule == {"dropped_unchecked": 3}


def test_five_percent_of_steady_requests_may_be_rejected(tmp_path: Path) -> None:
    assert run(tmp_path / "within", build_records(carol_rejections=126)).verdict == "PASS"
    assert run(tmp_path / "beyond", build_records(carol_rejections=128)).violations.by_rule == {
        "refused_below_the_rate": 2
    }


@pytest.mark.parametrize(
    ("builder", "level", "done"),
    [
        (build_records(idle_s=59), 200, True),
        (build_records(burst_requests=5_999), 200, True),
        (build_records(), 180, True),
        (build_records(), 200, False),
    ],
    ids=["no pause", "no burst", "the bucket was not full", "unfinished"],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, builder: RecordBuilder, level: float, done: bool) -> None:
    assert run(tmp_path, builder, level=level, done=done).verdict == "VACUOUS"


def test_duplicate_or_missing_ledger_records_are_vacuous(tmp_path: Path) -> None:
    for name, change in {
        "twice": lambda lines: lines * 2,
        "missing": lambda _lines: [],
        "one less": lambda lines: lines[1:],
    }.items():
        builder = build_records()
        builder.ledger = change(builder.ledger)
        assert run(tmp_path / name, builder).verdict != "PASS", name
