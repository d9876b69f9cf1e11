import pytest

from tui.widgets.drawing.spans import (
    clip,
    count,
    draw_bar,
    duration,
    fit,
    format_clock,
    join_names,
    truncate_at_clause,
    width_of,
    window_around,
    wrap_to_rows,
)


def test_clipped_row_ends_with_an_ellipsis() -> None:
    row = (("leader", "leader"), (" n3 of term 8", ""))
    assert clip(row, 19) == row
    assert clip(row, 9) == (("leader", "leader"), (" n…", ""))
    assert clip(row, 6) == (("leade…", "leader"),)
    assert clip(row, 0) == ()


def test_fit_limits_width_and_height_and_translates_to_ascii() -> None:
    rows = [[("★ n3 ┃ φ…", "leader")], [("second", "")], [("third", "")]]
    assert fit(rows, 5, 2) == [(("★ n3…", "leader"),), (("seco…", ""),)]
    assert fit(rows, 20, 1, ascii=True) == [(("* n3 | p.", "leader"),)]


def test_a_sentence_that_is_too_long_ends_with_a_whole_clause() -> None:
    granted = "grants n3 its term 2 vote: its log ends at 1083 (term 1), mine at 1083"
    assert truncate_at_clause(granted, 54) == "grants n3 its term 2 vote: its log ends at 1083 …"
    assert truncate_at_clause(granted, 34) == "grants n3 its term 2 vote …"
    assert truncate_at_clause(granted, len(granted)) == granted
    assert truncate_at_clause("n3: one long clause that is left to the edge of its pane", 40).startswith(
        "n3: one long clause"
    )


def test_wrapped_text_has_a_hanging_indent_and_an_ellipsis() -> None:
    rows = wrap_to_rows("one two three four five six seven", 14, "good", prefix="why ", lines_max=2)
    assert ["".join(text for text, _ in row) for row in rows] == ["why one two", "    three …"]
    assert all(width_of(row) <= 14 for row in rows)


@pytest.mark.parametrize(
    ("span_us", "text"),
    [
        (0, "0 ms"),
        (-5, "0 ms"),
        (420_000, "420 ms"),
        (999_499, "999 ms"),
        (999_500, "1.0 s"),
        (2_360_000, "2.4 s"),
        (3_240_000, "3.2 s"),
        (99_949_999, "99.9 s"),
        (99_999_999, "1:40"),
        (100_000_000, "1:40"),
        (7_390_000_000, "2:03:10"),
    ],
)
def test_durations(span_us: int, text: str) -> None:
    assert duration(span_us) == text


def test_clock_is_relative_to_the_start() -> None:
    assert format_clock(166_380_000, 5_000_000) == "02:41.3"
    assert format_clock(4_000_000, 5_000_000) == "00:00.0"


def test_lists_and_counts_are_english() -> None:
    assert join_names([]) == ""
    assert join_names(["n1"]) == "n1"
    assert join_names(["n1", "n2", "n3"]) == "n1, n2 and n3"
    assert join_names([f"n{i}" for i in range(1, 9)], 4) == "n1, n2, n3 and 5 more"
    assert count(1, "entry", "entries") == "1 entry"
    assert count(2, "entry", "entries") == "2 entries"
    assert count(2_015, "violation") == "2,015 violations"


def test_bar_shows_a_small_nonzero_share() -> None:
    assert draw_bar(0, 4) == "    "
    assert draw_bar(0.001, 4) == "▏   "
    assert draw_bar(0.5, 4) == "██  "
    assert draw_bar(7, 4) == "████"
    assert draw_bar(0.5, 4, ascii=True) == "##  "


def test_window_contains_the_focus() -> None:
    assert list(window_around(3, 1, 5)) == [0, 1, 2]
    for focus in range(20):
        shown = window_around(20, focus, 6)
        assert len(shown) == 6
        assert focus in shown
    assert list(window_around(20, 3, 0)) == []


def test_a_number_stays_on_one_line() -> None:
    for width in range(20, 40):
        told = [row[-1][0] for row in wrap_to_rows("a filter that was sized for 4 000 addresses", width, "text")]
        assert any("4 000" in line for line in told), told
