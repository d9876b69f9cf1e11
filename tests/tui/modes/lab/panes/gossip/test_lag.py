"""The LAG pane: heartbeat lag, report age and missing data."""

import pytest

from cluster.telemetry.events import PeerStatus
from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.queries.roster import STATE_AGE_MAX_US
from cluster.telemetry.view import ClusterView
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.row_text import joined_text, line_with, lines, style_of
from tui.modes.lab.panes.gossip import lag
from tui.state import UiState


def cells_of(view: ClusterView, observer: str, width: int = 80) -> list[str]:
    return row_of(view, observer, width).split()[1:]


def row_of(view: ClusterView, observer: str, width: int = 80) -> str:
    """The observer's row; the heading above names it too."""
    found = [
        line
        for line in lines(lag.rows(view, ui_state(selected_node=""), width, 20))
        if line.lstrip().startswith(f"{observer} ")
    ]
    return next(line for line in found if not all(word.startswith("n") for word in line.split()))


def with_beliefs(view: ClusterView, observer: str, at_us: int = 0, **changes: dict[str, int]) -> ClusterView:
    """Return a view in which `observer` reports changed beliefs about the named nodes."""
    state = view.nodes[observer].state
    assert state is not None
    told = tuple(sample.replace(b, **changes[b.node]) if b.node in changes else b for b in state.peer_statuses)
    return fold(view, sample.replace(state, peer_statuses=told, at_us=at_us or state.at_us))


def test_lag_is_relative_to_newest_report() -> None:
    view = with_beliefs(sample.healthy(), "n1", n2={"heartbeat": 1_593}, n4={"heartbeat": 1_599})
    assert cells_of(view, "n1") == ["\\", "7", "·", "·", "·"]
    assert cells_of(view, "n5") == ["·", "·", "·", "·", "\\"]
    assert style_of(lag.rows(view, UiState(), 80, 20), "7") == "warn"


def test_old_generation_unknown_node_and_stale_keys_have_symbols() -> None:
    changed = {"n2": {"generation": 0, "heartbeat": 0}, "n3": {"version": 3}}
    view = with_beliefs(sample.healthy(), "n1", **changed)
    view = with_beliefs(view, "n4", n5={"generation": 2, "heartbeat": 1})
    assert cells_of(view, "n1") == ["\\", "?", "v", "·", "G"]


def test_report_age_is_discounted_up_to_a_limit() -> None:
    view = sample.healthy()
    later = view.now_us + 300 * sample.MS
    newer: dict[str, dict[str, int]] = {"n2": {"heartbeat": 1_604}}
    view = with_beliefs(view, "n3", later, **newer)
    assert cells_of(view, "n1")[1] == "·"  # four beats in the 300 ms between the reports
    far: dict[str, dict[str, int]] = {"n2": {"heartbeat": 1_640}}
    assert cells_of(with_beliefs(view, "n3", later, **far), "n1")[1] == "36"


def test_an_observer_that_cannot_report_is_hatched() -> None:
    rows = lag.rows(sample.no_leader(), ui_state(selected_node=""), 80, 20)
    assert "╱╱╱╱" in line_with(rows, " n5 ")
    assert "·" not in line_with(rows, " n5 ")
    assert style_of(rows, "╱╱╱╱") == "nodata"


def test_silent_observer_has_no_data() -> None:
    view = sample.healthy()
    state = view.nodes["n2"].state
    assert state is not None
    others = [node.state for node in view.nodes.values() if node.node != "n2" and node.state is not None]
    later = view.now_us + STATE_AGE_MAX_US + 1
    view = fold_all(view, [sample.replace(state, at_us=later) for state in others])
    assert "╱" in row_of(view, "n2")


def test_the_furthest_behind_is_named() -> None:
    text = joined_text(lag.rows(sample.fifty(split=True), UiState(), 120, 40))
    assert "n1's view of n31 is 50 heartbeats old (5.0 s)." in text
    assert "All nodes are up to date" in joined_text(lag.rows(sample.healthy(), UiState(), 120, 40))


def test_pooled_cell_shows_worst_lag() -> None:
    view = with_beliefs(sample.fifty(), "n7", n33={"heartbeat": 1_500})
    rows = lag.rows(view, UiState(), 40, 14)
    assert "Each cell" in joined_text(rows)
    assert sum(line.count("+") - line.split()[0].count("+") for line in lines(rows)[2:-2]) == 1


@pytest.mark.exhaustive
@pytest.mark.parametrize("height", range(8, 40))
def test_legend_uses_all_free_rows(height: int) -> None:
    rows = lag.rows(sample.fifty(), UiState(), 38, height)
    assert sum(1 for line in lines(rows) if line.strip()) == height or "no report" in joined_text(rows)


def test_unknown_belief_does_not_affect_other_nodes() -> None:
    stranger = PeerStatus("n2", -1, True, 0, 0, 0, -1)
    view = sample.healthy()
    state = view.nodes["n1"].state
    assert state is not None
    only = fold(view, sample.replace(state, peer_statuses=(stranger,)))
    assert cells_of(only, "n1")[1] == "?"
