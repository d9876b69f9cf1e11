"""The title row: mode, clock and badges."""

import re

import pytest
from msgspec.structs import replace

from cluster.faults.plan import FaultPlan
from cluster.telemetry.view import ClusterView
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import MODES, ui_state
from tests.tui.row_text import lines
from tests.tui.simulated_lab import SimulatedLab
from tui.modes.debugger.panes import title as time_title
from tui.modes.debugger.state import DebuggerState, RunSource
from tui.modes.debugger.view import DebugView
from tui.modes.incidents.panes import title as incident_title
from tui.modes.incidents.view import IncidentView
from tui.modes.lab.panes import title


def told(view: ClusterView, **ui: object) -> str:
    return lines(title.rows(view, ui_state(**ui), 200, 1))[0]  # type: ignore[arg-type]


def test_replay_shows_playback_state() -> None:
    view = sample.healthy()
    assert "REPLAY t+02:41.0 paused │" in told(view, mode="REPLAY", paused=True)
    assert "REPLAY t+02:41.0 0.5× │" in told(view, mode="REPLAY", speed=0.5)
    ended = replace(view, closed="the last operator left")
    assert "REPLAY t+02:41.0 paused, lab stopped │" in told(ended, mode="REPLAY", paused=True)
    assert "REPLAY t+02:41.0 1×, frozen 3 s │" in told(
        replace(view, frozen=True, freeze_duration_us=3_400_000), mode="REPLAY"
    )


def test_pace_and_breakpoint_fit_small_terminal() -> None:
    view = replace(sample.healthy(), freeze_condition="role leader", plan=FaultPlan(pace=0.25))
    assert {("PACE 1/4", "badge.warn"), ("UNTIL LEADER", "badge.warn")} <= set(title.rows(view, ui_state(), 80, 1)[0])
    assert ("PACE 1/4", "badge.warn") in title.rows(replace(view, freeze_condition=""), ui_state(), 80, 1)[0]


def test_clock_takes_the_space_of_a_part_that_cannot_fit() -> None:
    view = replace(sample.healthy(), plan=FaultPlan(pace=0.25))
    assert lines(title.rows(view, ui_state(), 80, 1))[0].startswith(" LIVE 02:41 │ PACE 1/4  ")


def test_title_shows_live_frozen_or_stopped() -> None:
    view = sample.healthy()
    assert "LIVE t+" in told(view)
    assert "FROZEN 2:05 at t+" in told(replace(view, frozen=True, freeze_duration_us=125_000_000))
    assert "STOPPED t+" in told(replace(view, closed="the last operator left"))


def test_dropped_part_is_not_replaced_by_less_important_one() -> None:
    view, by_importance = sample.healthy(), ("LIVE", "no faults", "faultline", "5 nodes", "seed", "demo")
    for width in range(60, 201):
        row = lines(title.rows(view, ui_state(), width, 1))[0]
        there = [part in row for part in by_importance]
        assert there == sorted(there, reverse=True), row


def test_long_form_does_not_displace_other_parts() -> None:
    view = sample.healthy()
    assert view.lab is not None
    broken = replace(view, lab=replace(view.lab, injected_bugs=("ack_before_fsync",)))
    narrow, wide = (lines(title.rows(broken, ui_state(recording=True), width, 1))[0] for width in (80, 180))
    assert all(part in narrow for part in ("LIVE", "REC", "1 bug"))
    assert "injected bug: ack_before_fsync" in wide


@pytest.mark.parametrize("width", [80, 100, 120, 200])
@pytest.mark.parametrize(
    ("screen", "tab"),
    [
        ("live", "1 live"),
        ("raft", "2 raft"),
        ("gossip", "3 gossip"),
        ("timeline", "4 timeline"),
        ("incidents", "5 incidents"),
        ("run", "5 incidents"),
        ("faults", "6 faults"),
    ],
)
def test_all_tabs_are_labelled_from_80_columns(screen: str, tab: str, width: int) -> None:
    ui = ui_state(DebuggerState(source=RunSource.LIVE, is_timeline_tab=True), screen=screen)
    if screen == "timeline":
        rows = time_title.rows(DebugView(), ui, width, 1)
    else:
        rows = (
            title.rows(sample.healthy(), ui, width, 1)
            if MODES.current(ui).name == "lab"
            else incident_title.rows(IncidentView(), ui, width, 1)
        )
    (row,) = lines(rows)
    assert f"[{tab}]".replace(" ", "") in row.replace(" ", "")
    assert re.findall(r"(\d) ?([a-z]+)", row)[-7:] == [(tab.key, tab.label) for tab in MODES.tabs]


def test_tab_is_never_shown_without_its_name() -> None:
    assert lines(title.rows(sample.healthy(), ui_state(screen="raft"), 70, 1))[0].endswith("   [2raft]")


def test_tuning_in_force_is_counted() -> None:
    simulated = SimulatedLab(seed=1)
    simulated.run("tune threshold 9", 1)
    assert "│ 1 tuning │" in told(simulated.view)
    simulated.run("pause n2", 1)
    assert "│ 1 fault, 1 tuning │" in told(simulated.view)
