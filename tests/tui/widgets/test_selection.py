"""A mouse selection is copied as plain text, without the layout of its pane."""

import pytest

from tui.widgets.selection import CellPosition, Selection

ROWS = ["╭─ EVENTS ─────╮", "│ 00:01 n1 UP  │", "│   since then │", "│ 00:02 n2 UP  │", "╰──────────────╯"]


@pytest.mark.parametrize(
    ("first", "last", "text"),
    [
        (CellPosition(1, 2), CellPosition(3, 14), "00:01 n1 UP\n  since then\n00:02 n2 UP"),
        (CellPosition(3, 14), CellPosition(1, 1), "00:01 n1 UP\n  since then\n00:02 n2 UP"),
        (CellPosition(1, 8), CellPosition(3, 6), "n1 UP\n  since then\n00:02"),
        (CellPosition(1, 8), CellPosition(1, 9), "n1"),
        (CellPosition(7, 2), CellPosition(8, 3), ""),
    ],
    ids=["lines", "upwards", "from within a line", "a word", "below all"],
)
def test_the_margin_of_a_pane_is_not_copied(first: CellPosition, last: CellPosition, text: str) -> None:
    assert Selection(first, last, 1, 15).text(ROWS) == text
