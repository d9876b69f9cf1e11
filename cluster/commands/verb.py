"""`Verb`, the declaration of one command, such as `crash`. Parsing, help, completion and dialogs derive from it."""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from cluster.commands.command import BaseCommand
from cluster.commands.line_reader import Line
from cluster.core.errors import UsageError


def _no_parser(line: Line) -> BaseCommand:
    """Raise `UsageError`. This is the default `Verb.read`, for a verb that is declared without a parser."""
    raise UsageError("this verb has no parser: declare it with read=")


# The values of `Verb.danger`: what a command can destroy.
DANGER_NONE = "none"
DANGER_REVERSIBLE = "reversible"  # undo restores everything
DANGER_MEMORY_LOSS = "residue"  # undo cannot restore the in-memory state
DANGER_DATA_LOSS = "data"  # data on disk can be lost

# The placeholders in `Verb.words`.
ANY_TARGET = "T"  # nodes, and roles such as `leader`
ANY_NON_VOTER = "N"  # nodes that are not Raft voters, and the name that the next new node would get
ANY_FAULT_ID = "ID"


class Verb(msgspec.Struct, frozen=True, kw_only=True):
    """A command verb, with its parser and its help.

    Attributes:
        verb: The name under which events, JSON and repro files store the command, such as "cut". It never changes.
        read: The parser. It turns the arguments into a command, and raises `UsageError` if they are invalid.
        usage: The syntax, such as "set NAME VALUE".
        group: The section of the help that lists the verb.
        danger: One of the `DANGER_` constants.
        undo: Help text that describes the effect of undoing the command.
        words: The completion candidates for the arguments: literal words, and placeholders such as `ANY_TARGET`.
        lasts: Whether the command accepts a duration, such as `for 3s`.
        display_name: The name in help and on screens, such as "partition", if it differs from `verb`.
        aliases: Further spellings that the parser accepts.
    """

    verb: str
    read: Callable[[Line], BaseCommand] = _no_parser
    usage: str
    help: str
    group: str
    danger: str = DANGER_REVERSIBLE
    undo: str = ""
    example: str
    words: tuple[str, ...] = ()
    lasts: bool = False
    display_name: str = ""
    aliases: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """The verb as help, completion and screens show it."""
        return self.display_name or self.verb

    @property
    def spellings(self) -> tuple[str, ...]:
        """Every accepted spelling, starting with `name`."""
        return tuple(dict.fromkeys((self.name, self.verb, *self.aliases)))
