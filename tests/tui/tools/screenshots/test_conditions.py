"""The conditions that select when a screenshot is taken."""

from __future__ import annotations

from cluster.commands.script import parse_script
from cluster.core.types import SECOND
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold, fold_all
from tests.tui import sample_raft_gossip as sample
from tui.tools.screenshots import conditions
from tui.tools.screenshots.catalog import RUNS, SHOTS
from tui.tools.screenshots.conditions import view_when

NOW = sample.ZERO
BEATS = [e.SupervisorTick(NOW + second * SECOND, 1) for second in range(10)]


def test_delay_starts_when_condition_first_holds() -> None:
    view = view_when(BEATS, lambda view: view.now_us >= NOW + 3 * SECOND, 2 * SECOND)
    assert view is not None
    assert view.now_us == NOW + 5 * SECOND


def test_short_recording_gives_last_view_and_unmet_condition_gives_none() -> None:
    view = view_when(BEATS, lambda view: view.now_us >= NOW + 8 * SECOND, 60 * SECOND)
    assert view is not None
    assert view.now_us == NOW + 9 * SECOND
    assert view_when(BEATS, lambda view: False) is None


def test_stale_leader_needs_newer_leader_and_paused_node() -> None:
    assert conditions.has_stale_leader(sample.split_brain())
    assert not conditions.has_stale_leader(sample.healthy())


def test_healthy_needs_all_nodes_up_and_chart_data() -> None:
    view = fold_all(sample.healthy(), [e.SupervisorTick(NOW + half * SECOND // 2, 1) for half in range(400)])
    assert conditions.is_healthy(view)
    assert not conditions.is_healthy(sample.healthy())
    assert not conditions.is_healthy(fold(view, e.ProcessChanged(view.now_us, "n1", "down", 1, 1, "SIGKILL")))


def test_split_view_needs_one_membership_view_per_side() -> None:
    assert conditions.has_split_gossip_views(sample.split_brain())
    assert not conditions.has_split_gossip_views(sample.healthy())


def test_has_conflicting_entries_wait_for_the_new_leaders_own_commit() -> None:
    assert conditions.has_conflicting_entries(sample.split_brain())
    assert not conditions.has_conflicting_entries(sample.healthy())


def test_every_script_parses_and_every_screenshot_has_a_run() -> None:
    for run in RUNS:
        assert parse_script(run.script, run.name)
    assert {shot.run_name for shot in SHOTS} == {run.name for run in RUNS}
