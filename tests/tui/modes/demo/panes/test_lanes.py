"""Process selection in the demo's timeline."""

from __future__ import annotations

from tests.tui.incident_views import run_of, started
from tui.modes.demo.panes.lanes import render_timelines


def test_dump_processes_and_inactive_fault_targets_are_not_prioritized() -> None:
    run = run_of("rate-limit-bypass", started(["downstream", "gw1", "gw2", "gw3", "users", "dump"]), 4_000)
    shown = [line[0][0].strip() for line in render_timelines([run], [76], 12)[0] if line]
    assert shown[:5] == ["users", "downstream", "gw1", "gw2", "gw3"]
    assert "dump" not in shown
