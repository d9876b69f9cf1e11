"""Unit tests of the rate-limit-bypass oracle on synthetic records."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from scenarios.verdict.verdicts import Outcome
from tests.scenarios.run_dirs import write_ending
from tests.scenarios.synthetic_runs import judged, run_dir

pytestmark = pytest.mark.exhaustive

WORKLOAD = [{"gateway": f"gw{number}", "mallory": 999, "carol": 80} for number in range(1, 6)]
SECOND = 1_000_000_000
Lines = list[dict[str, Any]]


def build_traffic(
    admits: Callable[[str, int], bool], at_s: Callable[[int], float] = lambda _number: 1.0
) -> tuple[Lines, Lines]:
    """Build a history and a ledger, with one pipeline per user, gateway and time. `admits` takes user and number."""
    pipelines: dict[tuple[str, str, int], list[int]] = {}
    for user, count in {"mallory": 4_995, "carol": 400}.items():
        for number in range(count):
            pipelines.setdefault((user, f"gw{number % 5 + 1}", round(at_s(number) * SECOND)), []).append(number)
    history, ledger = Lines(), Lines()
    for index, ((user, gateway, now), numbers) in enumerate(pipelines.items()):
        sender, admitted = {"gateway": gateway, "user": user}, [number for number in numbers if admits(user, number)]
        line = {"index": index, "time": now, "f": "send"}
        history.append(
            {**line, "type": "invoke", "value": {**sender, "requests": [f"{user}-{number}" for number in numbers]}}
        )
        history.append(
            {
                **line,
                "type": "ok",
                "value": {**sender, "served": len(admitted), "refused": len(numbers) - len(admitted)},
            }
        )
        ledger += [{"kind": "served", "mono_ns": now, **sender, "request": f"{user}-{number}"} for number in admitted]
    return history, sorted(ledger, key=lambda line: line["mono_ns"])


def build_key_dump(*left_ms: int) -> Lines:
    lines = [
        {"kind": "key", "key": f"rl:u{number}", "value": "7", "left_ms": left} for number, left in enumerate(left_ms)
    ]
    return [*lines, {"kind": "dumped", "keys": len(left_ms)}]


def run(
    root: Path,
    history: Lines,
    ledger: Lines,
    dump: Lines | None = None,
    *,
    done: bool = True,
    changed: dict[str, str] | None = None,
) -> Outcome:
    records = {
        "history_users": history,
        "ledger_downstream": ledger,
        "ledger_dump": build_key_dump(900, 900) if dump is None else dump,
    }
    run_dir(root, "rate-limit-bypass", "canonical", changed or {}, WORKLOAD, **records)
    write_ending(root, done=done)
    return judged(root)


def is_within_limit(user: str, number: int) -> bool:
    return user == "carol" or number < 1_000


def test_exactly_the_limit_passes(tmp_path: Path) -> None:
    outcome = run(tmp_path, *build_traffic(is_within_limit))
    assert outcome.verdict == "PASS", outcome
    assert outcome.metrics == {
        "mallory_arrived": 1_000,
        "mallory_refused": 3_995,
        "carol_arrived": 400,
        "carol_refused": 0,
    }


def test_every_arrival_above_the_limit_is_one_violation(tmp_path: Path) -> None:
    assert run(tmp_path / "all", *build_traffic(lambda _user, _number: True)).violations.by_rule == {
        "over_limit": 3_995
    }
    outcome = run(tmp_path / "one", *build_traffic(lambda user, number: user == "carol" or number < 1_001))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"over_limit": 1})
    assert "mallory to 1001 requests" in outcome.violations.evidence[0].text


def test_rejection_is_required_only_with_a_shared_counter(tmp_path: Path) -> None:
    everything = build_traffic(lambda _user, _number: True)
    local = run(tmp_path / "local", *everything, changed={"limiter": "local"})
    assert (local.verdict, set(local.coverage.values())) == ("FAIL", {True})
    assert (
        run(tmp_path / "central", *everything).labelled_coverage()["mallory's excess requests were rejected"] is False
    )


def test_user_below_the_limit_must_not_be_rejected(tmp_path: Path) -> None:
    outcome = run(tmp_path, *build_traffic(lambda user, number: number < (200 if user == "carol" else 1_000)))
    assert outcome.violations.by_rule == {"refused_within_limit": 200}


def test_counter_without_ttl_is_a_violation(tmp_path: Path) -> None:
    outcome = run(tmp_path, *build_traffic(is_within_limit), build_key_dump(900, -1))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"count_without_end": 1})
    assert outcome.violations.evidence[0].records == ("ledger/dump.jsonl:2",)


BOUNDARY_SETTINGS = {"timing": "at_the_edge", "period_ms": "6000"}


def boundary_send_time_s(number: int) -> float:
    return 1.0 if number == 0 else 6.0 if number < 2_500 else 7.5


def test_limit_is_checked_over_a_sliding_window(tmp_path: Path) -> None:
    history, ledger = build_traffic(
        lambda user, number: is_within_limit(user, number) or 2_500 <= number < 3_500, boundary_send_time_s
    )
    outcome = run(tmp_path, history, ledger, changed=BOUNDARY_SETTINGS)
    assert outcome.violations.by_rule == {"over_limit": 999}  # the first one was more than a window before the last


def test_requests_one_window_later_are_allowed(tmp_path: Path) -> None:
    history, ledger = build_traffic(
        lambda user, number: is_within_limit(user, number) or 2_500 <= number < 3_500,
        lambda n: 1.0 if n < 2_500 else 7.5,
    )
    outcome = run(tmp_path, history, ledger, changed=BOUNDARY_SETTINGS)
    assert outcome.violations.count == 0
    assert outcome.verdict == "VACUOUS"  # no request was sent just before the boundary


def test_inconsistent_records_are_vacuous(tmp_path: Path) -> None:
    history, ledger = build_traffic(is_within_limit)
    for name, records in {
        "arrival of a rejected request": (history, [*ledger, {**ledger[0], "request": "mallory-4000"}]),
        "arrival of an unsent request": (history, [*ledger[:-1], {**ledger[-1], "request": "eve-1"}]),
        "duplicate arrival": (history, [*ledger[:-1], ledger[0]]),
        "missing arrival": (history, ledger[:-1]),
        "one gateway received no traffic": (history[2:], ledger[200:]),
    }.items():
        assert run(tmp_path / name.replace(" ", "-"), *records).verdict == "VACUOUS", name


@pytest.mark.parametrize(
    ("dump", "done"), [([], True), (build_key_dump(900)[:1], True), (build_key_dump(900) * 2, True), (None, False)]
)
def test_unfinished_run_is_inconclusive(tmp_path: Path, dump: Lines | None, done: bool) -> None:
    assert run(tmp_path, *build_traffic(is_within_limit), dump, done=done).verdict == "VACUOUS"


def test_a_lost_pipeline_is_unknown_and_no_violation(tmp_path: Path) -> None:
    history, ledger = build_traffic(is_within_limit)
    lost = {"index": history[1]["index"], "time": 1, "type": "info", "f": "send", "value": {"error": "no answer"}}
    assert run(tmp_path / "arrived", [history[0], lost, *history[2:]], ledger).verdict == "PASS"
    assert run(tmp_path / "gone", [history[0], lost, *history[2:]], ledger[1:]).verdict == "PASS"


def test_limiter_that_never_rejected_is_inconclusive(tmp_path: Path) -> None:
    outcome = run(tmp_path, *build_traffic(lambda user, number: user == "carol" or number % 5 == 0))
    assert outcome.verdict == "PASS"  # fewer than the limit were admitted, and the rest rejected
    history, ledger = build_traffic(is_within_limit)
    without_rejections = [
        {**line, "value": {**line["value"], "refused": 0}} if line["type"] == "ok" else line for line in history
    ]
    assert run(tmp_path / "silent", without_rejections, ledger).verdict == "VACUOUS"
