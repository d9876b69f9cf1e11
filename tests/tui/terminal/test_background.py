"""What a terminal says of its ground is heard, and never taken for keys."""

from __future__ import annotations

import pytest
from textual.events import Key

from tui.terminal.background import GroundParser, is_light

WHITE = "\x1b]11;rgb:ffff/ffff/ffff\x1b\\"


def heard(*pieces: str) -> tuple[list[bool], str]:
    """What was told of the ground, and which keys came."""
    told = list[bool]()
    parser = GroundParser(told.append)
    return told, "".join(event.key for piece in pieces for event in parser.feed(piece) if isinstance(event, Key))


def test_an_answer_is_taken_out_from_among_the_keys() -> None:
    assert heard(f"ab{WHITE}c") == ([True], "abc")
    assert heard("\x1b]11;rgb:1e1e/1e1e/2e2e\x07x") == ([False], "x")


@pytest.mark.parametrize("place", range(2, len(WHITE)))
def test_wherever_an_answer_is_cut_in_two_it_stays_one(place: int) -> None:
    assert heard("a", WHITE[:place], f"{WHITE[place:]}b") == ([True], "ab")


def test_an_answer_in_other_words_is_no_key_either() -> None:
    assert heard("\x1b]11;cmyk:1/2/3/4\x07q") == ([], "q")


def test_what_only_begins_like_one_is_keys_again() -> None:
    told, keys = heard("\x1b]", "x" * 40)  # so many signs are no sequence to anybody
    assert told == []
    assert keys.endswith("x" * 10)


@pytest.mark.parametrize(
    ("parts", "light"),
    [
        (("ff", "ff", "ff"), True),
        (("0", "0", "0"), False),
        (("fdf6", "e3e3", "d5d5"), True),
        (("2828", "2a2a", "3636"), False),
    ],
)
def test_light_is_what_black_is_read_on(parts: tuple[str, str, str], light: bool) -> None:
    assert is_light(*parts) is light
