"""Which processes a room sees, of all that a run has."""

from __future__ import annotations

from tests.tui.incident_views import run_of, started
from tui.modes.demo.panes.lanes import lanes


def test_neither_who_writes_down_the_end_nor_a_fault_of_other_settings_comes_first() -> None:
    run = run_of("rate-limit-bypass", started(["downstream", "gw1", "gw2", "gw3", "users", "dump"]), 4_000)
    shown = [line[0][0].strip() for line in lanes([run], [76], 12)[0] if line]
    assert shown[:5] == ["users", "downstream", "gw1", "gw2", "gw3"]
    assert "dump" not in shown
