"""The ring of a cluster: who owns the keys at each moment of a removal, and what is told of whom."""

from __future__ import annotations

import re

import pytest

from tests.tui.incident_views import removed, view_of
from tests.tui.reading import line_with, style_of, whole
from tui.modes.incidents.panes import broken, ring
from tui.state import UiState


@pytest.mark.parametrize(
    ("ms", "figures"),
    [
        (4_000, set()),
        (6_100, set()),  # it is suspected, which moves nothing
        (6_300, {"4"}),
        (6_700, {"4"}),
        (7_000, set()),  # it is back
        (20_000, {"1"}),  # after the sixth the first comes again
    ],
)
def test_keys_are_with_the_next_server_while_their_own_is_out(ms: int, figures: set[str]) -> None:
    rows = ring.rows(removed(ms), UiState(), 58, 9)
    assert {text[0] for row in rows for text, style in row if style == "warn" and text.isdigit()} == figures


def test_who_stood_still_and_was_removed_has_its_story_inside() -> None:
    before = whole(ring.rows(removed(6_300), UiState(), 78, 7))
    assert "‖db3 paused 1.3 s · suspected" in before
    assert "removed by db1" in before
    after = ring.rows(removed(7_000), UiState(), 78, 7)
    assert "  ●db3 rows wiped 248 ✖ · removed by db1  " in line_with(after, "wiped")
    assert style_of(after, "248") == "bad"
    assert "suspected" not in whole(after)


def test_rows_that_a_server_was_sent_stand_beside_its_name() -> None:
    rows = ring.rows(removed(7_000), UiState(), 58, 9)
    assert "+100 db5●" in line_with(rows, "db5●")
    assert "●db3 +486" in line_with(rows, "+486")
    assert "●db4 +129" in line_with(rows, "+129")


@pytest.mark.parametrize(("width", "height"), [(58, 9), (58, 20), (112, 20)])
def test_no_figure_of_the_ring_reads_as_one_of_a_name(width: int, height: int) -> None:
    for ms in (4_000, 6_300, 7_000):
        text = whole(ring.rows(removed(ms), UiState(), width, height))
        assert {*re.findall(r"db\d+", text)} == {f"db{number}" for number in range(1, 7)}


def test_where_there_is_no_room_for_a_ring_there_is_a_table() -> None:
    view = view_of("gc-false-positive", removed(7_000))
    assert "rows received" in whole(broken.rows(view, UiState(), 100, 6))
    assert "rows received" not in whole(broken.rows(view, UiState(), 100, 9))
