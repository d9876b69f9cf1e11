"""A mouse selection is copied as plain text, without the layout of its pane."""

import pytest

from tui.widgets.selection import Cell, Selection

ROWS = ["╭─ EVENTS ─────╮", "│ 00:01 n1 UP  │", "│   since then │", "│ 00:02 n2 UP  │", "╰──────────────╯"]


@pytest.mark.parametrize(
    ("first", "last", "text"),
    [
        (Cell(1, 2), Cell(3, 14), "00:01 n1 UP\n  since then\n00:02 n2 UP"),
        (Cell(3, 14), Cell(1, 1), "00:01 n1 UP\n  since then\n00:02 n2 UP"),
        (Cell(1, 8), Cell(3, 6), "n1 UP\n  since then\n00:02"),
        (Cell(1, 8), Cell(1, 9), "n1"),
        (Cell(7, 2), Cell(8, 3), ""),
    ],
    ids=["lines", "upwards", "from within a line", "a word", "below all"],
)
def test_the_margin_of_a_pane_is_not_copied(first: Cell, last: Cell, text: str) -> None:
    assert Selection(first, last, 1, 15).text(ROWS) == text
