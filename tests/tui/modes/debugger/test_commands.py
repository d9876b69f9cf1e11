"""Completion and usage hints of the debugger's command line."""

from __future__ import annotations

import pytest

from tui.modes.debugger.commands import explained, offers


@pytest.mark.parametrize(("living", "offered", "left_out"), [(True, "break", "blame"), (False, "blame", "break")])
def test_completion_offers_only_supported_commands(living: bool, offered: str, left_out: str) -> None:
    words = explained("", living=living)[0].text.split(", ")
    assert offered in words
    assert left_out not in words
    assert set(offers("b", (), living=living)) & {"break", "blame"} == {offered}


def test_completion_offers_standard_words_and_explains_released_ones() -> None:
    assert set(offers("bra", ())) == {"branch", "branches"}
    assert offers("find tr", ()) == ("find truncate",)
    assert explained("future b") == explained("branch b")
    assert explained("late 5ms") == explained("delay 5ms") != explained("delay n1 5ms")
