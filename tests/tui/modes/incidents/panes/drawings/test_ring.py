"""The hash ring diagram during the removal of a server."""

import re

import pytest

from tests.tui.incident_views import removed, view_of
from tests.tui.row_text import joined_text, line_with, style_of
from tui.modes.incidents.panes import broken
from tui.modes.incidents.panes.drawings import ring
from tui.state import UiState


@pytest.mark.parametrize(
    ("ms", "figures"),
    [
        (4_000, set()),
        (6_100, set()),  # suspected; ownership is unchanged
        (6_300, {"4"}),
        (6_700, {"4"}),
        (7_000, set()),  # it is back
        (20_000, {"1"}),  # wraps around from the sixth server to the first
    ],
)
def test_next_server_owns_the_keys_of_a_removed_server(ms: int, figures: set[str]) -> None:
    rows = ring.render_ring(removed(ms), UiState(), 58, 9)
    assert {text[0] for row in rows for text, style in row if style == "warn" and text.isdigit()} == figures


def test_removed_server_status_is_shown_inside_the_ring() -> None:
    before = joined_text(ring.render_ring(removed(6_300), UiState(), 78, 7))
    assert "‖db3 paused 1.3 s · suspected" in before
    assert "removed by db1" in before
    after = ring.render_ring(removed(7_000), UiState(), 78, 7)
    assert "  ●db3 rows wiped 248 ✖ · removed by db1  " in line_with(after, "wiped")
    assert style_of(after, "248") == "bad"
    assert "suspected" not in joined_text(after)


def test_received_rows_are_shown_beside_the_server() -> None:
    rows = ring.render_ring(removed(7_000), UiState(), 58, 9)
    assert "+100 db5●" in line_with(rows, "db5●")
    assert "●db3 +486" in line_with(rows, "+486")
    assert "●db4 +129" in line_with(rows, "+129")


@pytest.mark.parametrize(("width", "height"), [(58, 9), (58, 20), (112, 20)])
def test_ring_digits_are_separated_from_names(width: int, height: int) -> None:
    for ms in (4_000, 6_300, 7_000):
        text = joined_text(ring.render_ring(removed(ms), UiState(), width, height))
        assert {*re.findall(r"db\d+", text)} == {f"db{number}" for number in range(1, 7)}


def test_small_pane_falls_back_to_a_table() -> None:
    view = view_of("gc-false-positive", removed(7_000))
    assert "rows received" in joined_text(broken.rows(view, UiState(), 100, 6))
    assert "rows received" not in joined_text(broken.rows(view, UiState(), 100, 9))


@pytest.mark.parametrize("width", range(ring.MIN_WIDTH + 2, 60))
def test_status_does_not_run_into_a_narrow_ring(width):
    text = joined_text(ring.render_ring(removed(7_000), UiState(), width, 9))
    assert "removed by db1 " in text
    assert "rows wiped 248 ✖ " in text
