"""The FAULTS pane: active faults, the selection, and past faults."""

from __future__ import annotations

from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.telemetry.view import Speed
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.row_text import joined_text, line_with, lines
from tui.modes.lab.panes.faults import fault_list
from tui.state import UiState


def test_newest_fault_is_first_and_selected() -> None:
    rows = fault_list.rows(sample.split_brain(), UiState(), 118, 20)
    numbers = [line[1:].split()[0] for line in lines(rows) if line[1:2] == "#"]
    assert numbers == ["#19", "#18", "#17"]
    assert line_with(rows, "#19").startswith("▸")


def test_row_shows_command_time_and_author() -> None:
    rows = fault_list.rows(sample.split_brain(), UiState(), 118, 20)
    assert "partition n1,n2,n3,n5,n6,n7,n8 | n4,n9,n10,n11,n12" in line_with(rows, "#17")
    assert "41.0 s left  3.1 s old   by you" in line_with(rows, "#17")
    assert "until healed" in line_with(rows, "#19")


def test_age_does_not_advance_while_frozen() -> None:
    view = sample.split_brain()
    stands = replace(view, speeds=(Speed(view.now_us, view.now_us, 0.0),), now_us=view.now_us + 60 * SECOND)
    assert "3.1 s old" in line_with(fault_list.rows(stands, UiState(), 118, 20), "#17")


def test_the_time_left_is_a_bar_when_there_is_room() -> None:
    view = sample.split_brain()
    half = replace(view, now_us=sample.ZERO + 163_301 * sample.MS)
    bar = line_with(fault_list.rows(half, UiState(), 118, 20), "#18")
    assert bar.count("█") == fault_list.PROGRESS_BAR_WIDTH // 2
    assert "█" not in joined_text(fault_list.rows(half, UiState(), 80, 20))


def test_selected_fault_shows_how_it_ends() -> None:
    view = sample.split_brain()
    crash = joined_text(fault_list.rows(view, UiState(), 118, 20))
    assert (
        "Affects n12. Active until you heal it (h), undo it (u) or stop the lab. In-memory state is not restored."
        in crash
    )
    pause = joined_text(fault_list.rows(view, ui_state(selected_fault_id=18), 118, 20))
    assert "Affects n11. Entered as “pause n11 5s”. Expires in 4.5 s" in pause


def test_selection_falls_back_to_newest_fault() -> None:
    view = sample.split_brain()
    assert fault_list.selected_fault_id(view, UiState()) == 19
    assert fault_list.selected_fault_id(view, ui_state(selected_fault_id=17)) == 17
    assert fault_list.selected_fault_id(view, ui_state(selected_fault_id=5)) == 19
    assert fault_list.selected_fault_id(sample.healthy(), ui_state(selected_fault_id=3)) == 0


def test_past_fault_shows_outcome_and_residue() -> None:
    rows = fault_list.rows(sample.healed_faults(), UiState(), 118, 20)
    assert lines(rows)[0] == "No active faults."
    assert line_with(rows, "#2").endswith("healed at 02:50.0 after 5.0 s, what was in memory is lost")
    assert line_with(rows, "#1").endswith("expired at 02:44.0 after 3.0 s")
    assert [line[1:3] for line in lines(rows) if "#" in line] == ["#2", "#1"]


def test_hidden_faults_are_counted() -> None:
    rows = fault_list.rows(sample.split_brain(), ui_state(selected_fault_id=17), 80, 3)
    assert "1 not shown" in lines(rows)[0]
    assert any("#17" in line for line in lines(rows))
