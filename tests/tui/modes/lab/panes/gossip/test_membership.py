"""Nodes with the same live set share a letter; those that cannot report have none."""

from __future__ import annotations

from tests.tui import sample_raft_gossip as sample
from tests.tui.row_text import line_with, lines
from tui.modes.lab.panes.gossip import membership
from tui.state import UiState


def test_bands_are_sorted_by_size() -> None:
    first, second = membership.group_by_live_set(sample.split_brain())
    assert first.members == sample.SIDE_A
    assert second.members == ("n4", "n9", "n10")
    assert second.live_set == ("n4", "n9", "n10", "n11", "n12")


def test_the_strip_shows_letters_and_shapes_in_column() -> None:
    rows = membership.rows(sample.split_brain(), UiState(), 80, 10)
    assert lines(rows)[0] == "10 nodes report 2 different views"
    assert line_with(rows[1:], "view").split() == ["view", *"aaaaaaa", "│", *"bbb", "‖", "✖"]
    assert "n4, n9 and n10 see 5 of 12 alive; missing n1, n2, n3, n5, n6 and 2 more" in line_with(rows, "b n4")


def test_single_live_set_is_styled_good() -> None:
    rows = membership.rows(sample.healthy(), UiState(), 80, 10)
    assert rows[0] == (("5 nodes report the same view", "good"),)
    assert lines(rows)[-1].endswith("see all 5 alive")


def test_single_node_band_uses_singular() -> None:
    assert lines(membership.rows(sample.healthy(1, 1), UiState(), 80, 10))[-1] == "a n1 sees all 1 alive"


def test_pooled_column_of_two_bands_has_no_letter() -> None:
    view = sample.fifty()
    state = view.nodes["n2"].state
    assert state is not None
    odd = sample.fold_all(view, [sample.replace(state, membership_digest=5)])
    strip = line_with(membership.rows(odd, UiState(), 30, 10), "view ")
    assert strip.count("%") == 1
