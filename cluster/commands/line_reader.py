"""`Line`, a cursor over the words of a command, and the shared parsers for its targets, links and durations.

A link is written as `n1 > n2`.

A missing or surplus word raises `UsageError` with its column.
"""

import re
from collections.abc import Callable

from cluster.commands.command import BaseCommand
from cluster.commands.dialect import NO_USER_ZONES, Dialect
from cluster.commands.quantities import ambiguous_readings, parse_duration, parse_number
from cluster.commands.targets import CLIENT, ZONE_NAME_PATTERN, Links, Targets, find_zone_name, is_client_or_port
from cluster.commands.words import ParseError, Word, incomplete_command, invalid_word
from cluster.core.errors import UsageError
from cluster.core.types import Micros

# The longest duration that any command accepts.
DURATION_MAX_US: Micros = 3_600_000_000


class Line:
    """The arguments of a command, consumed from left to right.

    Attributes:
        words: The words that have not been consumed.
        accepts_duration: Whether the verb accepts a trailing `for 3s`.
        for_us: That duration, or 0 if none was given.
        after: The pattern of a trailing `after REQUEST`, or "".
        accepts_endpoints: Whether a target can be `client` or a port.
        parse: Parses a nested command, as in `every 5s COMMAND`.
    """

    def __init__(
        self,
        text: str,
        verb: Word,
        arguments: list[Word],
        dialect: Dialect,
        *,
        accepts_duration: bool,
        parse: Callable[[str], BaseCommand],
    ) -> None:
        self.text = text
        self.dialect = dialect
        self.verb = verb
        self.words = arguments
        self.accepts_duration = accepts_duration
        self.parse = parse
        self.for_us = 0
        self.after = ""
        self.accepts_endpoints = False

    def take(self, expected: str) -> Word:
        """Consume the next word. If there is none, raise `IncompleteCommand`, which names what was `expected`."""
        if not self.words:
            raise incomplete_command(self.text, expected)
        return self.words.pop(0)

    def expect_end(self) -> None:
        """Raise `ParseError` if any word is left."""
        if self.words:
            extra = self.words[0]
            raise ParseError(extra.column, f"unexpected argument {extra.text!r}{self._duration_hint(extra.text)}")

    def end_with[Command: BaseCommand](self, command: Command) -> Command:
        """Return `command`, or raise `ParseError` if any word is left."""
        self.expect_end()
        return command

    def _duration_hint(self, surplus_word: str) -> str:
        """Return a hint for a surplus word that may have been meant as the fault's duration."""
        if not self.accepts_duration:
            return ""
        if self.for_us:
            return " (give one duration, such as 90s)" if parse_duration(surplus_word) is not None else ""
        bare = len(self.words) == 1 and parse_number(surplus_word) is not None
        spellings = (f"{surplus_word}s", f"{surplus_word}ms") if bare else ambiguous_readings(surplus_word)
        if spellings:
            return f" (for a duration, write {' or '.join(spellings)})"
        return " (only a duration such as 'for 3s' can follow)"

    def remainder(self) -> str:
        """Return the raw text from the next word to the end of the line."""
        return self.text[self.words[0].column - 1 :].strip() if self.words else ""


def parse_target_list(line: Line, word: Word) -> Targets:
    """Parse a word that is a comma-separated list of targets. It may contain spaces around the commas."""
    atoms: list[str] = []
    column = word.column
    for piece in word.text.split(","):
        atom = Word(piece.strip(), column + len(piece) - len(piece.lstrip()))
        if not atom.text:
            raise ParseError(column, "expected a node or a role on both sides of the comma")
        found = line.dialect.parse_target(atom.text)
        if not found and line.dialect.has_user_nodes and find_zone_name(atom.key):
            raise ParseError(atom.column, f"{atom.text!r} is a zone, but {NO_USER_ZONES}")
        if not found:
            raise invalid_word(atom, line.dialect.target_noun_with_examples, line.dialect.suggestions_for(atom.text))
        if line.dialect.is_servers and is_client_or_port(found[0]) and not line.accepts_endpoints:
            example = f"reject {atom.text} | {'rest' if found[0] == CLIENT else CLIENT}"
            raise ParseError(atom.column, f"{atom.text!r} is a target only in network faults, as in '{example}'")
        atoms += [name for name in found if name not in atoms]
        column += len(piece) + 1
    return tuple(atoms)


def parse_zone(line: Line, word: Word) -> str:
    """Parse a word that names one zone, and return that name. A dialect without zones leaves it to the roster."""
    name = find_zone_name(word.key) or word.key
    if line.dialect.zones:
        try:
            line.dialect.zones.require(name)
        except UsageError as error:
            raise ParseError(word.column, str(error)) from error
    if not re.fullmatch(ZONE_NAME_PATTERN, name):
        raise invalid_word(word, "a zone, such as eu")
    return name


def starts_with_target(line: Line, word: Word) -> bool:
    return bool(line.dialect.parse_target(word.text.split(",")[0].strip()))


def take_targets(line: Line) -> Targets:
    """Consume one or more targets, separated by commas, spaces or `and`."""
    atoms = list(parse_target_list(line, line.take(line.dialect.target_noun)))
    while line.words:
        if line.words[0].key in ("and", "&") and len(line.words) > 1 and starts_with_target(line, line.words[1]):
            line.words.pop(0)
        if not starts_with_target(line, line.words[0]):
            break
        atoms += [atom for atom in parse_target_list(line, line.words.pop(0)) if atom not in atoms]
    return tuple(atoms)


def take_links(line: Line) -> Links:
    """Consume `A > B` (the links from A to B) or `A` (all links from and to A)."""
    source = take_targets(line)
    if line.words and line.words[0].text == ">":
        line.words.pop(0)
        return Links(source, take_targets(line))
    return Links(source)


def parse_duration_word(word: Word, expected: str) -> Micros:
    """Parse an unsigned, nonzero duration of at most an hour."""
    duration = parse_duration(word.text)
    if duration is None or duration <= 0 or word.text[0] == "+" or duration > DURATION_MAX_US:
        raise invalid_quantity(word, expected, "ms", "s")
    return duration


def invalid_quantity(word: Word, expected: str, *units: str) -> UsageError:
    """Build the error for an invalid quantity. For a bare number, suggest it with each of `units`."""
    if parse_number(word.text) is None:
        return invalid_word(word, expected)
    spellings = " or ".join(word.text + unit for unit in units)
    return ParseError(word.column, f"invalid argument {word.text!r}: expected {expected} (write {spellings})")
