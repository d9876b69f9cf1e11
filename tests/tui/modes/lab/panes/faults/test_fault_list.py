"""Every fault is a lease with a number and an end; the chosen one can be told to the keys."""

from __future__ import annotations

from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.telemetry.view import Speed
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.reading import line_with, lines, whole
from tui.modes.lab.panes.faults import fault_list
from tui.state import UiState


def test_the_newest_comes_first_and_is_chosen() -> None:
    rows = fault_list.rows(sample.mock_up(), UiState(), 118, 20)
    numbers = [line[1:].split()[0] for line in lines(rows) if line[1:2] == "#"]
    assert numbers == ["#19", "#18", "#17"]
    assert line_with(rows, "#19").startswith("▸")


def test_each_says_what_how_long_and_who() -> None:
    rows = fault_list.rows(sample.mock_up(), UiState(), 118, 20)
    assert "partition n1,n2,n3,n5,n6,n7,n8 | n4,n9,n10,n11,n12" in line_with(rows, "#17")
    assert "41.0 s left  3.1 s old   by you" in line_with(rows, "#17")
    assert "until healed" in line_with(rows, "#19")


def test_its_age_stands_while_the_lab_stands() -> None:
    view = sample.mock_up()
    stands = replace(view, speeds=(Speed(view.now_us, view.now_us, 0.0),), now_us=view.now_us + 60 * SECOND)
    assert "3.1 s old" in line_with(fault_list.rows(stands, UiState(), 118, 20), "#17")


def test_the_time_left_is_a_bar_when_there_is_room() -> None:
    view = sample.mock_up()
    half = replace(view, now_us=sample.ZERO + 163_301 * sample.MS)
    bar = line_with(fault_list.rows(half, UiState(), 118, 20), "#18")
    assert bar.count("█") == fault_list.BAR_CELLS // 2
    assert "█" not in whole(fault_list.rows(half, UiState(), 80, 20))


def test_the_chosen_one_tells_how_it_ends() -> None:
    view = sample.mock_up()
    crash = whole(fault_list.rows(view, UiState(), 118, 20))
    assert (
        "Affects n12. Active until you heal it (h), undo it (u) or stop the lab. In-memory state is not restored."
        in crash
    )
    pause = whole(fault_list.rows(view, ui_state(fault=18), 118, 20))
    assert "Affects n11, entered as “pause n11 5s”. Expires in 4.5 s" in pause


def test_a_fault_that_is_over_leaves_the_choice_to_the_newest() -> None:
    view = sample.mock_up()
    assert fault_list.chosen(view, UiState()) == 19
    assert fault_list.chosen(view, ui_state(fault=17)) == 17
    assert fault_list.chosen(view, ui_state(fault=5)) == 19
    assert fault_list.chosen(sample.healthy(), ui_state(fault=3)) == 0


def test_the_past_says_how_it_ended_and_what_is_left_of_it() -> None:
    rows = fault_list.rows(sample.mended(), UiState(), 118, 20)
    assert lines(rows)[0] == "No active faults."
    assert line_with(rows, "#2").endswith("healed at 02:50.0 after 5.0 s, what was in memory is lost")
    assert line_with(rows, "#1").endswith("expired at 02:44.0 after 3.0 s")
    assert [line[1:3] for line in lines(rows) if "#" in line] == ["#2", "#1"]


def test_what_does_not_fit_is_counted() -> None:
    rows = fault_list.rows(sample.mock_up(), ui_state(fault=17), 80, 3)
    assert "1 not shown" in lines(rows)[0]
    assert any("#17" in line for line in lines(rows))
