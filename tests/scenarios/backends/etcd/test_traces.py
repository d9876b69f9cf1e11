"""Events from a group's nodes are recorded with timestamps from the run's clock."""

from pathlib import Path
from typing import Any

import pytest

from cluster.clock import lab_clock
from cluster.core.types import SECOND
from cluster.lab.workload import run_clock
from cluster.telemetry.events import RoleReported
from scenarios.backends.etcd.embedded import prepare
from scenarios.backends.group import GroupSpec


def test_event_timestamp_excludes_frozen_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    lab_clock.create_clock_page(str(tmp_path / "clock"))
    clock = lab_clock.LabClockWriter(str(tmp_path / "clock"))
    monkeypatch.setattr(run_clock._ProcessClock, "clock", clock)
    traced: list[dict[str, Any]] = []
    group = prepare(
        GroupSpec(("kv1",), (2379,), tmp_path, seed=7), lambda _process, _event, fields: traced.append({**fields})
    )
    clock.set_speed(0, 100 * SECOND)
    clock.set_speed(lab_clock.REAL_TIME_SPEED, 160 * SECOND)
    for at_s in (99, 163):
        group._on_event(RoleReported("n1", at_s * SECOND, "leader", 1, "n1", ""))
    assert [fields["mono_ns"] // 10**9 for fields in traced] == [99, 103]
