"""`Verb`, the declaration of one command, such as `crash`.

Parsing, help, completion and dialogs derive from it, and so do a fault's glyph, legend entry, narration and menu entry.
"""

from collections.abc import Callable
from typing import Literal, NamedTuple

import msgspec

from cluster.commands.command import BaseCommand
from cluster.commands.dialect import LabKind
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
ANY_ZONE = "ZONE"
ANY_FAULT_ID = "ID"
ANY_DISK_MODE = "MODE"

# Values of `Verb.labs` and similar fields.
EVERY_LAB = tuple(LabKind)
BUILT_IN_ONLY = (LabKind.BUILT_IN,)
BUILT_IN_AND_SERVERS = (LabKind.BUILT_IN, LabKind.SERVERS)


class Choice(NamedTuple):
    """An entry in one of the dashboard's fault menus.

    Attributes:
        menu: The name of the action that opens the menu, such as "degrade".
        text: The command that the entry puts on the command line for editing. {T} stands for the target nodes.
        labs: The kinds of lab that offer the entry, if they support its verb.
    """

    menu: str
    key: str
    label: str
    text: str
    labs: tuple[LabKind, ...] = EVERY_LAB


class FaultDisplay(NamedTuple):
    """How the dashboard presents a fault.

    Attributes:
        meaning: The fault's name in the legend. Faults with the same glyph share an entry.
        label: The text beside an affected node, if that is not the verb's stored name.
        narration: The effect to expect in the built-in cluster, if the narrator has no rule that detects it.
    """

    glyph: str
    ascii_glyph: str
    meaning: str
    style: str = "warn"
    label: str = ""
    narration: str = ""
    choices: tuple[Choice, ...] = ()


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
        labs: The kinds of lab that accept the command. The others reject it, and omit it from their help and menus.
        fault: Set if the command injects a fault that stays active.
        simulated_in: The kinds of lab whose simulator accepts the command, if they differ from `labs`.
        random_in: The kinds of lab whose simulator can inject the fault at random, as in `--faults loss`.
        default_in: Those that do so without `--faults`. The built-in simulator's default is always all of its kinds.
        message_effect: What a network fault does to single messages. The debugger blames a late message on "delay" and
            "reorder", and `--ordered` rejects "copy" and "reorder".
        ends_with_time: Whether the last argument can be a time, so that the command's duration needs the word `for`.
        can_be_aimed: Whether the command accepts `after REQUEST` in a lab of servers.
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
    labs: tuple[LabKind, ...] = BUILT_IN_ONLY
    fault: FaultDisplay | None = None
    simulated_in: tuple[LabKind, ...] | None = None
    random_in: tuple[LabKind, ...] = ()
    default_in: tuple[LabKind, ...] = ()
    message_effect: Literal["drop", "delay", "copy", "reorder", "alter"] | None = None
    ends_with_time: bool = False
    can_be_aimed: bool = False

    def is_simulated_in(self, lab: LabKind) -> bool:
        return lab in (self.labs if self.simulated_in is None else self.simulated_in)

    @property
    def name(self) -> str:
        """The verb as help, completion and screens show it."""
        return self.display_name or self.verb

    @property
    def spellings(self) -> tuple[str, ...]:
        """Every accepted spelling, starting with `name`."""
        return tuple(dict.fromkeys((self.name, self.verb, *self.aliases)))
