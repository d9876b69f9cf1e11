"""The live texts of collaborative editors."""

import pytest

from tests.tui.incident_views import three_texts, view_of
from tests.tui.row_text import joined_text, lines
from tui.modes.incidents.panes import broken
from tui.state import Row, UiState

SAME = "GOOD MORNING the night train stopped "


def rows(alice: str = SAME, others: str = SAME, width: int = 58, height: int = 12) -> list[Row]:
    return broken.rows(view_of("ot-divergence", three_texts(alice, others)), UiState(), width, height)


def inverted(found: list[Row]) -> list[str]:
    return [text for row in found for text, style in row if style == "caret"]


def test_editor_shows_pending_edits_and_sync_state() -> None:
    found = rows()
    assert [line.strip() for line in lines(found) if "revision" in line] == [
        "●alice  ✓ in sync  pending 4  revision 11",
        "●bob  ✓ in sync  pending 0  revision 11",
        "●docs  ✓ in sync  revision 11",
    ]
    assert inverted(found) == []
    assert joined_text(rows("other ")).count("differs") == 3


def test_metric_is_complete_or_omitted() -> None:
    assert lines(rows(width=40))[1].strip() == "●alice  ✓ in sync  pending 4"


@pytest.mark.parametrize(
    ("alice", "marked"),
    [
        ("NEW GOOD MORNING the night train stopped ", ["NEW "]),  # the rest has moved, and is the same
        ("GOOD MORNING the night train ", ["stopped ", "stopped "]),
        ("GOOD MORNING the nixght train stopped ", ["x"]),
        ("GOOD MORNING the nistopped ght train ", ["stopped ", "stopped ", "stopped "]),
    ],
)
def test_only_differing_characters_are_inverted(alice: str, marked: list[str]) -> None:
    assert inverted(rows(alice)) == marked


def test_long_texts_are_aligned_at_the_divergence() -> None:
    before = " ".join(f"word{number}" for number in range(60)) + " "
    after = " ".join(f"more{number}" for number in range(60))
    shown = lines(rows(f"{before}HERE {after}", before + after, height=14))
    first = [shown[i + 1].split()[0] for i, line in enumerate(shown) if "revision" in line]
    assert first == ["word57"] * 3
    assert any("HERE" in line for line in shown)
    assert sum("lines 8–10 of 15" in line for line in shown) == 3


def test_small_pane_falls_back_to_a_table() -> None:
    assert " replica pending" in joined_text(rows(width=29))
    assert " replica pending" in joined_text(rows(height=7))
    assert " replica pending" not in joined_text(rows(height=9))


def test_line_count_is_independent_of_the_texts() -> None:
    assert len(rows()) == len(rows("a " * 300)) == 12
