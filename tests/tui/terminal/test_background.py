"""The terminal's background colour reply is parsed and never mistaken for keys."""

from __future__ import annotations

import pytest
from textual.events import Key

from tui.terminal.background import BackgroundReplyParser, is_light

WHITE = "\x1b]11;rgb:ffff/ffff/ffff\x1b\\"


def heard(*pieces: str) -> tuple[list[bool], str]:
    """Return the reported backgrounds and the parsed keys."""
    told = list[bool]()
    parser = BackgroundReplyParser(told.append)
    return told, "".join(event.key for piece in pieces for event in parser.feed(piece) if isinstance(event, Key))


def test_reply_is_filtered_from_key_input() -> None:
    assert heard(f"ab{WHITE}c") == ([True], "abc")
    assert heard("\x1b]11;rgb:1e1e/1e1e/2e2e\x07x") == ([False], "x")


@pytest.mark.parametrize("place", range(2, len(WHITE)))
def test_reply_split_at_any_point_is_reassembled(place: int) -> None:
    assert heard("a", WHITE[:place], f"{WHITE[place:]}b") == ([True], "ab")


def test_reply_in_an_unknown_format_is_discarded() -> None:
    assert heard("\x1b]11;cmyk:1/2/3/4\x07q") == ([], "q")


def test_incomplete_reply_prefix_is_released_as_keys() -> None:
    told, keys = heard("\x1b]", "x" * 40)  # too long for any escape sequence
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
def test_background_is_light_if_black_contrasts_more(parts: tuple[str, str, str], light: bool) -> None:
    assert is_light(*parts) is light
