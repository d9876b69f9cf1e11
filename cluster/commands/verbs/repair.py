"""Repair commands: `heal` and `undo` end faults, and `reset` also erases all disks and restarts all nodes."""

import re
from collections.abc import Callable
from typing import Self

import msgspec

from cluster.commands.command import BaseCommand
from cluster.commands.line_reader import Line, starts_with_target, take_targets
from cluster.commands.roster import Roster, resolve
from cluster.commands.targets import Targets, format_targets
from cluster.commands.verb import (
    ANY_FAULT_ID,
    ANY_TARGET,
    DANGER_DATA_LOSS,
    DANGER_NONE,
    EVERY_LAB,
    Verb,
)
from cluster.commands.words import invalid_word

_FAULT_ID = re.compile(r"#?([0-9]{1,9})\Z")


class Heal(BaseCommand, frozen=True):
    """Ends the faults with these ids and all faults on these targets. With neither, it ends every fault."""

    ids: tuple[int, ...] = ()
    targets: Targets = ()

    def canonical(self) -> str:
        words = ["heal", *map(str, self.ids)]
        if self.targets:
            words.append(format_targets(self.targets))
        return " ".join(words)

    def target_expressions(self) -> tuple[Targets, ...]:
        return (self.targets,)

    def resolved(self, roster: Roster) -> Self:
        return msgspec.structs.replace(self, targets=resolve(self.targets, roster)) if self.targets else self


class Undo(BaseCommand, frozen=True):
    """Reverts the requesting client's most recent fault, `tune`, `set … at`, `rtt` or `clients` command."""

    def canonical(self) -> str:
        return "undo"


class Reset(BaseCommand, frozen=True):
    """Heals all faults, reverts all parameter changes, erases all disks and restarts all nodes."""

    def canonical(self) -> str:
        return "reset"


def _parse_heal(line: Line) -> Heal:
    """Parse the arguments of `heal`: optional fault IDs, then optional targets."""
    ids: list[int] = []
    while line.words:
        matches = [_FAULT_ID.match(piece.strip()) for piece in line.words[0].text.split(",")]
        if not all(matches):
            break
        line.words.pop(0)
        ids += [number for number in dict.fromkeys(int(found[1]) for found in matches if found) if number not in ids]
    if not line.words:
        return Heal(ids=tuple(ids))
    if not starts_with_target(line, line.words[0]):
        raise invalid_word(line.words[0], f"a fault ID, {line.dialect.target_noun}", line.dialect.suggested_targets)
    return line.end_with(Heal(ids=tuple(ids), targets=take_targets(line)))


def _parser_without_arguments(command: Undo | Reset) -> Callable[[Line], Undo | Reset]:
    return lambda line: line.end_with(command)


VERBS = (
    Verb(
        verb="heal",
        read=_parse_heal,
        usage="heal [ID … | T]",
        group="repair",
        words=(ANY_FAULT_ID, ANY_TARGET),
        danger=DANGER_NONE,
        help="End the faults with these IDs, all faults on T, or all faults.",
        example="heal",
        labs=EVERY_LAB,
    ),
    Verb(
        verb="undo",
        read=_parser_without_arguments(Undo()),
        usage="undo",
        group="repair",
        danger=DANGER_NONE,
        help="Revert your most recent fault or tuning change.",
        example="undo",
        labs=EVERY_LAB,
    ),
    Verb(
        verb="reset",
        read=_parser_without_arguments(Reset()),
        usage="reset",
        group="repair",
        danger=DANGER_DATA_LOSS,
        help="Reset the cluster: heal all faults, revert all tuning, erase all disks and restart all nodes.",
        example="reset",
        simulated_in=(),
    ),
)
