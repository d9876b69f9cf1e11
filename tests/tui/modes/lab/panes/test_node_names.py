"""The screens name a node's role, and its place in a rumor's tree, without ambiguity."""

import re

import pytest

from cluster.telemetry.fold import fold_all
from cluster.telemetry.queries.reach import measure_reach
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.run_story.runs import simulate
from tests.tui.golden.scenes import view_at
from tests.tui.row_text import joined_text
from tui.modes.lab.panes.gossip.tree import render_tree
from tui.modes.lab.panes.raft import logs
from tui.state import UiState
from tui.widgets.cursor import NodeSelection
from tui.widgets.drawing.node_glyphs import display_states


def test_raft_logs_name_a_pre_candidate_as_its_card_does():
    assert "n1 pre-cand." in joined_text(logs.rows(view_at(4.0), UiState(), 80, 14))


def test_simulated_non_voters_are_running():
    states = display_states(fold_all(EMPTY, simulate("at 1 heal", 0.3, nodes=7)))
    assert (states["n6"], states["n7"]) == ("observer", "observer")


@pytest.mark.exhaustive
def test_neighbors_in_a_rumor_tree_are_joined_as_siblings():
    view = fold_all(EMPTY, simulate("at 1 rumor from n1 hello", 2, nodes=25))
    reach = measure_reach(view, view.rumours[-1])
    senders = {delivery.node: delivery.sender for delivery in reach.deliveries}
    text = joined_text(render_tree(view, reach, NodeSelection("n1"), 80, 8))
    pairs = re.findall(r"(n\d+) *&(?=(n\d+))", text)
    assert pairs
    assert all(senders[left] == senders[right] for left, right in pairs)
    assert not re.search(r"n\d+ +n\d+", text)
