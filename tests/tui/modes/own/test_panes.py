"""The panes of the Live screen for user-supplied nodes."""

import pytest

from cluster.telemetry import events as e
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import LinkTraffic, NodeTraffic, TrafficCounted, TypeTraffic
from tests.cluster.debugger.user_systems.sample_lab import SampleLab, lost_broadcast
from tests.tui.row_text import joined_text, line_with, lines, style_of
from tui.modes.lab.state import LabState
from tui.modes.own.mode import UserNodeMode
from tui.modes.own.panes import checker, links, narrator, nodes, stderr
from tui.modes.own.view import describe_verdict
from tui.modes.registry import load_user_node_modes
from tui.state import UiState
from tui.widgets.drawing.spans import width_of

UI = UiState().with_mode_state(LabState(selected_node="n0"))


def link(source, target, *, dropped_per_s=0.0, held=0):
    return LinkTraffic(source, target, 100, 9000, 5, 0, held, 12.0, dropped_per_s, 0)


def split_brain():
    """n0 is partitioned and still leads term 1, n1 leads term 2, and n2 has restarted and stopped reading."""
    lab = SampleLab()
    lab.elect("n0", 1)
    lab.partition()
    lab.elect("n1", 2)
    lab.add(e.ProcessChanged(lab.tick(), "n2", "up", 4321, 3, "restarted"))
    lab.stderr("n0", "[bold]elected[/bold]")
    counts = TrafficCounted(
        lab.tick(),
        nodes=(NodeTraffic("n2", unread=7, unread_age_us=2_000_000, pending=4, cpu_percent=99, memory_bytes=2**25),),
        links=(link("n0", "n1", dropped_per_s=12), link("n1", "n2"), link("n2", "n1", held=3), link("n1", "lin-kv")),
        types=(TypeTraffic("append_entries", 100, 9000, 5, 12.0),),
        stale_leaders={"n0": 1},
    )
    lab.add(counts)
    return lab


def test_node_table_shows_leaders_sides_and_counters():
    rows = nodes.rows(split_brain().view, UI, 70, 10)
    assert line_with(rows, "n0").split()[:6] == ["▸", "n0", "B", "◆", "stale", "t1"]
    assert line_with(rows, "n1").split()[:5] == ["n1", "A", "★", "leader", "t2"]
    assert line_with(rows, "n2").split()[4:] == ["4321", "99%", "32M", "2", "7", "4"]
    assert style_of(rows, "7") == "warn"


def test_link_matrix_marks_partitions_and_held_messages():
    rows = lines(links.rows(split_brain().view, UI, 70, 10))
    assert [row.split() for row in rows[:4]] == [
        ["n0", "n1", "n2", "lin-kv"],
        ["n0", "·", "╳12", "╳", "·"],
        ["n1", "╳", "·", "12", "12"],
        ["n2", "╳", "‖3", "·", "·"],
    ]


def test_links_are_listed_worst_first_if_the_matrix_does_not_fit():
    rows = lines(links.rows(split_brain().view, UI, 70, 4))
    assert [row.split()[:3] for row in rows[1:3]] == [["n2", "→", "n1"], ["n0", "→", "n1"]]


def test_checker_shows_the_verdict_evidence_and_witness():
    text = joined_text(checker.rows(lost_broadcast().view, UI, 46, 16))
    assert "verdict: VIOLATION ✗ broadcast: lost: [17] witness · n1 never read 17" in text


@pytest.mark.parametrize(
    ("state", "vacuous", "verdict"), [("ok", "", "PASS"), ("ok", "too few", "VACUOUS"), ("unknown", "", "UNKNOWN")]
)
def test_verdict_is_given_only_after_the_final_checks(state, vacuous, verdict):
    lab = SampleLab()
    lab.add(e.CheckStatusChanged(lab.tick(), "broadcast", state, "", 1))
    assert describe_verdict(lab.view).label == ""
    lab.add(RunChecked(lab.tick(), vacuous))
    assert describe_verdict(lab.view).label == verdict


def test_stderr_shows_the_selected_node_and_keeps_indentation():
    lab = split_brain()
    lab.stderr("n1", "other node")
    lab.stderr("n0", "  File x")
    assert [row[9:] for row in lines(stderr.rows(lab.view, UI, 60, 5))] == ["[bold]elected[/bold]", "  File x"]


def test_narrator_names_a_node_that_stopped_reading_and_gives_observers_no_command():
    assert "n2 is not reading stdin: 7 lines unread" in joined_text(narrator.rows(split_brain().view, UI, 80, 2))
    view = SampleLab().view
    assert "Press p" in joined_text(narrator.rows(view, UI, 80, 2))
    assert "Press" not in joined_text(narrator.rows(view, UiState(observer=True), 80, 2))


@pytest.mark.parametrize("pane", UserNodeMode.panes)
def test_pane_fits_its_size(pane):
    rows_of = load_user_node_modes().load_renderer(pane)
    large = SampleLab(tuple(f"n{number}" for number in range(40)))
    for lab in (SampleLab(), split_brain(), lost_broadcast(), large):
        for width, height in ((20, 1), (46, 4), (78, 16), (198, 44)):
            rows = rows_of(lab.view, UI, width, height)
            assert len(rows) <= height
            assert all(width_of(row) <= width for row in rows)
