"""Unit tests of the one-quorum-stale oracle on synthetic records."""

from pathlib import Path

import pytest

from tests.scenarios.synthetic_runs import judged, run_dir

CARTS = [{"cart": f"c{number}"} for number in range(60)]
FAULTS = [
    {"step": 1, "do": "cut", "target": "db1 > db2", "mono_ns": 500},
    {"step": 1, "do": "cut", "target": "db1 > db2", "mono_ns": 5_000, "phase": "ended"},
]
COORDINATOR_PAUSE = [
    {"process": "db1", "event": "stopped", "mono_ns": 10_000},
    {"process": "db1", "event": "continued", "mono_ns": 20_000},
]
# Its first run is omitted, because it had already crashed.
THIRD_REPLICA_RESTART = [{"process": "db3", "event": "started", "mono_ns": 800}]


def saved(index: int, at: int, cart: str, version: int, acks: list[str]) -> list[dict]:
    details = {"cart": cart, "version": version}
    return [
        {"index": index, "time": at, "type": "invoke", "f": "save", "value": details},
        {"index": index, "time": at + 10, "type": "ok", "f": "save", "value": {**details, "acks": acks}},
    ]


def opened(index: int, at: int, cart: str, version: int) -> list[dict]:
    return [
        {"index": index, "time": at, "type": "invoke", "f": "open", "value": {"cart": cart}},
        {
            "index": index,
            "time": at + 10,
            "type": "ok",
            "f": "open",
            "value": {"cart": cart, "version": version, "responders": ["db2", "db3"]},
        },
    ]


def run(
    root: Path,
    version_seen,
    second_save_at: int = 1_000,
    carts_opened: int = 60,
    supervisor: list[dict] = COORDINATOR_PAUSE,
):
    shop, visitors = [], []
    for number, cart in enumerate(CARTS):
        shop += saved(2 * number + 1, number, cart["cart"], 1, ["db1", "db2", "db3"])
        shop += saved(2 * number + 2, second_save_at + number, cart["cart"], 2, ["db1"])
        if number < carts_opened:
            visitors += opened(number + 1, 11_000 + number, cart["cart"], version_seen(number))
    records = {"history_shop": shop, "history_visitors": visitors, "faults": FAULTS, "supervisor": supervisor}
    return judged(run_dir(root, "one-quorum-stale", "broken", {}, CARTS, **records))


def test_read_older_than_an_acked_write_is_stale(tmp_path: Path) -> None:
    outcome = run(tmp_path, lambda number: 1 if number < 7 else 2)
    assert (outcome.verdict, outcome.violations.count) == ("FAIL", 7)
    assert "c0: version 2 was acknowledged by db1, but db2, db3 returned version 1" in str(outcome.violations)


def test_the_newest_version_everywhere_is_a_pass(tmp_path: Path) -> None:
    assert run(tmp_path, lambda number: 2).verdict == "PASS"


def test_write_concurrent_with_a_read_may_be_missed(tmp_path: Path) -> None:
    outcome = run(tmp_path, lambda number: 1, second_save_at=11_000)
    assert outcome.violations.count == 0


@pytest.mark.parametrize("changes", [{"second_save_at": 6_000}, {"carts_opened": 59}])
def test_run_without_faults_or_reads_is_inconclusive(tmp_path: Path, changes: dict) -> None:
    assert run(tmp_path, lambda number: 2, **changes).verdict == "VACUOUS"


def test_run_with_the_third_replica_up_is_inconclusive(tmp_path: Path) -> None:
    assert run(tmp_path, lambda number: 2, supervisor=[*COORDINATOR_PAUSE, *THIRD_REPLICA_RESTART]).verdict == "VACUOUS"
