"""Selection of log lines."""

from cluster.telemetry import events as e
from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.view import ClusterView
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.row_text import lines
from tui.modes.lab.panes import events, log_lines
from tui.modes.lab.reducer import LogGroupSelected
from tui.shell import reducer as r
from tui.state import UiState


def chosen(view: ClusterView, place: int) -> UiState:
    """Return a UI state that selects this line of the unfiltered log."""
    return ui_state(
        follow=False, selected_group_id=log_lines.group_ids(log_lines.filtered_groups(view, UiState()))[place]
    )


def moved(view: ClusterView, ui: UiState, *steps: int) -> UiState:
    for by in steps:
        ui = r.reduce(ui, LogGroupSelected(log_lines.group_id_after_move(log_lines.filtered_groups(view, ui), ui, by)))
    return ui


def marked(view: ClusterView, ui: UiState, height: int = 8) -> list[str]:
    return [line for line in lines(events.rows(view, ui, 118, height)) if line.startswith("▸")]


def test_moving_up_selects_newest_and_moving_past_it_follows() -> None:
    view = sample.split_brain()
    newest = lines(events.rows(view, UiState(), 118, 8))[-1]
    assert marked(view, UiState()) == []
    assert marked(view, moved(view, UiState(), -1)) == [f"▸{newest[1:]}"]
    assert moved(view, UiState(), -1, -1, -1, 1, 1, 1).follow
    assert moved(view, UiState(), -10_000) == moved(view, UiState(), -10_000, -5), "the oldest line is an end"


def test_the_chosen_line_is_shown_wherever_it_is() -> None:
    view = sample.split_brain()
    for place in range(len(log_lines.filtered_groups(view, UiState()))):
        assert len(marked(view, chosen(view, place), height=5)) == 1


def test_selection_is_stable_as_events_arrive() -> None:
    view = sample.split_brain()
    ui = moved(view, UiState(), -12)
    before = events.rows(view, ui, 118, 8)
    more = fold_all(view, [e.NodeWarning("n1", view.now_us + number, f"garbage {number}") for number in range(5)])
    assert events.rows(more, ui, 118, 8) == before


def test_simultaneous_lines_are_selectable() -> None:
    view = sample.healthy()
    view = fold_all(view, [e.NodeWarning("n1", view.now_us, what) for what in ("one", "two", "three")])
    seen = [marked(view, moved(view, UiState(), *[-1] * steps))[0].split()[-1] for steps in (1, 2, 3)]
    assert seen == ["three", "two", "one"]


def test_selection_returns_when_filter_is_cleared() -> None:
    view = fold(sample.split_brain(), e.NodeWarning("n1", sample.ZERO, "garbage"))
    ui = moved(view, UiState(), -3)
    hidden = r.reduce(ui, r.FilterChanged("LEADER"))
    assert "LEADER" in marked(view, hidden)[0]
    assert marked(view, r.reduce(hidden, r.FilterChanged(""))) == marked(view, ui)
