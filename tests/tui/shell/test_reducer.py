import pytest

from tests.tui.builders import ui_state
from tests.tui.modes.lab.test_controller import Bench
from tui.modes.lab.reducer import (
    NODE_SORT_ORDERS,
    TOPOLOGY_LAYOUTS,
    CursorMoved,
    LogGroupSelected,
    NodeMarkToggled,
    OptionCycled,
)
from tui.modes.lab.state import LabState
from tui.shell import reducer as r
from tui.state import COMMAND_HISTORY_MAX, Prompt, UiState

AMONG = ("n3", "n1", "n2")


@pytest.mark.parametrize(
    ("start", "by", "end"),
    [("n1", 1, "n2"), ("n1", -1, "n3"), ("n2", 1, "n2"), ("n3", -1, "n3"), ("n9", 1, "n3")],
    ids=["down", "up", "at the end", "at the top", "from nowhere"],
)
def test_cursor_follows_the_displayed_row_order(start: str, by: int, end: str) -> None:
    assert r.reduce(ui_state(selected_node=start), CursorMoved(by, AMONG)).mode_state(LabState).selected_node == end


def test_the_cursor_stays_where_there_are_no_rows() -> None:
    assert r.reduce(ui_state(selected_node="n1"), CursorMoved(1, ())).mode_state(LabState).selected_node == "n1"


def test_mark_toggles() -> None:
    ui = r.reduce(ui_state(selected_node="n2"), NodeMarkToggled())
    assert ui.mode_state(LabState).marked_nodes == ("n2",)
    assert r.reduce(ui, NodeMarkToggled()).mode_state(LabState).marked_nodes == ()


def test_another_screen_begins_at_its_first_pane_and_newest_line() -> None:
    ui = r.reduce(UiState(pane=3, scroll=40, follow=False, zoom=True), r.ScreenChosen("raft", 4))
    assert (ui.screen, ui.pane, ui.scroll, ui.follow, ui.zoom) == ("raft", 1, 0, True, False)


def test_the_digit_of_the_screen_goes_through_its_panes() -> None:
    ui = UiState(pane=2)
    ui = r.reduce(ui, r.ScreenChosen("live", 3))
    assert ui.pane == 3
    assert r.reduce(ui, r.ScreenChosen("live", 3)).pane == 1


def test_pane_focus_wraps_in_both_directions() -> None:
    assert r.reduce(UiState(pane=1), r.PaneChosen(5, by=-1)).pane == 5
    assert r.reduce(UiState(pane=5), r.PaneChosen(5, by=1)).pane == 1


def test_toggling_twice_restores_the_state() -> None:
    switches = (
        (r.FlagToggled("zoom"), 2),
        (r.FlagToggled("armed"), 2),
        (OptionCycled("order"), len(NODE_SORT_ORDERS)),
        (OptionCycled("layout"), len(TOPOLOGY_LAYOUTS)),
    )
    for switch, times in switches:
        ui = UiState()
        for _ in range(times):
            before, ui = ui, r.reduce(ui, switch)
            assert ui != before
        assert ui == UiState()


def test_scrolling_moves_back_and_returns_to_the_end() -> None:
    ui = r.reduce(UiState(), r.Scrolled(10))
    assert ui.scroll == 10
    assert r.reduce(ui, r.Scrolled(-30)) == UiState()
    assert r.reduce(ui, r.Scrolled(end=True)) == UiState()


def test_a_chosen_line_stays_until_the_newest_is_followed_again() -> None:
    ui = r.reduce(UiState(), LogGroupSelected((5, 0)))
    assert (ui.mode_state(LabState).selected_group_id, ui.follow) == ((5, 0), False)
    for back in (LogGroupSelected(None), r.Scrolled(end=True), r.EscapePressed()):
        assert r.reduce(ui, back).follow


def test_a_filter_works_while_it_is_typed() -> None:
    ui = UiState(prompt=Prompt("/", "/"), scroll=7)
    ui = r.reduce(ui, r.PromptKeyTyped("n", "n"))
    assert (ui.filter, ui.scroll) == ("n", 0)


def test_history_is_deduplicated_and_bounded() -> None:
    ui = UiState()
    for number in range(COMMAND_HISTORY_MAX + 5):
        ui = r.reduce(ui, r.CommandEntered(f"pause n1 {number + 1}s"))
    assert len(ui.history) == COMMAND_HISTORY_MAX
    ui = r.reduce(ui, r.CommandEntered(ui.history[3]))
    assert len(set(ui.history)) == len(ui.history) == COMMAND_HISTORY_MAX
    assert ui.history[-1] == "pause n1 9s"


def test_escape_closes_one_layer_at_a_time() -> None:
    bench = Bench(prompt=Prompt(":", ":"), zoom=True, filter="n1", marked_nodes=("n1",), scroll=5, follow=False)
    seen = []
    for _ in range(5):
        bench.press("escape")
        ui = bench.store.ui
        seen.append((ui.prompt is None, ui.zoom, ui.filter, ui.mode_state(LabState).marked_nodes, ui.scroll))
    assert seen == [
        (True, True, "n1", ("n1",), 5),
        (True, False, "n1", ("n1",), 5),
        (True, False, "", ("n1",), 5),
        (True, False, "", (), 5),
        (True, False, "", (), 0),
    ]
