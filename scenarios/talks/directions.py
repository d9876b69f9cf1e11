"""Parses the lines of a simulated step's `do` and `prepare`: lab commands, and `to`, `drop`, `delay` and `via`."""

from collections.abc import Mapping
from difflib import get_close_matches
from typing import NamedTuple

from cluster.commands import model, parse
from cluster.commands.dialect import LAB, Dialect
from cluster.commands.quantities import parse_duration
from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.debug_commands import LabCommand, parse_pattern_line
from cluster.debugger.search.patterns import MESSAGE, Pattern
from cluster.sim.branches.staged_run import Request
from scenarios.talks.conditions import Condition
from scenarios.talks.values import Lookup, fill


class MessageRule(NamedTuple):
    """Delays the messages that match `pattern`, or drops them if `delay_us` is 0."""

    pattern: Pattern
    delay_us: Micros = 0


Direction = LabCommand | Request | MessageRule | Condition  # a `Condition` stands for `to CONDITION`


def parse_direction(line: str, earlier: Mapping[str, Lookup], dialect: Dialect = LAB) -> Direction:
    """Parse a line, given the values of earlier steps. Raise `UsageError` if it is invalid."""
    verb, rest = _split_first_word(line)
    if verb == "to":
        return Condition(rest, earlier)
    rest = fill(rest, earlier)
    if verb == "drop":
        return MessageRule(_parse_messages(rest))
    if verb == "via":
        target, request = _split_first_word(rest)
        if not request or not isinstance(command := parse(request, dialect), model.Put | model.Get):
            raise UsageError("expected a node and a request, as in 'via n1 get color'")
        return _build_request(command, target)
    if verb == "delay" and _names_message(rest):  # otherwise it is the alias of `latency`
        messages, _, duration = " ".join(rest.split()).rpartition(" ")
        if not (delay_us := parse_duration(duration)):
            raise UsageError("expected a duration at the end, as in 'delay RequestVote to n3 50ms'")
        return MessageRule(_parse_messages(messages), delay_us)
    command = parse(fill(line, earlier), dialect)
    return _build_request(command) if isinstance(command, model.Put | model.Get) else LabCommand(command)


def _build_request(command: model.Put | model.Get, via: str = "") -> Request:
    if command.zone:
        raise UsageError("the client of a simulated talk is always next to its node, so leave out 'from'")
    at = command.node if isinstance(command, model.Get) else ""
    if via and at:
        raise UsageError("name the node with either 'via' or 'at'")
    return Request(command, via or at or "leader")


def _split_first_word(text: str) -> tuple[str, str]:
    """Return the first word in lower case, and the rest as written, because it may include a value to put."""
    first, rest, *_ = (*text.strip().split(maxsplit=1), "", "")
    return first.lower(), rest


def _names_message(text: str) -> bool:
    """Return whether the first word is a kind of message, even if it is misspelled."""
    names = [name.lower() for kind in PROTOCOLS.message_kinds.values() for name in (kind.name, kind.alias) if name]
    return bool(get_close_matches(_split_first_word(text)[0], [MESSAGE, *names], cutoff=0.7))


def _parse_messages(text: str) -> Pattern:
    pattern = parse_pattern_line(text, PROTOCOLS) if _names_message(text) else None
    if pattern is None or pattern.event != MESSAGE or pattern.lost:
        raise UsageError("expected a message pattern, such as 'RequestVote from n2 to n3' or 'message from n5'")
    return pattern
