"""Click parameter types for durations, ranges, rates and `--set`, parsed with the same rules as lab commands.

Invariants:
- A value that click's built-in types accept has the same meaning here. These types only accept more spellings.
- An ambiguous value is rejected, and the error shows an unambiguous spelling for each possible meaning. For
  example, `1,500s` could mean `1.5s` or `1500s`.
"""

import math
from collections.abc import Container, Iterable
from typing import Any

import click
from click.shell_completion import CompletionItem

from cluster.commands.normalization import match_name
from cluster.commands.quantities import ambiguous_readings, parse_duration, parse_number, parse_ops_rate, parse_range
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS, find_parameter
from cluster.commands.tuning import TuningChange, parse_assignment
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros
from cluster.text.input_limits import NUMBER_DIGITS_MAX
lazy from cluster.commands.settings import list_setting_names
lazy from cluster.commands.zone_options import PRESETS


def _spellings_hint(text: str) -> str:
    """Return an error suffix with the unambiguous spellings of `text`, or "" if it is not ambiguous."""
    ways = ambiguous_readings(text)
    return f" (write {' or '.join(ways)})" if ways else ""


class Duration(click.ParamType[Micros]):
    """A duration such as `10s`, `500ms` or a plain number of seconds, converted to microseconds."""

    name = "duration"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> Micros:
        if isinstance(value, int):
            return value
        text = str(value)
        if len(text) > NUMBER_DIGITS_MAX:
            self.fail(f"duration is too long (maximum {NUMBER_DIGITS_MAX} characters)", param, ctx)
        seconds = parse_number(text)
        duration_us = parse_duration(text) if seconds is None else round(seconds * SECOND)
        if duration_us is None or duration_us <= 0:
            self.fail(f"expected a duration such as 10s or 500ms, got {text!r}{_spellings_hint(text)}", param, ctx)
        return duration_us


class NumberRange(click.ParamType[tuple[int, int]]):
    """An inclusive range such as `0..99` or `0-99`, or a single number.

    The range may span at most `count_max` numbers. `noun` names them in error messages, such as "seeds".
    """

    name = "range"

    def __init__(self, noun: str, count_max: int) -> None:
        self._noun = noun
        self._count_max = count_max

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> tuple[int, int]:
        first, last = parse_range(str(value)) or (1, 0)
        if not first <= last or last - first >= self._count_max:
            self.fail(
                f"expected a number or a range of {self._noun} such as 0..1999, got {value!r}"
                f"{_spellings_hint(str(value))}",
                param,
                ctx,
            )
        return first, last


class DecimalNumber(click.FloatRange):
    """A finite number, written with a decimal point or a decimal comma."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        number = float(super().convert(self._parse_or_pass_through(value, param, ctx), param, ctx))
        if not math.isfinite(number):  # nan passes every range comparison
            self.fail(f"{value!r} is not a finite number", param, ctx)
        return number

    def _parse_or_pass_through(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        """Parse `value`, or return it unchanged for click to parse, as with "1e3"."""
        read = self._parse_text(str(value))
        if read is None and _spellings_hint(str(value)):
            self.fail(f"{value!r} is ambiguous{_spellings_hint(str(value))}", param, ctx)
        return value if read is None else read

    def _parse_text(self, text: str) -> float | None:
        return parse_number(text)


class OperationsPerSecond(DecimalNumber):
    """Operations per second: `40`, `40/s`."""

    def _parse_text(self, text: str) -> float | None:
        return parse_ops_rate(text)


class TuningAssignment(click.ParamType[TuningChange]):
    """`NAME=VALUE` for a setting of the lab, converted to a normalized `(field, value)` pair."""

    name = "NAME=VALUE"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> TuningChange:
        try:
            return parse_assignment(str(value))
        except UsageError as error:
            self.fail(str(error), param, ctx)

    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        name, equals, _ = incomplete.partition("=")
        field = find_parameter(name) if equals else None
        offers = (
            [f"{name}={value}" for value in field.examples] if field else [f"{name}=" for name in list_setting_names()]
        )
        return [CompletionItem(offer) for offer in offers if offer.startswith(incomplete)]


# Adds `--set` to a command, which receives `tuning: tuple[TuningChange, ...]`. The last value of a field wins.
set_option = click.option(
    "--set",
    "tuning",
    multiple=True,
    type=TuningAssignment(),
    help="Start with another value of a setting, such as election-timeout, heartbeat-interval, "
    f"{', '.join(TUNABLE_PARAMETERS)}. Repeatable.",
)

zones_option = click.option(
    "--zones",
    default="",
    metavar="ZONES",
    shell_complete=lambda ctx, param, incomplete: [name for name in PRESETS if name.startswith(incomplete)],
    help="Place the nodes and clients in zones: three-zones, two-regions, three-regions, or your own, as in "
    "'us=n1,n2 eu=n3 us:eu=80ms'.",
)

keep_going_option = click.option(
    "--keep-going",
    is_flag=True,
    help="Continue a simulated run after a violation, so that a script runs to its end. The run still fails.",
)

log_test_option = click.option(
    "--test",
    default="",
    metavar="NAME|LINE",
    help="In the log of a Raft, show the test with this name, or at this line.  [default: the first that went wrong]",
)


def given_or_none(ctx: click.Context, name: str) -> int | None:
    """Return the value of a numeric option, or None if it has its default."""
    is_default = ctx.get_parameter_source(name) is click.core.ParameterSource.DEFAULT
    return None if is_default else int(ctx.params[name])


def list_given_options(ctx: click.Context, allowed: Container[str]) -> list[str]:
    """Return the options on the command line, such as "--nodes", except those whose parameter name is `allowed`."""
    return [
        next(name for name in parameter.opts if name.startswith("--"))
        for parameter in ctx.command.params
        if parameter.name not in allowed
        and ctx.get_parameter_source(parameter.name or "") is click.core.ParameterSource.COMMANDLINE
    ]


def reject_options(ctx: click.Context, names: Container[str], reason: str) -> None:
    """Raise `UsageError` if the command line has an option with one of these parameter names."""
    if given := list_given_options(ctx, allowed=[name for name in ctx.params if name not in names]):
        raise UsageError(f"{given[0]} {reason}")


def corrected_spelling(text: str, known: Iterable[str]) -> str:
    """Return the name in `known` that matches `text` apart from case and separators, or else `text` unchanged."""
    return match_name(text, known) or text
