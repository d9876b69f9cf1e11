"""The terminal's background colour reply is parsed and never mistaken for keys."""

import pytest

from tests.tui.terminal.test_input_parser import SILENCE, parse
from tui.terminal.background import is_light

WHITE = "\x1b]11;rgb:ffff/ffff/ffff\x1b\\"


def heard(*pieces: str) -> tuple[list[bool], str]:
    """Return the reported backgrounds and the parsed keys."""
    told = list[bool]()
    keys = parse(*map(str.encode, pieces), on_background=told.append)
    return told, "".join(keys)


def test_reply_is_filtered_from_key_input() -> None:
    assert heard(f"ab{WHITE}c") == ([True], "abc")
    assert heard("\x1b]11;rgb:1e1e/1e1e/2e2e\x07x") == ([False], "x")


@pytest.mark.parametrize("place", range(2, len(WHITE)))
def test_reply_split_at_any_point_is_reassembled(place: int) -> None:
    assert heard("a", WHITE[:place], f"{WHITE[place:]}b") == ([True], "ab")


def test_reply_in_an_unknown_format_is_discarded() -> None:
    assert heard("\x1b]11;cmyk:1/2/3/4\x07q") == ([], "q")


def test_late_rest_of_a_reply_is_not_parsed_as_keys() -> None:
    assert heard(WHITE[:8], SILENCE.decode(), WHITE[8:], "q") == ([True], "q")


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
