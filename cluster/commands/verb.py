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


class Verb(msgspec.Struct, frozen=True, kw_only=True):
    """A command verb, with its parser and its help.

    Attributes:
        verb: The name under which the command is stored in events, JSON and repro files. It never changes.
        read: The parser. It turns the arguments into a command, and raises `UsageError` if they are invalid.
        danger: How destructive the command is: "none", "reversible" (undo restores everything), "residue" (in-memory
            state is lost) or "data" (data on disk can be lost).
        group: The section of the help that lists the verb.
        undo: Help text that describes the effect of undoing the command.
        words: The completions for its arguments. "T" expands to targets, "N" to non-voters and the next new node, and
            "ID" to active fault ids. Other words are literal.
        lasts: Whether the command accepts a duration, such as `for 3s`.
        display_name: Replaces `verb` in help and on screens.
        aliases: Further spellings that the parser accepts.
    """

    verb: str
    read: Callable[[Line], BaseCommand] = _no_parser
    usage: str
    help: str
    group: str
    danger: str = "reversible"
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
