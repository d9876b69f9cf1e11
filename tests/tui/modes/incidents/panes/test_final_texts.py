"""What editors ended with, broken and canonical: each text once, all from the same words on, and what is wrong in them inverted."""

from __future__ import annotations

import pytest

from scenarios.watch.differences import Texts
from tests.tui.reading import lines
from tui.modes.incidents.panes.final_texts import rows_of

BEFORE = " ".join(f"word{number}" for number in range(40)) + " "
RIGHT = f"{BEFORE}GOOD NIGHT the train left late "
TYPED = {"alice": "GOOD NIGHT", "bob": "late"}


def told(broken: dict[str, str], canonical: str = RIGHT, width: int = 80) -> list[str]:
    return lines(
        [
            tuple(row)
            for row in rows_of(Texts(TYPED, broken, dict.fromkeys(("alice", "bob", "docs"), canonical)), width, 14)
        ]
    )


def test_what_was_typed_comes_first_then_each_text_once_from_where_they_part() -> None:
    torn, other = f"{BEFORE}GOOlate D NIGHT the train left ", f"{BEFORE}GOOD NIGHT late the train left "
    assert told({"alice": torn, "bob": other, "docs": other}) == [
        "  typed       alice         GOOD NIGHT",
        "              bob           late",
        "  broken      alice         …word38 word39 GOOlate D NIGHT the train left",
        "              bob and docs  …word38 word39 GOOD NIGHT late the train left",
        "  fixed       all 3         …word38 word39 GOOD NIGHT the train left late",
    ]


def test_the_canonical_text_begins_at_the_same_words_also_where_these_stand_elsewhere() -> None:
    """On the broken side something before them was lost."""
    short = BEFORE.replace("word3 ", "")
    found = told({"alice": f"{short}GOOlate D NIGHT", "bob": f"{short}GOOD NIGHT late"})
    assert [line.partition("…")[2].split()[:2] for line in found[2:]] == [["word38", "word39"]] * 3


def test_what_the_canonical_side_does_not_have_is_inverted() -> None:
    found = rows_of(
        Texts({}, {"alice": "GOOD NIxGHT the train", "bob": "GOOD NIGHT the train"}, {"alice": "GOOD NIGHT the train"}),
        80,
        14,
    )
    assert [text for row in found for text, style in row if style == "caret"] == ["x"]


@pytest.mark.parametrize("width", [40, 80, 120])
def test_each_text_has_one_line_with_a_sign_where_it_goes_on(width: int) -> None:
    found = told({"alice": RIGHT * 9, "bob": f"x{RIGHT * 9}"}, width=width)
    assert all(len(line) < width for line in found)
    assert [line.endswith("…") for line in found[2:4]] == [True, True]
