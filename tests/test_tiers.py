"""The command line selects the documented tiers of tests."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from tests.marks import exhaustive_except
from tests.thirds import assign_thirds
from tests.tiers import Selection


def make_item(name, marker="", **module):
    return SimpleNamespace(
        nodeid=f"tests/test_x.py::{name}",
        module=SimpleNamespace(**module),
        get_closest_marker=lambda wanted: marker if wanted == marker else None,
    )


def selected(options, arguments):
    slug_in = {third: slug for slug, third in assign_thirds().items()}
    items = [
        make_item("plain"),
        make_item("matrix", "exhaustive"),
        make_item("slow", "slow"),
        make_item("third0", "slow", SLUG=slug_in[0]),
        make_item("third1", "slow", SLUG=slug_in[1]),
    ]
    source = pytest.Config.ArgsSource.ARGS if arguments else pytest.Config.ArgsSource.TESTPATHS
    selection = Selection.from_config(SimpleNamespace(getoption=options.get, args=arguments, args_source=source))
    return " ".join(item.nodeid.partition("::")[2] for item in items if selection.includes(item))


@pytest.mark.parametrize(
    ("options", "arguments", "expected"),
    [
        ({}, [], "plain"),
        ({"--exhaustive": True}, [], "plain matrix"),
        ({}, ["tests/test_x.py"], "plain matrix"),
        ({}, ["tests/test_x.py::slow"], "plain matrix slow"),
        ({"--third": "0"}, [], "plain matrix third0"),
        ({"--third": "1", "--all": True}, [], "plain matrix slow third1"),
        ({"--all": True}, [], "plain matrix slow third0 third1"),
    ],
)
def test_options_select_tiers(options, arguments, expected):
    assert selected(options, arguments) == expected


def test_exhaustive_except_marks_only_the_other_values():
    first, second = exhaustive_except("ab", ["a"])
    assert first == "a"
    assert (second.values, [mark.name for mark in second.marks]) == (("b",), ["exhaustive"])
