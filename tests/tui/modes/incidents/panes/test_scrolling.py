"""Scrolling of zoomed tables on the run screen."""

import re
from itertools import product

import pytest
from msgspec.structs import replace

from scenarios.watch.differences import Differences
from scenarios.watch.run_pair import Change, RatedValue
from scenarios.watch.table_summary import SummaryRow
from tests.tui.modes.incidents.panes.drawings.test_strips import sketch
from tests.tui.modes.incidents.panes.drawings.test_table import OVER, pair
from tests.tui.modes.incidents.test_controller import Bench
from tui.modes.incidents.panes import broken, differences, scrolling
from tui.modes.incidents.state import DIFFERENCES_PANE, PANE_BY_VARIANT, VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, UiState

pytestmark = pytest.mark.exhaustive

ROWS = 40


def zoomed(kind: str) -> Bench:
    if kind == "differences":
        changed = tuple(SummaryRow((f"u{i}",), (Change(RatedValue("2"), RatedValue("1")),)) for i in range(ROWS))
        view = replace(OVER, differences=Differences("units", ("paid",), changed, ROWS, {}, {}))
        return Bench(view, pane=DIFFERENCES_PANE).press("z")
    if kind == "strips":
        return Bench(replace(OVER, runs={"broken": sketch(*[{"levels": "11"}] * ROWS)}, differences=None)).press(
            "e", "z"
        )
    return Bench(
        pair(ROWS, {"broken": set(range(ROWS)) - {37}, "canonical": set(range(ROWS))}), pane=PANE_BY_VARIANT["broken"]
    ).press("z")


def visible_rows(bench: Bench) -> set[str]:
    pane = differences if bench.focused_pane() == "differences" else broken
    rows = pane.rows(bench.store.mode_view(IncidentView), bench.ui, 78, 16)
    return {found[1] for row in rows if (found := re.match(r" +(u\d+|row \d+)", "".join(text for text, _ in row)))}


@pytest.mark.parametrize("key", ["down", "pagedown"])
@pytest.mark.parametrize("kind", ["table", "strips", "differences"])
def test_keys_reach_every_row_of_a_zoomed_table(kind: str, key: str) -> None:
    bench = zoomed(kind)
    seen = visible_rows(bench)
    assert 0 < len(seen) < ROWS
    for _ in range(ROWS):
        seen |= visible_rows(bench.press(key))
        if len(seen) == ROWS:
            break
    assert len(seen) == ROWS


@pytest.mark.parametrize("kind", ["table", "strips", "differences"])
def test_scrolling_stops_at_the_last_row(kind: str) -> None:
    bench = zoomed(kind)
    process = bench.ui.mode_state(IncidentState).process
    last_page = visible_rows(bench.press("end"))
    assert visible_rows(bench.press("pagedown", "down")) == last_page
    assert len(visible_rows(bench.press("up")) - last_page) == 1
    assert bench.ui.mode_state(IncidentState).process == process


def test_arrows_select_a_process_if_the_zoomed_table_fits() -> None:
    bench = Bench(pair(3, {side: set() for side in VARIANTS})).press("z")
    process = bench.ui.mode_state(IncidentState).process
    assert bench.press("down").ui.mode_state(IncidentState).process != process


@pytest.mark.parametrize("last", [0, 1, 2, 25, 127, 128, 2_000])
def test_last_offset_is_exact_up_to_the_limit(last: int) -> None:
    def render(ui: UiState) -> list[Row]:
        return [((scrolling.describe_hidden_rows(ui, last), "dim"),)]

    offsets = {0, 1, 10, max(0, last - 1), last, last + 1, last + 10, 2 * scrolling.OFFSET_MAX}
    for scroll, limit in product(offsets, offsets):
        assert scrolling.find_last_offset(render, UiState(zoom=True, scroll=scroll), limit) == min(last, limit)


@pytest.mark.parametrize(
    ("earlier_keys", "key", "renders"),
    [
        ((), "down", 2),
        ((), "pagedown", 2),
        ((), "up", 2),
        ((), "end", 11),
        (("end",), "up", 2),
        (("end",), "down", 3),
        (("end",), "end", 4),
    ],
)
def test_scroll_key_needs_few_renders(
    earlier_keys: tuple[str, ...], key: str, renders: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    bench = zoomed("table").press(*earlier_keys)
    render = broken.rows
    offsets = []

    def counting_render(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
        offsets.append(ui.scroll)
        return render(view, ui, width, height)

    monkeypatch.setattr(broken, "rows", counting_render)
    bench.press(key)
    assert len(offsets) == renders
