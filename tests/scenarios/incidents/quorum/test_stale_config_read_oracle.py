"""Unit tests of the stale-config-read oracle on synthetic records."""

from pathlib import Path

import pytest

from tests.scenarios.synthetic_runs import judged, run_dir

SERVICES = [{"service": f"svc-{number}"} for number in range(20)]
FAULTS = [
    {"step": 0, "do": "cut", "target": "kv5 | kv1 kv2 kv3 kv4", "mono_ns": 1_000},
    {"step": 1, "do": "kill", "target": "kv.leader", "mono_ns": 5_000},
    {"step": 1, "do": "kill", "target": "kv.leader", "mono_ns": 90_000, "phase": "ended"},
    {"step": 0, "do": "cut", "target": "kv5 | kv1 kv2 kv3 kv4", "mono_ns": 99_000, "phase": "ended"},
]


def run(root: Path, version_of, committed_at: int = 4_000, read_at: int = 10_000, services: int = 20):
    admin = [
        {"index": v, "time": at, "type": "ok", "f": "put", "value": {"version": v}}
        for v, at in ((1, 10), (2, committed_at))
    ]
    fleet = []
    for number in range(services):
        details = {"service": f"svc-{number}", "rack": 5, "asks": "kv5"}
        line = {"index": number + 1, "f": "get"}
        fleet.append({**line, "time": read_at + number, "type": "invoke", "value": details})
        fleet.append(
            {
                **line,
                "time": read_at + number + 5,
                "type": "ok",
                "value": {"service": f"svc-{number}", "version": version_of(number)},
            }
        )
    return judged(
        run_dir(
            root, "stale-config-read", "broken", {}, SERVICES, faults=FAULTS, history_admin=admin, history_fleet=fleet
        )
    )


def test_read_older_than_a_committed_version_is_stale(tmp_path: Path) -> None:
    outcome = run(tmp_path, lambda number: 1 if number < 3 else 2)
    assert (outcome.verdict, outcome.violations.count) == ("FAIL", 3)
    assert "svc-0 (first endpoint kv5) started with version 1 after version 2 was committed" in str(outcome.violations)


def test_the_newest_version_is_a_pass(tmp_path: Path) -> None:
    assert run(tmp_path, lambda number: 2).verdict == "PASS"


@pytest.mark.parametrize(
    "changes", [{"committed_at": 500}, {"committed_at": 6_000}, {"read_at": 2_000}, {"services": 19}]
)
def test_run_without_partition_crash_or_services_is_inconclusive(tmp_path: Path, changes: dict) -> None:
    assert run(tmp_path, lambda number: 2, **changes).verdict == "VACUOUS"
