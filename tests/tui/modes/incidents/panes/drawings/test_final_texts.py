"""Excerpts of the editors' final texts in the comparison pane."""

import pytest

from scenarios.watch.differences import FinalTexts
from tests.tui.row_text import lines
from tui.modes.incidents.panes.drawings.final_texts import render_final_texts

BEFORE = " ".join(f"word{number}" for number in range(40)) + " "
RIGHT = f"{BEFORE}GOOD NIGHT the train left late "
TYPED = {"alice": "GOOD NIGHT", "bob": "late"}


def told(broken: dict[str, str], canonical: str = RIGHT, width: int = 80) -> list[str]:
    return lines(
        [
            tuple(row)
            for row in render_final_texts(
                FinalTexts(TYPED, broken, dict.fromkeys(("alice", "bob", "docs"), canonical)), width, 14
            )
        ]
    )


def test_typed_text_precedes_each_distinct_final_text() -> None:
    torn, other = f"{BEFORE}GOOlate D NIGHT the train left ", f"{BEFORE}GOOD NIGHT late the train left "
    assert told({"alice": torn, "bob": other, "docs": other}) == [
        "  typed       alice         GOOD NIGHT",
        "              bob           late",
        "  broken      alice         …word38 word39 GOOlate D NIGHT the train left",
        "              bob and docs  …word38 word39 GOOD NIGHT late the train left",
        "  fixed       all 3         …word38 word39 GOOD NIGHT the train left late",
    ]


def test_fixed_excerpt_starts_at_the_same_words_despite_an_offset() -> None:
    """The broken run lost text before the excerpt."""
    short = BEFORE.replace("word3 ", "")
    found = told({"alice": f"{short}GOOlate D NIGHT", "bob": f"{short}GOOD NIGHT late"})
    assert [line.partition("…")[2].split()[:2] for line in found[2:]] == [["word38", "word39"]] * 3


def test_text_missing_from_the_fixed_run_is_inverted() -> None:
    found = render_final_texts(
        FinalTexts(
            {}, {"alice": "GOOD NIxGHT the train", "bob": "GOOD NIGHT the train"}, {"alice": "GOOD NIGHT the train"}
        ),
        80,
        14,
    )
    assert [text for row in found for text, style in row if style == "caret"] == ["x"]


@pytest.mark.parametrize("width", [40, 80, 120])
def test_each_text_has_one_line_with_an_ellipsis(width: int) -> None:
    found = told({"alice": RIGHT * 9, "bob": f"x{RIGHT * 9}"}, width=width)
    assert all(len(line) < width for line in found)
    assert [line.endswith("…") for line in found[2:4]] == [True, True]
