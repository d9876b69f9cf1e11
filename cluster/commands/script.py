"""A file of `at 3.0 pause leader 2s` lines -> commands in time. `every 5s pause any 1s` needs no time: it begins with the run.

Law 1: every bad line is reported, all together, with file, line, column and reason; a script with one bad line does not run.
Law 2: time counts from the moment all nodes are up and a leader is known.
Law 3: roles mean something only when a line fires; a node that the lab does not have, and no line adds, is a fault of the script.
Law 4: what repeats is one command (`Every`); whoever plays a script by itself, without a lab that repeats, gets it `unrolled`.
"""

from __future__ import annotations

import heapq
import itertools
import re
from collections.abc import Iterator, Sequence
from typing import cast

import msgspec

from cluster.commands.command import BaseCommand, could_mean_something
from cluster.commands.grammar import parse
from cluster.commands.model import Add, Command, Every, Heal, Replace, Reset
from cluster.commands.quantities import both_readings, is_unit, read_duration, read_number
from cluster.commands.spelling import with_keyboard_signs
from cluster.commands.words import ParseError, missing, split
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros, NodeId

SCRIPT_LINES_MAX = 10_000
AT_MAX_US: Micros = 86_400 * SECOND
_BAD_LINES_SHOWN = 50
_PROBLEM_CHARS_MAX = 300
_AT = re.compile(r"(\s*at\s+)(\S+)(\s+|\Z)", re.IGNORECASE)
_UNIT = re.compile(r"([a-zµ]+)[:,;]?(\s+|\Z)", re.IGNORECASE)
_COMMENT = re.compile(r"^\s*#|\s#(?!\d)")
# Where nothing else parts the lines of a text: next line, line and paragraph separator.
_RARE_ENDS = re.compile("[\x85\u2028\u2029](?=\\s*(?:at\\s|every\\s|#|\\Z))", re.IGNORECASE)
_EVERY = re.compile(r"\s*every\s", re.IGNORECASE)


class ScriptLine(msgspec.Struct, frozen=True):
    """A command, its time, and its line number in the file, counted from 1."""

    number: int
    at_us: Micros
    command: Command

    @property
    def text(self) -> str:
        """The line in canonical form."""
        if isinstance(self.command, Every) and not self.at_us:
            return self.command.canonical()
        time = f"{self.at_us / SECOND:.6f}".rstrip("0").removesuffix(".")
        return f"at {time} {self.command.canonical()}"


def parse_script_lines(text: str, name: str = "script", nodes: Sequence[NodeId] = ()) -> list[ScriptLine]:
    """Parse a script that is about to run, and return its lines in time order. Raises `UsageError`, also if it has no command."""
    lines = _parse_lines(text, name, nodes)
    if not lines:
        raise UsageError(f"{name}: the script has no commands; add a line such as 'at 3 crash leader'")
    return lines


def parse_script(text: str, name: str = "script", nodes: Sequence[NodeId] = ()) -> list[tuple[Micros, Command]]:
    """Return the commands with their times, in time order. Blank lines and `#` comments are skipped.

    `nodes` are the nodes of the lab, if known. Raises `UsageError` with one line per error.
    """
    return [(line.at_us, line.command) for line in _parse_lines(text, name, nodes)]


def _parse_lines(text: str, name: str, nodes: Sequence[NodeId]) -> list[ScriptLine]:
    # Lines as every editor counts them: `splitlines` would also cut at form feeds and the like.
    text = text.removeprefix("\ufeff").replace("\r\n", "\n").replace("\r", "\n")
    lines = (text if "\n" in text else _RARE_ENDS.sub("\n", text)).removesuffix("\n").split("\n")
    if len(lines) > SCRIPT_LINES_MAX:
        raise UsageError(f"{name}: script too long: {len(lines)} lines (maximum {SCRIPT_LINES_MAX})")
    parsed: list[ScriptLine] = []
    bad: list[str] = []
    for number, raw in enumerate(lines, 1):
        line = _without_comment(raw)
        if not with_keyboard_signs(line).strip():
            continue
        try:
            parsed.append(ScriptLine(number, *_time_and_command(line)))
        except ParseError as error:
            bad.append(f"{name}:{number}:{error.column}: {_shorten(error.problem)}")
        except UsageError as error:
            bad.append(f"{name}:{number}:1: {error}")
    if nodes:
        reasons = _why_never_meaningful([line.command for line in parsed], nodes)
        bad += [f"{name}:{line.number}:1: {reason}" for line, reason in zip(parsed, reasons, strict=True) if reason]
    reject_bad_lines(bad)
    return sorted(parsed, key=lambda line: line.at_us)


def _shorten(problem: str) -> str:
    """Drop the middle of a message that quotes a very long word."""
    half = _PROBLEM_CHARS_MAX // 2
    return problem if len(problem) <= _PROBLEM_CHARS_MAX else f"{problem[:half]}…{problem[-half:]}"


def reject_bad_lines(errors: list[str]) -> None:
    """Raise `UsageError` with the first of these errors, one per line, if there are any."""
    if errors:
        more = [f"… and {len(errors) - _BAD_LINES_SHOWN} more invalid lines"] if len(errors) > _BAD_LINES_SHOWN else []
        raise UsageError("\n".join(errors[:_BAD_LINES_SHOWN] + more))


def unrolled(steps: Sequence[tuple[Micros, Command]], until_us: Micros) -> Iterator[tuple[Micros, Command]]:
    """Return the script without `Every`: each repetition before `until_us` in its place, in time order."""
    commands = [cast("Command", command.command) if isinstance(command, Every) else command for _, command in steps]
    parts = [
        zip(times, itertools.repeat(command))
        for times, command in zip(repetition_times(steps, until_us), commands, strict=True)
    ]
    return heapq.merge(*parts, key=lambda step: step[0])


def repetition_times(steps: Sequence[tuple[Micros, Command]], until_us: Micros) -> list[Sequence[Micros]]:
    """Return the times at which each step runs. As in a lab, a `heal` of everything and a `reset` end a repetition."""
    ends = [at_us for at_us, command in steps if command == Heal() or isinstance(command, Reset)]
    times: list[Sequence[Micros]] = []
    for at_us, command in steps:
        if isinstance(command, Every):
            stops = [
                until_us,
                *(end for end in ends if end > at_us),
                *([at_us + command.for_us] if command.for_us else []),
            ]
            times.append(range(at_us, min(stops), command.every_us))
        else:
            times.append((at_us,))
    return times


def _why_never_meaningful(commands: Sequence[Command], nodes: Sequence[NodeId]) -> list[str]:
    """Why each command could mean nothing at any time, "" when it could (law 3)."""
    known = tuple(dict.fromkeys((*nodes, *(node for command in commands for node in _nodes_added(command)))))
    reasons = []
    for command in commands:
        try:
            could_mean_something(command, known)
            reasons.append("")
        except UsageError as error:
            reasons.append(str(error))
    return reasons


def _nodes_added(command: BaseCommand) -> tuple[NodeId, ...]:
    if isinstance(command, Every):
        return _nodes_added(command.command)
    return command.nodes if isinstance(command, Add) else (command.node,) if isinstance(command, Replace) else ()


def _without_comment(line: str) -> str:
    """A `#` begins a comment at the start of a line or after a space; `heal #3` keeps its number."""
    comment = _COMMENT.search(with_keyboard_signs(line))
    return line[: comment.start()] if comment is not None else line


def _time_and_command(line: str) -> tuple[Micros, Command]:
    even = with_keyboard_signs(line)
    match = _AT.match(even)
    if match is None and _EVERY.match(even):
        return 0, parse(line)
    if match is None:
        split(line)  # colours of a terminal, say, are told as what they are
        start = len(line) - len(line.lstrip()) + 1
        raise ParseError(start, "a line must start with a time, as in 'at 3.0 pause leader 2s'")
    time = match[2]
    end = match.end()
    unit = _UNIT.match(even, end)
    if unit is not None and read_number(time) is not None and is_unit(unit[1]):  # at 3 s
        time = f"{time} {unit[1]}"
        end = unit.end()
    at_us = _time_us(time.rstrip(":,;"))
    if at_us is None:
        either = " or ".join(both_readings(time))
        hint = f" (write {either})" if either else ""
        raise ParseError(match.start(2) + 1, f"{time!r} is not a time in seconds, such as 3 or 3.5, up to a day{hint}")
    if end == len(line):
        raise missing(line, "a command")
    # Blanks instead of the time, so that the columns of the grammar's own errors are right.
    return at_us, parse(" " * end + line[end:])


def _time_us(text: str) -> Micros | None:
    seconds = read_number(text)
    at_us = (
        round(seconds * SECOND) if seconds is not None else read_duration(text) if text[:1] not in ("+", "-") else None
    )
    return at_us if at_us is not None and at_us <= AT_MAX_US else None
