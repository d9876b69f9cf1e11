"""The GOSSIP pane and the model of rumor spread."""

from __future__ import annotations

import itertools

import pytest
from msgspec.structs import replace

from cluster.telemetry.events import NodeAdded
from cluster.telemetry.fold import fold_all
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.row_text import joined_text, line_with, lines
from tui.modes.lab.panes.gossip import rumour_rounds
from tui.modes.lab.panes.gossip.epidemic import expected_spread, min_push_rounds
from tui.state import UiState


def test_the_model_starts_with_one_and_ends_with_all() -> None:
    curve = expected_spread(50, 3)
    assert curve[0] == 1
    assert all(before < after <= 50 for before, after in itertools.pairwise(curve))
    assert len(curve) - 1 == 3  # as measured for push-pull with fan-out 3
    assert len(expected_spread(1000, 3)) - 1 in (5, 6)
    assert expected_spread(1, 3) == (1.0,)


@pytest.mark.parametrize(
    ("nodes", "fanout", "rounds"), [(1, 3, 0), (4, 3, 1), (5, 3, 2), (50, 3, 3), (65, 3, 4), (8, 1, 3)]
)
def test_push_only_bound_grows_by_one_plus_fanout(nodes: int, fanout: int, rounds: int) -> None:
    assert min_push_rounds(nodes, fanout) == rounds


def test_round_shows_new_and_informed_nodes() -> None:
    rows = lines(rumour_rounds.rows(sample.stopped_wave(), UiState(), 118, 16))
    rounds = [line for line in rows if line[:4].strip().isdigit()]
    assert [line.split()[0] for line in rounds] == ["0", "1", "2", "3", "4", "5"]
    assert [line[: line.index("/")].split()[-1] for line in rounds] == ["1", "3", "6", "7", "7", "7"]
    assert rounds[1].count("◐") == 2
    assert "n3→n1 n6" in rounds[1]
    assert "n1→n2, n6→n7 n8" in rounds[2]
    assert "no new nodes" in rounds[4]


def test_unreachable_nodes_are_shown_with_reason() -> None:
    rows = rumour_rounds.rows(sample.stopped_wave(), UiState(), 118, 16)
    last = line_with(rows, "   5 ")
    assert (last.count("╳"), last.count("‖"), last.count("✖")) == (3, 1, 1)
    assert "n4, n9 and n10 (partitioned, side B); n11 (paused)." in joined_text(rows)


def test_a_finished_wave_is_measured_against_the_model() -> None:
    text = joined_text(rumour_rounds.rows(sample.full_wave(), UiState(), 118, 16))
    assert (
        "all 50 nodes in 3 rounds (264 ms); expected 3 rounds. Push-only gossip would need at least 3 rounds." in text
    )


def test_late_joiner_does_not_change_a_finished_wave() -> None:
    view = sample.full_wave()
    rumour = view.rumours[-1]
    late_us = view.now_us + 30_000_000
    view = fold_all(view, [NodeAdded(late_us, "n51"), replace(rumour.learned[-1], node="n51", at_us=late_us)])
    text = joined_text(rumour_rounds.rows(view, UiState(), 118, 16))
    assert "all 50 nodes in 3 rounds (264 ms)" in text
    assert "Not counted: n51" in text


def test_fifty_nodes_fit_into_eighty_columns_one_cell_each() -> None:
    rows = lines(rumour_rounds.rows(sample.full_wave(), UiState(), 80, 16))
    assert (
        sum(line_with(rumour_rounds.rows(sample.full_wave(), UiState(), 80, 16), "   0 ").count(sign) for sign in "◉·")
        == 50
    )
    assert any("50/50" in line for line in rows)


def test_pooled_column_is_informed_only_if_all_its_nodes_are() -> None:
    view = sample.full_wave()
    rows = rumour_rounds.rows(view, UiState(), 40, 16)
    line = line_with(rows, "   2 ")
    told = {"n3", *(f"n{number}" for number in range(1, 27))} - {"n26"}
    shown = line[7:].split("  ")[0]
    assert len(shown) < 50
    assert shown.count("·") >= (50 - len(told)) // 3


def test_idle_rounds_are_omitted_in_short_pane() -> None:
    view = sample.spread(sample.healthy(), {1: [("n1", "n3")], 40: [("n2", "n1")]})
    rounds = [
        line.split()[0] for line in lines(rumour_rounds.rows(view, UiState(), 80, 9)) if line[:4].strip().isdigit()
    ]
    assert rounds == ["0", "1", "40"]


def test_rumors_are_selected_newest_first() -> None:
    view = sample.spread(sample.spread(sample.healthy(), {}, text="older"), {}, origin="n1", text="newer")
    assert "“newer” from n1" in joined_text(rumour_rounds.rows(view, UiState(), 80, 12))
    assert "“older” from n3" in joined_text(rumour_rounds.rows(view, ui_state(rumour_index=1), 80, 12))
    assert "2 of 2" in joined_text(rumour_rounds.rows(view, ui_state(rumour_index=9), 80, 12))


def test_without_a_rumour_it_says_how_to_start_one() -> None:
    text = joined_text(rumour_rounds.rows(sample.healthy(), UiState(), 120, 12))
    assert text.startswith("No rumor yet: press n to start one.")
    assert "Every 100 ms each node gossips with 3 peers" in text
    assert joined_text(rumour_rounds.rows(sample.healthy(50), UiState(), 78, 12)).endswith(
        "all 50 nodes in about 3 rounds."
    )
