"""The gossip summary on the live screen."""

from __future__ import annotations

import pytest

from tests.tui import sample_raft_gossip as sample
from tests.tui.row_text import line_with, lines, style_of
from tui.modes.lab.panes.gossip import spread
from tui.state import UiState


def test_each_round_shows_the_nodes_reached() -> None:
    view = sample.spread(sample.healthy(), {1: [("n1", "n3"), ("n2", "n3")], 2: [("n4", "n1"), ("n5", "n2")]})
    rows = spread.rows(view, UiState(), 48, 6)
    assert "from n3: 5/5 nodes in " in line_with(rows, "rumor")
    assert [line_with(rows, f"round {number}").partition("/5 ")[2] for number in range(3)] == ["n3", "n1 n2", "n4 n5"]
    assert ["1/5" in lines(rows)[3], "3/5" in lines(rows)[4], "5/5" in lines(rows)[5]] == [True] * 3


@pytest.mark.parametrize("height", [4, 6, 12])
def test_nodes_without_the_rumor_are_listed_last(height: int) -> None:
    rows = spread.rows(sample.stopped_wave(), UiState(), 48, height)
    assert "7/11" in line_with(rows, "rumor")
    assert lines(rows)[-1].endswith("n4, n9, n10 and n11")  # n12 is down


def test_partition_shows_split_membership_and_heartbeat_lag() -> None:
    healthy, split = (spread.rows(view, UiState(), 48, 6) for view in (sample.healthy(), sample.fifty(split=True)))
    assert [row[1][1] for row in healthy[:2]] == ["good", "good"]
    assert style_of(split, "2 views") == "warn"
    assert "n1's view of n31 is 5.0 s old" in line_with(split, "heartbeats")
