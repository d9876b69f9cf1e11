"""The LIVENESS pane: each node's status as seen by its peers."""

from __future__ import annotations

from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.roster import current_observers
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.row_text import joined_text, lines, style_of
from tui.modes.lab.panes.gossip import liveness
from tui.state import UiState


def test_converged_cluster_takes_one_line() -> None:
    text = lines(liveness.rows(sample.healthy(), UiState(), 80, 10))
    assert text == [
        "Converged: one membership view across 5 running nodes",
        "  marked up by all nodes: n1, n2, n3, n4 and n5",
    ]


def test_partition_shows_two_membership_views() -> None:
    rows = liveness.rows(sample.split_brain(), ui_state(selected_node="n4"), 120, 20)
    text = joined_text(rows)
    assert text.startswith("2 membership views across 10 running nodes, 12 nodes disputed")
    assert "n1, n2, n3, n5, n6, n7 and n8 (up, side A): suspected by n4, n9 and n10, seen alive by the others" in text
    assert "n4, n9 and n10 (up, side B): suspected by n1, n2, n3, n5, n6, n7 and n8, seen alive by the others" in text
    assert next(line for line in lines(rows) if "n4, n9 and n10 (up" in line).startswith("▸")


def test_fifty_nodes_in_two_halves_are_two_sentences() -> None:
    assert len(liveness.rows(sample.fifty(split=True), UiState(), 200, 50)) == 3


def test_suspected_node_is_shown_with_actual_state() -> None:
    view = sample.healthy()
    now = view.now_us
    events: list[sample.e.Event] = [sample.e.ProcessChanged(now, "n5", "down", 1, 1, "SIGKILL")]
    for node in ("n1", "n2", "n3", "n4"):
        state = view.nodes[node].state
        assert state is not None
        events.append(sample.replace(state, peer_statuses=sample.beliefs(node, sample.names(5), ["n5"])))
    rows = liveness.rows(fold_all(view, events), UiState(), 80, 10)
    assert "✖ n5 (down): suspected by all 4 reporting nodes" in joined_text(rows)
    assert style_of(rows, "n5 (down)") == "warn"


def test_incorrect_beliefs_are_styled_bad() -> None:
    view = sample.healthy()
    state = view.nodes["n1"].state
    assert state is not None
    suspicious = fold(view, sample.replace(state, peer_statuses=sample.beliefs("n1", sample.names(5), ["n2"])))
    rows = liveness.rows(suspicious, UiState(), 100, 10)
    assert "n2 (up): suspected by n1, seen alive by n3, n4 and n5" in joined_text(rows)
    assert style_of(rows, "n2 (up)") == "bad"
    dead = fold(suspicious, sample.e.ProcessChanged(view.now_us, "n2", "down", 1, 1, "SIGKILL"))
    assert style_of(liveness.rows(dead, UiState(), 100, 10), "n2 (down)") == "bad"


def test_node_without_evidence_is_unknown() -> None:
    view = sample.healthy()
    state = view.nodes["n1"].state
    assert state is not None
    unsure = tuple(sample.replace(b, phi_tenths=-1) if b.node == "n4" else b for b in state.peer_statuses)
    text = joined_text(liveness.rows(fold(view, sample.replace(state, peer_statuses=unsure)), UiState(), 100, 10))
    assert text.startswith("No node is suspected, but peer discovery is incomplete (5 running nodes)")
    assert "n4 (up): unknown to n1, seen alive by n2, n3 and n5" in text


def test_reports_of_stopped_nodes_are_ignored() -> None:
    assert current_observers(sample.no_leader()) == ["n1", "n2"]
    assert joined_text(liveness.rows(sample.fresh(), UiState(), 80, 5)).startswith("No node is reporting")
