"""Click parameter types for benchmark options."""

import re
from typing import Any, Final

import click

from cluster.commands.quantities import parse_percent

LIST_ITEMS_MAX: Final = 20
# The highest accepted message loss rate. Above it, gossip takes hundreds of rounds to deliver anything.
LOSS_MAX: Final = 0.75


class TerminalSize(click.ParamType[tuple[int, int]]):
    """A terminal size such as `200x50`, parsed as (columns, lines)."""

    name = "size"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> tuple[int, int]:
        if isinstance(value, tuple):
            return value
        found = re.fullmatch(r"([1-9]\d{1,2})x([1-9]\d{1,2})", str(value))
        if found is None:
            self.fail(f"expected a size such as 200x50, got {value!r}", param, ctx)
        return int(found.group(1)), int(found.group(2))


class PositiveIntegers(click.ParamType[tuple[int, ...]]):
    """A list of positive integers such as `1,16,64`."""

    name = "numbers"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> tuple[int, ...]:
        if isinstance(value, tuple):
            return value
        parts = str(value).split(",")
        if not all(re.fullmatch(r"[1-9]\d{0,4}", part) for part in parts):
            self.fail(f"expected a list of positive integers such as 1,16,64, got {value!r}", param, ctx)
        return tuple(int(part) for part in parts)


class ListOf(click.ParamType[tuple[Any, ...]]):
    """A comma-separated list of values of another type, without duplicates."""

    name = "list"

    def __init__(self, item_type: click.ParamType[Any]) -> None:
        self._item_type = item_type

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> tuple[Any, ...]:
        if isinstance(value, tuple):
            return value
        parts = str(value).split(",")
        if len(parts) > LIST_ITEMS_MAX:
            self.fail(f"too many values: {len(parts)} (maximum {LIST_ITEMS_MAX})", param, ctx)
        return tuple(dict.fromkeys(self._item_type.convert(part.strip(), param, ctx) for part in parts))


class LossRate(click.ParamType[float]):
    """A percentage of lost messages such as `30%`, converted to a probability. The percent sign is optional."""

    name = "percent"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> float:
        if isinstance(value, float):
            return value
        rate = parse_percent(f"{str(value).rstrip('% ')}%")
        if rate is None or rate > LOSS_MAX:
            self.fail(f"{value!r} is not a percentage from 0% to {LOSS_MAX:.0%}", param, ctx)
        return rate
