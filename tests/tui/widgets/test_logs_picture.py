"""The picture of Raft logs, drawn from plain descriptions."""

import re

import pytest

from cluster.telemetry.events import TermRun
from tests.tui.row_text import joined_text, line_with, lines
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.cursor import Cursor
from tui.widgets.drawing.spans import width_of
from tui.widgets.logs_picture.description import Log, NodeLog, Side
from tui.widgets.logs_picture.picture import draw_logs


def node(name, terms, commit, state="follower", **fields):
    """Describe a node whose log has one entry per digit of `terms`."""
    runs = [TermRun(index, int(term)) for index, term in enumerate(terms, 1) if terms[index - 2 : index - 1] != term]
    return NodeLog(name, state, Log(len(terms), runs), commit, **fields)


def read_marks(*nodes):
    rows = draw_logs([Side(nodes)], 120, 20)
    return ["".join(re.findall(r"term \d +([✓✗?]?)", line_with(rows, f" {each.name} "))) for each in nodes]


def test_entry_is_overwritten_only_once_a_different_one_is_committed():
    assert read_marks(node("a", "122", 1, "leader"), node("b", "111", 1)) == ["✓", "✓??"]
    assert read_marks(node("a", "122", 2, "leader"), node("b", "111", 1)) == ["✓✓", "✓✗✗"]


def test_committed_entry_is_marked_on_a_node_that_does_not_know_yet():
    assert read_marks(node("a", "112", 3, "leader"), node("b", "11", 0)) == ["✓✓✓", "✓✓"]


def test_two_committed_versions_are_a_conflict_and_not_an_overwrite():
    text = joined_text(draw_logs([Side([node("a", "122", 3, "leader"), node("b", "11", 2)])], 120, 20))
    assert "committed a different entry" in text
    assert "overwritten" not in text


def test_later_leader_without_a_committed_entry_is_not_said_to_be_overwritten():
    text = joined_text(draw_logs([Side([node("a", "124", 2), node("b", "135", 1, "leader")])], 120, 20))
    assert "lacks a committed entry" in text
    assert "overwritten" not in text
    assert read_marks(node("a", "12", 2), node("b", "13", 1), node("c", "124", 1))[1] == "✓✗"


def test_entries_that_a_snapshot_hides_are_not_judged():
    leader = NodeLog("a", "leader", Log(6, [TermRun(5, 3)]), 6)
    assert read_marks(leader, node("b", "112", 1))[1] == "✓"


def split_cluster(node_count):
    minority = [node(f"n{number}", "1" * 58, 56) for number in range(1, node_count // 2)]
    majority = [node(f"n{number}", "1" * 56 + "2" * 60, 116) for number in range(node_count // 2, node_count + 1)]
    majority[-1] = majority[-1]._replace(state="leader")
    return [Side(majority, Label(("QUORUM",))), Side(minority, Label(("NO QUORUM",)))]


@pytest.mark.parametrize("size", [(60, 7), (60, 8), (80, 14), (120, 17)])
def test_seven_voters_always_have_a_row_each(size):
    rows = draw_logs(split_cluster(7), *size)
    assert all(line_with(rows, f" n{number} ") for number in range(1, 8))
    assert max(map(width_of, rows)) <= size[0]


def test_nodes_in_the_same_situation_share_a_row():
    rows = draw_logs(split_cluster(50), 80, 14)
    assert "LEADER" in line_with(rows, " n50 ")
    assert "will be overwritten" in line_with(rows, "24 nodes")
    assert line_with(rows, "25 nodes")
    assert "not shown" not in joined_text(rows)


def test_leader_and_selected_node_are_shown_when_others_are_not():
    nodes = [node(f"n{number}", "1" * number, number, "dead", obstacle="down") for number in range(1, 49)]
    nodes += [
        node("n49", "1" * 50, 50, cursor=Cursor(has_pointer=True, is_target=True)),
        node("n50", "1" * 50, 50, "leader"),
    ]
    text = lines(draw_logs([Side(nodes)], 80, 10))
    shown = [found[1] for line in text if (found := re.match(r".\S (n\d+) ", line))]
    assert shown[-2:] == ["n49", "n50"]
    assert f" {50 - len(shown)} nodes not shown" in text
