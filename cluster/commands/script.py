"""Parses scripts, with lines such as `at 3.0 pause leader 2s`.

Times count from the moment when all nodes are up and a leader is known.

A line such as `every 1s crash any 200ms` repeats a command. It starts at time 0 unless it begins with `at TIME`. The
line parses to a single `Repeat` command, which a lab repeats by itself. Other callers expand the `Repeat` with
`unrolled`.

Invariants:
- All invalid lines are reported together, each with its file, line, column and reason. An invalid script does not run.
- A role such as `leader` is resolved to a node when its line runs, but node names are checked in advance. A node must
  exist in the lab or be added by a line of the script.
"""

import heapq
import itertools
import re
from collections.abc import Iterator, Sequence
from typing import cast

import msgspec

from cluster.commands.command import BaseCommand, check_resolvable
from cluster.commands.dialect import LAB, Dialect
from cluster.commands.grammar import UnclosedQuote, parse
from cluster.commands.model import Add, Command, Heal, Repeat, Replace, Reset
from cluster.commands.normalization import normalize_characters
from cluster.commands.quantities import ambiguous_readings, is_unit, parse_duration, parse_number
from cluster.commands.words import LINE_CHARS_MAX, ParseError, incomplete_command, split
from cluster.commands.zones import Zones
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.text.phrases import format_count

SCRIPT_LINES_MAX = 10_000
LINE_TIME_MAX_US: Micros = 86_400 * SECOND
_ERRORS_SHOWN_MAX = 50
_ERROR_CHARS_MAX = 300
_AT_PREFIX = re.compile(r"(\s*at\s+)(\S+)(\s+|\Z)", re.IGNORECASE)
_TIME_UNIT = re.compile(r"([a-zµ]+)[:,;]?(\s+|\Z)", re.IGNORECASE)
_COMMENT = re.compile(r"^\s*#|\s#(?!\d)")
# NEL and the Unicode line and paragraph separators. They end lines only in a text without newlines.
_UNICODE_LINE_ENDS = re.compile("[\x85\u2028\u2029](?=\\s*(?:at\\s|every\\s|#|\\Z))", re.IGNORECASE)
_EVERY_PREFIX = re.compile(r"\s*every\s", re.IGNORECASE)


class ScriptLine(msgspec.Struct, frozen=True):
    """A command, its time, and its line number in the file, counted from 1."""

    number: int
    at_us: Micros
    command: Command

    @property
    def text(self) -> str:
        """The line in canonical form."""
        if isinstance(self.command, Repeat) and not self.at_us:
            return self.command.canonical()
        time = f"{self.at_us / SECOND:.6f}".rstrip("0").removesuffix(".")
        return f"at {time} {self.command.canonical()}"


def parse_script_lines(
    text: str, name: str = "script", nodes: Sequence[NodeId] = (), dialect: Dialect = LAB
) -> list[ScriptLine]:
    """Parse a script into its lines, in time order. Raise `UsageError` if it is invalid or has no command.

    Args:
        name: The script's name in error messages.
        nodes: The nodes of the lab. If it is empty, node names are not checked.
        dialect: The targets and settings that commands may name: those of a lab, or of an incident run.
    """
    lines = _parse_lines(text, name, nodes, dialect)
    if not lines:
        raise UsageError(f"{name}: the script has no commands; add a line such as 'at 3 crash leader'")
    return lines


def parse_script(text: str, name: str = "script", nodes: Sequence[NodeId] = ()) -> list[tuple[Micros, Command]]:
    """Return the commands with their times, in time order. Blank lines and `#` comments are skipped.

    Unlike `parse_script_lines`, this accepts an empty script. Raise `UsageError` with one line per error.
    """
    return [(line.at_us, line.command) for line in _parse_lines(text, name, nodes, LAB)]


def split_script(text: str, name: str) -> list[str]:
    """Return a script's lines. Raise `UsageError` if there are too many."""
    # Count lines as editors do. `splitlines` would also split at form feeds and similar characters.
    text = text.removeprefix("\ufeff").replace("\r\n", "\n").replace("\r", "\n")
    lines = (text if "\n" in text else _UNICODE_LINE_ENDS.sub("\n", text)).removesuffix("\n").split("\n")
    if len(lines) > SCRIPT_LINES_MAX:
        raise UsageError(f"{name}: script too long: {len(lines)} lines (maximum {SCRIPT_LINES_MAX})")
    return lines


def _parse_lines(text: str, name: str, nodes: Sequence[NodeId], dialect: Dialect) -> list[ScriptLine]:
    parsed: list[ScriptLine] = []
    errors: list[str] = []
    for number, line in enumerate(split_script(text, name), 1):
        if not normalize_characters(without_comment(line)).strip():
            continue
        try:
            parsed.append(ScriptLine(number, *_parse_commented_line(line, dialect)))
        except ParseError as error:
            errors.append(f"{name}:{number}:{error.column}: {_shorten_error(error.problem)}")
        except UsageError as error:
            errors.append(f"{name}:{number}:1: {error}")
    if nodes:
        reasons = _find_unresolvable([line.command for line in parsed], nodes, dialect.zones)
        errors += [f"{name}:{line.number}:1: {reason}" for line, reason in zip(parsed, reasons, strict=True) if reason]
    reject_bad_lines(errors)
    return sorted(parsed, key=lambda line: line.at_us)


def _shorten_error(message: str) -> str:
    """Drop the middle of a message that quotes a very long word."""
    half = _ERROR_CHARS_MAX // 2
    return message if len(message) <= _ERROR_CHARS_MAX else f"{message[:half]}…{message[-half:]}"


def reject_bad_lines(errors: list[str]) -> None:
    """If there are errors, raise a `UsageError` that lists up to `_ERRORS_SHOWN_MAX` of them, one per line."""
    if errors:
        hidden = len(errors) - _ERRORS_SHOWN_MAX
        more = [f"… and {format_count(hidden, 'more invalid line')}"] if hidden > 0 else []
        raise UsageError("\n".join(errors[:_ERRORS_SHOWN_MAX] + more))


def unrolled(steps: Sequence[tuple[Micros, Command]], until_us: Micros) -> Iterator[tuple[Micros, Command]]:
    """Expand each `Repeat` in the parsed script `steps` into its repetitions before `until_us`, in time order."""
    commands = [cast("Command", command.command) if isinstance(command, Repeat) else command for _, command in steps]
    parts = [
        zip(times, itertools.repeat(command))
        for times, command in zip(repetition_times(steps, until_us), commands, strict=True)
    ]
    return heapq.merge(*parts, key=lambda step: step[0])


def repetition_times(steps: Sequence[tuple[Micros, Command]], until_us: Micros) -> list[Sequence[Micros]]:
    """Return the times at which each command of the parsed script `steps` runs. Repetitions end before `until_us`.

    As in a lab, an `every` command stops repeating at the next `reset`, or at the next `heal` without arguments.
    """
    ends = [at_us for at_us, command in steps if command == Heal() or isinstance(command, Reset)]
    times: list[Sequence[Micros]] = []
    for at_us, command in steps:
        if isinstance(command, Repeat):
            stops = [
                until_us,
                *(end for end in ends if end > at_us),
                *([at_us + command.for_us] if command.for_us else []),
            ]
            times.append(range(at_us, min(stops), command.every_us))
        else:
            times.append((at_us,))
    return times


def _find_unresolvable(commands: Sequence[Command], nodes: Sequence[NodeId], zones: Zones) -> list[str]:
    """Return one error message per command, which is "" if the command's targets can be resolved.

    A target may name one of `nodes`, or a node that one of `commands` adds.
    """
    known = tuple(dict.fromkeys((*nodes, *(node for command in commands for node in _nodes_added(command)))))
    reasons = []
    for command in commands:
        try:
            check_resolvable(command, known, zones)
            reasons.append("")
        except UsageError as error:
            reasons.append(str(error))
    return reasons


def _nodes_added(command: BaseCommand) -> tuple[NodeId, ...]:
    if isinstance(command, Repeat):
        return _nodes_added(command.command)
    if isinstance(command, Add):
        return command.nodes
    return (command.node,) if isinstance(command, Replace) else ()


def without_comment(line: str) -> str:
    """Strip a comment, which starts with `#` at the line start or after a space. Keep a fault ID, as in `heal #3`."""
    comment = _COMMENT.search(normalize_characters(line))
    return line[: comment.start()] if comment is not None else line


def _parse_commented_line(line: str, dialect: Dialect) -> tuple[Micros, Command]:
    """Parse a line that may end with a comment. The `#` in `after "SELECT a #> b"` does not start one.

    Only the grammar knows whether a quote opens a pattern: in `put size 5" # or 6"`, it is part of the value.
    """
    command = without_comment(line)
    try:
        return _parse_line(command, dialect)
    except UnclosedQuote:
        end = _find_command_end(line, opening_quote=command.rindex('"'))
        if end is None:
            raise
    return _parse_line(line[:end], dialect)


def _find_command_end(line: str, opening_quote: int) -> int | None:
    """Return the index of the first comment or line end that is outside double quotes, or None if there is none."""
    comments = _COMMENT.finditer(normalize_characters(line), opening_quote, LINE_CHARS_MAX)
    comment_starts = [comment.start() for comment in comments]
    for end in (*comment_starts, len(line)):
        if line.count('"', opening_quote, end) % 2 == 0:
            return end
    return None


def _parse_line(line: str, dialect: Dialect) -> tuple[Micros, Command]:
    normalized = normalize_characters(line)
    match = _AT_PREFIX.match(normalized)
    if match is None and _EVERY_PREFIX.match(normalized):
        return 0, parse(line, dialect)
    if match is None:
        split(line)  # raises a more specific error for control characters, such as terminal colors
        start = len(line) - len(line.lstrip()) + 1
        raise ParseError(start, "a line must start with a time, as in 'at 3.0 pause leader 2s'")
    time = match[2]
    end = match.end()
    unit = _TIME_UNIT.match(normalized, end)
    if unit is not None and parse_number(time) is not None and is_unit(unit[1]):  # at 3 s
        time = f"{time} {unit[1]}"
        end = unit.end()
    at_us = _parse_time_us(time.rstrip(":,;"))
    if at_us is None:
        spellings = " or ".join(ambiguous_readings(time))
        hint = f" (write {spellings})" if spellings else ""
        raise ParseError(
            match.start(2) + 1, f"invalid time {time!r}: expected seconds, such as 3 or 3.5 (maximum 24h){hint}"
        )
    if end == len(line):
        raise incomplete_command(line, "a command")
    # Replace the time with spaces, so that parse errors have the right column.
    return at_us, parse(" " * end + line[end:], dialect)


def _parse_time_us(text: str) -> Micros | None:
    seconds = parse_number(text)
    if seconds is not None:
        at_us: Micros | None = round(seconds * SECOND)
    elif text.startswith(("+", "-")):
        return None
    else:
        at_us = parse_duration(text)
    return at_us if at_us is not None and at_us <= LINE_TIME_MAX_US else None
