"""Command-line value types accept click's standard syntax and common alternative spellings."""

import click
import pytest

from tui.option_types import DecimalNumber, NumberRange, OperationsPerSecond, corrected_spelling, set_option


@pytest.mark.parametrize(
    ("text", "value"),
    [("1.5", 1.5), ("1,5", 1.5), ("1e1", 10.0), (" 2 ", 2.0), ("0x", None), ("99", None), ("1,500", None)],
)
def test_decimal_accepts_point_or_comma_and_rejects_invalid_values(text: str, value: float | None) -> None:
    if value is None:
        with pytest.raises(click.BadParameter):
            DecimalNumber(0.1, 20).convert(text, None, None)
    else:
        assert DecimalNumber(0.1, 20).convert(text, None, None) == value


@pytest.mark.parametrize(("text", "value"), [("40", 40.0), ("40/s", 40.0), ("40 ops/s", 40.0), ("1e3", 1000.0)])
def test_rate_accepts_an_optional_unit(text: str, value: float) -> None:
    assert OperationsPerSecond(0, 100_000).convert(text, None, None) == value


def test_range_is_inclusive_and_bounded() -> None:
    seeds = NumberRange("seeds", 100)
    assert [seeds.convert(text, None, None) for text in ("0..99", "0-99", "0–99", "7")] == [
        (0, 99),
        (0, 99),
        (0, 99),
        (7, 7),
    ]
    for text in ("0..100", "9..1", "0,99", "all"):
        with pytest.raises(click.BadParameter, match="range of seeds"):
            seeds.convert(text, None, None)


def test_spelling_is_corrected_only_for_known_names() -> None:
    assert corrected_spelling("Pre-Vote", ["pre_vote"]) == "pre_vote"
    assert corrected_spelling("prevote", ["pre_vote"]) == "prevote"


def test_set_option_is_repeatable_and_canonical():
    command = set_option(click.Command("x"))
    context = command.make_context("x", ["--set", "Fan-Out=2", "--set", " interval = 0.5 s"])
    assert context.params["tuning"] == (("fanout", "2"), ("interval", "500ms"))
    with pytest.raises(click.BadParameter):
        command.make_context("x", ["--set", "fanout=0"])
    offers = [command.params[0].shell_complete(context, typed) for typed in ("fa", "election-t", "detector=c")]
    assert [[item.value for item in items] for items in offers] == [
        ["fanout="],
        ["election-timeout="],
        ["detector=cassandra"],
    ]
