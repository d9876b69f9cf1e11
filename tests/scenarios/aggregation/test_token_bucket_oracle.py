"""Unit tests of the token-bucket-burst oracle on synthetic records."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from scenarios.verdict.verdicts import Outcome
from tests.scenarios.run_dirs import write_ending, write_lines
from tests.scenarios.synthetic_runs import judged, run_dir

USERS = [{"user": "mallory", "requests": 6_600, "burst": 6_000}, {"user": "carol", "requests": 2_520, "burst": 0}]
SECOND = 1_000_000_000 / 6  # one report second, in real nanoseconds
Lines = list[dict[str, Any]]


class Books:
    """Builds a history and a ledger. `send` takes the time and the numbers sent, admitted and dropped."""

    def __init__(self) -> None:
        self.history, self.ledger = Lines(), Lines()
        self._sent = 0

    def send(self, user: str, at_s: float, count: int, passed: int, dropped: int = 0) -> None:
        for first in range(0, count, 1_000):
            among = range(first, min(count, first + 1_000))
            self._pipeline(user, round(at_s * SECOND), [(number < passed, number < dropped) for number in among])

    def _pipeline(self, user: str, now: int, outcomes: list[tuple[bool, bool]]) -> None:
        whose, requests = (
            {"gateway": "gateway", "user": user},
            [f"{user}-{self._sent + number}" for number in range(len(outcomes))],
        )
        self._sent += len(outcomes)
        line = {"index": len(self.history), "time": now, "f": "send"}
        self.history.append({**line, "type": "invoke", "value": {**whose, "requests": requests}})
        passed, dropped = sum(passes for passes, _ in outcomes), sum(drops for _, drops in outcomes)
        outcome = {"refused": len(outcomes) - passed, "served": passed - dropped, "dropped": dropped}
        self.history.append({**line, "type": "ok", "value": {**whose, **outcome}})
        for request, (passes, drops) in zip(requests, outcomes, strict=True):
            if passes:
                self.ledger.append(
                    {"kind": "dropped" if drops else "queued", "mono_ns": now, **whose, "request": request}
                )


def books(burst: int = 200, dropped: int = 0, refused_to_carol: int = 0, asked: int = 6_000, idle_s: int = 61) -> Books:
    """Build records in which mallory pauses after 12 report seconds, then sends a partly admitted burst."""
    found = Books()
    for second in range(100, 184):
        refused = min(30, max(0, refused_to_carol - 30 * (second - 100)))
        found.send("carol", second, 30, 30 - refused)
        if second < 112:
            found.send("mallory", second, 50, 50)
        if second == 111 + idle_s:
            found.send("mallory", second, asked, burst, dropped)
    return found


def run(root: Path, told: Books, *, level: float = 200, capacity: float = 200, done: bool = True) -> Outcome:
    run_dir(root, "token-bucket-burst", "canonical", {}, USERS, history_users=told.history, ledger_fraud=told.ledger)
    look = {
        "mono_ns": round(171 * SECOND),
        "event": "bucket.level",
        "user": "mallory",
        "tokens": level,
        "capacity": capacity,
    }
    write_lines(root / "trace" / "gateway.jsonl", [look])
    write_ending(root, done=done)
    return judged(root)


def test_a_burst_of_the_right_size_passes(tmp_path: Path) -> None:
    outcome = run(tmp_path, books())
    assert outcome.verdict == "PASS", outcome
    assert (outcome.metrics["mallory_arrived"], outcome.metrics["mallory_refused"]) == (800, 5_800)


def test_arrivals_beyond_the_burst_are_counted_each(tmp_path: Path) -> None:
    outcome = run(tmp_path, books(burst=6_000), level=6_000, capacity=6_000)
    # Of 6,000 simultaneous arrivals, 500 are allowed: a burst of 200, plus half a real second of delayed requests.
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"over_burst": 5_500})
    assert run(tmp_path / "just", books(burst=500)).violations.count == 0
    assert run(tmp_path / "one", books(burst=501)).violations.by_rule == {"over_burst": 1}


def test_dropped_request_is_a_violation(tmp_path: Path) -> None:
    assert run(tmp_path, books(dropped=3)).violations.by_rule == {"dropped_unchecked": 3}


def test_five_percent_of_steady_requests_may_be_rejected(tmp_path: Path) -> None:
    assert run(tmp_path / "within", books(refused_to_carol=126)).verdict == "PASS"
    assert run(tmp_path / "beyond", books(refused_to_carol=128)).violations.by_rule == {"refused_below_the_rate": 2}


@pytest.mark.parametrize(
    ("told", "level", "done"),
    [
        (books(idle_s=59), 200, True),
        (books(asked=5_999), 200, True),
        (books(), 180, True),
        (books(), 200, False),
    ],
    ids=["no pause", "no burst", "the bucket was not full", "not at its end"],
)
def test_run_with_unmet_coverage_is_vacuous(tmp_path: Path, told: Books, level: float, done: bool) -> None:
    assert run(tmp_path, told, level=level, done=done).verdict == "VACUOUS"


def test_duplicate_or_missing_ledger_records_are_vacuous(tmp_path: Path) -> None:
    for name, change in {
        "twice": lambda lines: lines * 2,
        "not": lambda _lines: [],
        "one less": lambda lines: lines[1:],
    }.items():
        told = books()
        told.ledger = change(told.ledger)
        assert run(tmp_path / name, told).verdict != "PASS", name
