"""Invariants of the Raft, Gossip, Faults and Phi panes, for all views and sizes."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from cluster.telemetry.view import EMPTY, ClusterView
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import MODES, ui_state
from tests.tui.golden.scenes import PHI_RECORDING, view_at
from tests.tui.row_text import joined_text
from tui.state import Row, UiState
from tui.widgets.themes import THEMES, ThemeStyles

pytestmark = pytest.mark.exhaustive

VIEWS = {
    "empty": EMPTY,
    "fresh": sample.fresh(),
    "healthy": sample.healthy(),
    "one node": sample.healthy(1, 1),
    "mock-up": sample.split_brain(),
    "no leader": sample.no_leader(),
    "fifty": sample.fifty(50, split=True),
    "stopped wave": sample.stopped_wave(),
    "full wave": sample.full_wave(),
    "closed": replace(sample.healthy(), closed="the operator left"),
    "frozen": replace(sample.split_brain(), frozen=True),
    "pause with heartbeat data": view_at(9.0, PHI_RECORDING),
    "mended": sample.healed_faults(),
}
PANES = (
    "raft_logs",
    "leaders",
    "progress",
    "why",
    "wave",
    "topology",
    "story",
    "lag",
    "faultlist",
    "journal",
    "inspector",
    "phichart",
    "phipicture",
)
SIZES = ((120, 36), (60, 18), (20, 3), (1, 1), (80, 0))
MORE_SIZES = ((200, 50), (80, 24), (40, 6), (7, 2))
UIS = {
    "plain": UiState(),
    "ascii": UiState(ascii=True),
    "scrolled": ui_state(
        selected_node="n4",
        order="commit",
        scroll=9,
        follow=False,
        filter="n",
        rumour_index=3,
        selected_fault_id=17,
        marked_nodes=("n1",),
    ),
    "lost": ui_state(
        selected_node="n99", order="id", scroll=100_000, follow=False, filter="no such line", selected_fault_id=99
    ),
}
Pane = Callable[[ClusterView, UiState, int, int], list[Row]]


def pane_of(name: str) -> Pane:
    rows: Pane = MODES.load_renderer(name)
    return rows


@pytest.mark.parametrize("sizes", [SIZES, pytest.param(MORE_SIZES, marks=pytest.mark.slow)], ids=["basic", "more"])
@pytest.mark.parametrize("name", PANES)
def test_rows_fit_their_pane_and_are_hashable(name: str, sizes: tuple[tuple[int, int], ...]) -> None:
    sheets = [ThemeStyles(theme) for theme in THEMES]
    for seen, view in VIEWS.items():
        for kind, ui in UIS.items():
            for width, height in sizes:
                rows = pane_of(name)(view, ui, width, height)
                where = (name, seen, kind, width, height)
                assert len(rows) <= height, where
                for row in rows:
                    text = "".join(span[0] for span in row)
                    hash(row)
                    assert cell_len(text) == len(text) <= width, (*where, text)
                    assert "\n" not in text, where
                    assert not ui.ascii or text.isascii(), (*where, text)
                    assert all(sheet.is_defined(style) for _, style in row for sheet in sheets), (*where, row)


@pytest.mark.parametrize("name", PANES)
def test_rows_are_a_function_of_their_arguments(name: str) -> None:
    for view in VIEWS.values():
        assert pane_of(name)(view, UiState(), 100, 30) == pane_of(name)(view, UiState(), 100, 30)


@pytest.mark.parametrize("name", PANES)
def test_no_pane_is_ever_empty(name: str) -> None:
    for seen, view in VIEWS.items():
        rows = pane_of(name)(view, UiState(), 80, 10)
        assert any(text.strip() for row in rows for text, _ in row), (name, seen)


def test_observer_sees_no_operator_keys() -> None:
    view = replace(sample.healthy(), faults={})
    texts = [joined_text(pane_of("faultlist")(view, UiState(observer=observer), 118, 12)) for observer in (False, True)]
    assert ["p partition" in text for text in texts] == [True, False]
