"""The run panel of incident 22 (PN-counter oversell)."""

import pytest

from tests.tui.builders import ui_state
from tests.tui.incident_views import oversold, view_of
from tests.tui.row_text import joined_text, line_with, lines, style_of
from tui.modes.incidents.panes import broken, narrator, timeline
from tui.state import UiState

SLUG = "pn-counter-oversell"
# The pane's size at 80x24, 120x36 and 200x50.
PANES = [(76, 8), (56, 13), (96, 24)]


@pytest.mark.parametrize(("width", "height"), PANES)
def test_merged_stock_falls_below_zero(width: int, height: int) -> None:
    before, after = (broken.rows(view_of(SLUG, oversold(ms)), UiState(), width, height) for ms in (8_900, 9_999))
    assert "-15" not in joined_text(before)
    assert "oversold 0" in joined_text(before)
    assert "35 ✖ oversold 15 ✖" in joined_text(after)
    for shop in ("europe", "america"):
        assert "-15 ✖" in line_with(after, f" {shop}")
    assert "peak 20, last -15 ✖" in joined_text(after)
    assert style_of(after, "✖███") == "bad"


def test_absent_group_members_are_not_named() -> None:
    view = view_of(SLUG, oversold(5_000))
    assert "Broken run: europe is partitioned for 3.5 s" in joined_text(
        narrator.rows(view, ui_state(screen="run", slug=SLUG), 120, 3)
    )
    assert not [line for line in lines(timeline.rows(view, UiState(), 120, 12)) if "kv1" in line]
