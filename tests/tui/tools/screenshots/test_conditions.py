"""The conditions that select when a screenshot is taken."""

import pytest
from msgspec.structs import replace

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


def test_healthy_needs_all_nodes_up_and_chart_data() -> None:
    view = fold_all(sample.healthy(), [e.SupervisorTick(NOW + half * SECOND // 2, 1) for half in range(400)])
    assert conditions.is_healthy(view)
    assert not conditions.is_healthy(sample.healthy())
    assert not conditions.is_healthy(fold(view, e.ProcessChanged(view.now_us, "n1", "down", 1, 1, "SIGKILL")))


def test_partition_is_detected_once_every_node_suspects_the_other_side() -> None:
    view = sample.split_brain()
    unaware = replace(view.nodes["n1"].state, peer_statuses=sample.beliefs("n1", sample.names(12), ()))
    assert conditions.has_detected_partition(view)
    assert not conditions.has_detected_partition(fold(view, unaware))
    assert not conditions.has_detected_partition(sample.healthy())


def test_logs_that_only_lag_do_not_conflict() -> None:
    view = sample.split_brain()
    shortened = [replace(view.nodes[name].state, last_index=1161) for name in ("n4", "n9")]
    assert not conditions.has_conflicting_entries(fold_all(view, shortened))


def test_has_conflicting_entries_wait_for_the_new_leaders_own_commit() -> None:
    assert conditions.has_conflicting_entries(sample.split_brain())
    assert not conditions.has_conflicting_entries(sample.healthy())


@pytest.mark.preflight
def test_every_script_parses_and_every_screenshot_has_a_run() -> None:
    for run in RUNS:
        assert parse_script(run.script, run.name)
    assert {shot.run_name for shot in SHOTS} == {run.name for run in RUNS}
