"""The command line selects the documented tiers of tests."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from tests.marks import exhaustive_except
from tests.thirds import assign_thirds
from tests.tiers import Selection


def make_item(name, *marks, **module):
    return SimpleNamespace(
        nodeid=f"tests/test_x.py::{name}",
        module=SimpleNamespace(**module),
        iter_markers=lambda: marks,
    )


def selected(options, arguments):
    slug_in = {third: slug for slug, third in assign_thirds().items()}
    items = [
        make_item("plain"),
        make_item("matrix", pytest.mark.exhaustive),
        make_item("slow", pytest.mark.slow),
        make_item("third0", pytest.mark.slow, SLUG=slug_in[0]),
        make_item("third1", pytest.mark.slow, SLUG=slug_in[1]),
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


@pytest.mark.parametrize(("exhaustive", "slow", "cases"), [(False, False, 1), (True, False, 3), (True, True, 5)])
def test_first_cases_stay_in_the_lower_tier(exhaustive, slow, cases):
    item = make_item("sizes", pytest.mark.exhaustive(keep=1), pytest.mark.slow(keep=3))
    selection = Selection(exhaustive, slow, {}, ())
    assert [index for index in range(5) if selection.includes(item, index)] == list(range(cases))


def test_exhaustive_except_marks_only_the_other_values():
    first, second = exhaustive_except("ab", ["a"])
    assert first == "a"
    assert (second.values, [mark.name for mark in second.marks]) == (("b",), ["exhaustive"])
