"""The column layout of the Gossip panes."""

from tests.tui import sample_raft_gossip as sample
from tui.modes.lab.connectivity import sorted_by_side
from tui.modes.lab.panes.gossip.columns import lay_out_columns, nodes_by_column, render_column_headings
from tui.widgets.drawing.spans import merge_spans


def test_columns_shrink_before_they_are_pooled() -> None:
    view = sample.fifty(split=True)
    nodes = sorted_by_side(view, view.nodes)
    for room in (300, 160, 110, 60, 51, 50, 30, 12):
        found = lay_out_columns(view, nodes, room)
        assert found.width <= room
        assert [node for group in found.sides for node in group] == nodes
        assert (found.nodes_per_column == 1) == (room >= 51)
        places = [place for side in nodes_by_column(found) for place in side]
        assert [node for place in places for node in place] == nodes
    assert lay_out_columns(view, nodes, 300).column_width == 4


def test_no_column_spans_two_sides() -> None:
    view = sample.fifty(split=True)
    for side in nodes_by_column(lay_out_columns(view, sorted_by_side(view, view.nodes), 20)):
        for place in side:
            assert len({view.nodes[node].side for node in place}) == 1


def test_headings_are_as_wide_as_their_columns_and_read_downwards() -> None:
    view = sample.fifty(split=True)
    found = lay_out_columns(view, sorted_by_side(view, view.nodes), 60)
    tens, units = render_column_headings(found, 5)
    assert len(tens[1][0]) == len(units[1][0]) == found.width
    place = units[1][0].index("│")
    assert tens[1][0][place + 1] + units[1][0][place + 1] == "31"
    wide = render_column_headings(
        lay_out_columns(sample.split_brain(), sorted_by_side(sample.split_brain(), sample.split_brain().nodes), 70), 0
    )
    assert wide[0][1][0].split("│")[1].split() == ["n4", "n9", "n10", "n11", "n12"]


def test_neighbours_of_one_style_become_one_span() -> None:
    assert merge_spans([("a", "x"), ("b", "x"), ("c", "y"), ("d", "x")]) == [("ab", "x"), ("c", "y"), ("d", "x")]
    assert merge_spans([]) == []
