"""The tile diagram: glyphs, alignment and pooling."""

import pytest
from msgspec.structs import replace

from scenarios.watch.run_view import RunView
from tests.tui.incident_views import carts, oceans_apart, profiles, run_of, view_of
from tests.tui.row_text import joined_text, lines, style_of
from tui.modes.incidents.panes import broken
from tui.modes.incidents.panes.drawings import tiles
from tui.state import UiState


def tile(run: RunView, number: int, width: int, room: int) -> list[str]:
    """Extract one tile's title and lines."""
    count = len(run.view_spec.column)
    cells = (width - 1 - tiles.TILE_GAP * (count - 1)) // count
    begin = 1 + number * (cells + tiles.TILE_GAP)
    return [
        line.ljust(width)[begin : begin + cells].rstrip()
        for line in lines(tiles.render_tiles(run, [run], UiState(), width, room))
    ]


def test_replica_differences_are_visible_side_by_side() -> None:
    assert tile(carts(), 0, 58, 9) == ["‖db1 90", *["2" * 12] * 7, "2" * 6]
    assert tile(carts(), 1, 58, 9)[:3] == ["●db2 10", "2" * 10 + "··", "·" * 12]
    assert tile(carts(), 3, 58, 9)[:3] == ["version 80 ✖", "✓" * 10 + "✖✖", "✖" * 12]


def test_title_counts_values_that_are_bad_in_both_runs() -> None:
    run = carts()
    run = replace(run, bad_in_both=frozenset((name, 3) for name in run.rows))
    assert tile(run, 3, 58, 9)[0] == "version 80 ▒"


def test_glyphs_are_spaced_if_there_is_room() -> None:
    assert tile(carts(), 1, 98, 14)[1] == "2 2 2 2 2 2 2 2 2 2 ·"


def test_pooled_rows_show_the_worst_value_and_a_title_note() -> None:
    """A position that pools a good and a bad cart is bad."""
    crowded = tile(carts(11), 3, 58, 2)
    assert crowded == ["version 1 ✖", "✓" * 10 + "✖"]
    pooled = lines(tiles.render_tiles(carts(), [carts()], UiState(), 118, 2))
    assert "version 80 ✖ worst of 4" in pooled[0]
    assert pooled[1].split()[-1] == "✓✓✖" + "✖" * 20
    assert tile(carts(), 0, 58, 3)[0] == "‖db1 90 1:4"  # no truncated words


def test_gap_narrows_before_rows_are_pooled() -> None:
    """Ninety carts in seven lines."""
    shown = lines(tiles.render_tiles(carts(), [carts()], UiState(), 58, 8))
    assert shown[0].split() == ["‖db1", "90", "●db2", "10", "●db3", "0", "version", "80", "✖"]
    assert shown[1].split() == ["2" * 13, "2" * 10 + "···", "·" * 13, "✓" * 10 + "✖✖✖"]


@pytest.mark.parametrize(("at", "sign"), [(0, "✖"), (59, "✖"), (60, "✓"), (89, "✓"), (90, "·")])
def test_key_is_compared_with_the_other_sides_read(at: int, sign: str) -> None:
    there = "".join("".join(tile(oceans_apart(), 1, 58, 9)[1:]).split())
    assert there[at] == sign
    assert tile(oceans_apart(), 1, 58, 9)[0] == "US reads 60 ✖"
    assert "".join("".join(tile(oceans_apart(), 0, 58, 9)[1:]).split()) == "e" * 100


def test_failed_read_is_not_counted_as_a_rejected_write() -> None:
    """The verdict uses the same name and counts only writes."""
    asked = [
        ("history/weu", {"ms": ms, "type": "fail", "f": f, "value": {"key": "eu-1"}})
        for ms, f in ((1, "get"), (2, "put"), (3, "get"))
    ]
    assert run_of("local-quorum-divergence", asked, 10).counters[0].value == 1


def test_tiles_are_aligned_on_both_sides() -> None:
    """This also holds if one side has fewer rows."""
    few = replace(carts(), rows=dict(list(carts().rows.items())[40:]))
    for run in (carts(), few):
        shown = lines(tiles.render_tiles(run, [carts(), few], UiState(), 58, 9))
        assert len(shown) == 9
        assert shown[4][1:13] == ("2" * 12 if run is not few else "····22222222")


def test_note_explains_glyphs_and_small_pane_uses_a_table() -> None:
    view = view_of("one-quorum-stale", carts())
    assert carts().view_spec.note
    assert carts().view_spec.note in joined_text(broken.rows(view, UiState(), 58, 12))
    small = broken.rows(view, UiState(), 36, 9)
    assert "carts" in joined_text(small)
    assert style_of(broken.rows(view, UiState(), 58, 12), "✖") == "bad"


def test_note_stays_visible_when_tiles_are_full() -> None:
    """A hundred spaced glyphs would fit only without the note."""
    shown = lines(broken.rows(view_of("local-quorum-divergence", oceans_apart()), UiState(), 78, 8))
    assert shown[-1].strip() == oceans_apart().view_spec.note
    assert len(shown) <= 8


def test_lost_field_is_bad_and_unread_field_is_neutral() -> None:
    email, phone = ("".join("".join(tile(profiles(), number, 58, 9)[1:]).split()) for number in (0, 1))
    assert (email, phone) == ("✖" * 30 + "s" * 20, "✓" * 30 + "s" * 20)
    shown = joined_text(broken.rows(view_of("lww-lost-update", profiles()), UiState(), 78, 9))
    assert "Europe clock skew 0.0 s America clock skew 2.0 s" in shown
