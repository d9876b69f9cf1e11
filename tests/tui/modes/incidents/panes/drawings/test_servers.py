"""The rack diagram and server labels."""

import pytest
from msgspec.structs import replace

from scenarios.records.outcome import Outcome, ViolationSummary
from scenarios.watch.run_view import RunView
from tests.tui.incident_views import old_configuration, seedless, view_of
from tests.tui.row_text import joined_text, line_with, lines, style_of
from tui.modes.incidents.panes import broken
from tui.modes.incidents.panes.drawings.run_panel import render_diagram
from tui.modes.incidents.panes.drawings.servers import describe_activity, render_racks
from tui.state import UiState


@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("db1", "down 9.4 s"),  # state reported by the runner
        ("db2", "trying db1"),
        ("db3", ""),  # running since the start, without a startup record
        ("db4", "no seed ✖"),  # exited by itself; its last record gives the reason
        ("db5", ""),  # records from before the restart are ignored
    ],
)
def test_activity_is_the_process_state_or_its_latest_record(name: str, said: str) -> None:
    assert describe_activity(seedless(), name)[0] == said


def test_racks_are_columns_of_servers() -> None:
    rows = render_racks(seedless(), UiState(), 58, 8)
    assert lines(rows)[:4] == [
        " rack 1             rack 2             rack 3",
        " ✖db1 down 9.4 s    ○db4 no seed ✖     ●db7",
        "                      exits 2 ✖",
        " ●db2 trying db1    ●db5               ●db8",
    ]
    assert style_of(rows, "down") == "dead"
    assert style_of(rows, "no seed") == "bad"


def test_racks_are_not_drawn_too_narrow_for_server_states() -> None:
    run = seedless()
    assert render_diagram(run, [run], UiState(), 48, 8) is not None
    assert render_diagram(run, [run], UiState(), 36, 8) is None


def test_small_pane_uses_one_line_per_server() -> None:
    rows = render_racks(seedless(), UiState(), 58, 6)
    assert len(rows) == 4
    assert line_with(rows, "db2") == " ●db2 trying db1    ●db5               ●db8"


def test_server_without_records_is_shown() -> None:
    run = seedless()
    assert "db9" in line_with(render_racks(RunView(description=run.description), UiState(), 58, 8), "db3")


def test_process_table_hides_a_dead_leader_role_and_marks_values() -> None:
    rows = broken.rows(view_of("stale-config-read", old_configuration()), UiState(), 58, 11)
    assert [line.split()[0] for line in lines(rows)[3:]] == ["✖kv1", "●kv2", "●kv3", "●kv4", "●kv5"]
    assert line_with(rows, "kv1").split() == ["✖kv1", "down", "4.0", "s", "4", "19", "·"]
    assert line_with(rows, "kv2").split() == ["●kv2", "follower", "5", "20", "22", "✓"]
    assert line_with(rows, "kv5").split() == ["●kv5", "follower", "4", "18", "111", "✖"]


def test_passing_run_has_no_red_values() -> None:
    run = seedless()
    passed = Outcome("seed-bootstrap", "broken", {}, 1, 1.0, "PASS", ViolationSummary(0, {}, ()), {}, {}, 1.0, "")
    assert "exits 2 ✖" in joined_text(render_racks(run, UiState(), 58, 8))
    assert "exits 2 ▒" in joined_text(render_racks(replace(run, outcome=passed), UiState(), 58, 8))
