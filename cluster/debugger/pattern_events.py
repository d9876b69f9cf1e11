"""`EventType`: declares an event that the user can search for, such as the commit in `find commit 21`."""

from collections.abc import Callable
from enum import Enum, auto
from typing import TYPE_CHECKING

import msgspec

from cluster.telemetry.tracing.turns import Turn

if TYPE_CHECKING:
    from cluster.debugger.search.pattern_parser import WordReader
    from cluster.debugger.search.patterns import Pattern
    from cluster.debugger.traces.trace import RunTrace


class ArgumentType(Enum):
    """The type of the value that may follow an event's name in a pattern, such as the number in `commit 21`."""

    NUMBER = auto()
    KEY = auto()


class EventType(msgspec.Struct, frozen=True):
    """An event, and its syntax in a search pattern.

    The default syntax is `NAME [VALUE] [of NODES]`, as in `commit 21 of n1`, or `NODE NAME`, as in `n1 commit`.

    Attributes:
        matches: Checks whether the event occurred while a node handled an input. It is None for an event that happens
            outside input handling, such as a crash.
        is_input: Whether the event is itself an input, such as a timer. The debugger then stops before it, not after.
        argument: The type of VALUE, if it is a number or a key.
        choices: The valid words for VALUE, if it is one of a fixed set.
        shorthands: Pairs of (word, value). The word alone means `NAME value`: `partition` means `fault partition`.
        parse_arguments: Replaces the default syntax. It parses the words after NAME and returns the completed pattern.
        check_trace: Raises `UsageError` if a trace cannot contain the event, as when an older release recorded it.
    """

    name: str
    description: str
    matches: Callable[[Turn, Pattern], bool] | None = None
    is_input: bool = False
    argument: ArgumentType | None = None
    choices: tuple[str, ...] = ()
    aliases: tuple[str, ...] = ()
    shorthands: tuple[tuple[str, str], ...] = ()
    # `parse_arguments` receives a pattern with `event` already set. `at_nodes` is set too if a node preceded NAME.
    parse_arguments: Callable[[WordReader, Pattern], Pattern] | None = None
    check_trace: Callable[[RunTrace], None] | None = None
