"""Completion and usage hints of the debugger's command line."""

import pytest

from cluster.commands.zone_options import parse_zones
from tui.modes.debugger.commands import complete_command, usage_hints


@pytest.mark.parametrize(("is_live", "offered", "left_out"), [(True, "break", "blame"), (False, "blame", "break")])
def test_completion_offers_only_supported_commands(is_live: bool, offered: str, left_out: str) -> None:
    words = usage_hints("", is_live=is_live)[0].text.split(", ")
    assert offered in words
    assert left_out not in words
    assert set(complete_command("b", (), is_live=is_live)) & {"break", "blame"} == {offered}


def test_completion_offers_standard_words_and_explains_released_ones() -> None:
    assert set(complete_command("bra", ())) == {"branch", "branches"}
    assert complete_command("find tr", ()) == ("find truncate",)
    assert usage_hints("future b") == usage_hints("branch b")
    assert usage_hints("late 5ms") == usage_hints("delay 5ms") != usage_hints("delay n1 5ms")


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("why n2 s", ("why n2 suspected",)),
        ("to n2 suspected ", ("to n2 suspected by n1",)),
        ("break on n1 suspected by n", ("break on n1 suspected by n2",)),
        ("why rumor at n2", ("why rumor at n2",)),
        ("show n1 ph", ("show n1 phi",)),
        ("find su", ("find suspected",)),
    ],
)
def test_completion_continues_questions_about_nodes(typed, offered):
    assert complete_command(typed, ("n1", "n2")) == offered


@pytest.mark.parametrize("line", ["isolate eu", "why slow from eu", "what if transfer eu"])
def test_zones_are_completed(line):
    assert complete_command(line[:-1], ("n1", "n2", "n3"), parse_zones("three-regions")) == (line,)
