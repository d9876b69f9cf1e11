"""Whom the grammar may name, and what `set` may set: nodes and roles of a lab, or the processes of an incident's run.

Law 1: a dialect changes names only; durations and the shape of a line are everybody's, and so are verbs, but that a run has some besides
(`run_grammar`).
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

import msgspec

from cluster.commands.spelling import chosen_of, named
from cluster.commands.targets import ROLES
from cluster.commands.toggles import check_toggle
from cluster.commands.words import Word, wrong
from cluster.core.types import NODES_MAX

_SPAN = re.compile(r"n([1-9][0-9]{0,2})-n?([1-9][0-9]{0,2})\Z")
_NUMBERED = re.compile(r"(?:n|node)?[ _-]?0*([1-9][0-9]{0,2})\Z")


class Dialect(msgspec.Struct, frozen=True):
    """`atom`: what one target looks like; `one`, `either`, `named`: how errors call it; `known`: what a misspelt one may have meant."""

    atom: re.Pattern[str]
    one: str
    either: str
    named: str
    known: tuple[str, ...]
    check_setting: Callable[[Word, Word], tuple[str, str]]  # toggle and value by their right names; raises `UsageError`
    of_run: bool = False
    failpoints: tuple[str, ...] = ()  # "pay.before_charge@w1": what `arm` may name
    editors: tuple[str, ...] = ()  # in which `type` may write

    def atoms(self, text: str) -> tuple[str, ...]:
        """The target that this is, in whatever letters; of a lab also `n1-n3`, which are three. Empty: it is none."""
        name = text.lower()
        if self.atom.match(name):
            return (name,)
        span = None if self.of_run else _SPAN.match(name)
        first, last = (int(span[1]), int(span[2])) if span is not None else (1, 0)
        return tuple(f"n{number}" for number in range(first, last + 1)) if last <= NODES_MAX else ()

    def suggestions_for(self, text: str) -> tuple[str, ...]:
        """What a word that is no target may have meant."""
        number = None if self.of_run else _NUMBERED.match(text.lower())
        return (f"n{number[1]}", *self.known) if number is not None else self.known


LAB = Dialect(
    re.compile(
        r"n[1-9][0-9]{0,3}\Z|leader(\+[0-9]{1,3})?\Z|followers(\.[1-9][0-9]{0,2})?\Z|any\Z|minority\Z|majority\Z|rest\Z|all\Z"
    ),
    "a node or a role",
    "a node, a role",
    "a node (n1, n2 …) or a role (leader, followers, rest …)",
    ROLES,
    check_toggle,
)


def of_run(
    processes: tuple[str, ...],
    settings: Mapping[str, tuple[str, ...]],
    failpoints: tuple[str, ...] = (),
    editors: tuple[str, ...] = (),
) -> Dialect:
    """Of a run with these processes, these toggles (name -> values that can be set while it goes on) and these failpoints of its card.

    `editors`: processes in which somebody can write.
    """

    def check(toggle: Word, value: Word) -> tuple[str, str]:
        name = named(toggle.text, settings)
        if name is None:
            raise wrong(toggle, f"a live setting ({', '.join(settings) or 'there are none'})", settings)
        chosen = chosen_of(value.text, settings[name])
        if chosen is None:
            raise wrong(value, f"a value of {name}: {', '.join(settings[name])}", settings[name])
        return name, chosen

    names = "|".join(map(re.escape, processes)) or r"(?!)"
    called = f"a process of this run ({', '.join(processes)})" if processes else "a process: none is running"
    return Dialect(
        re.compile(rf"(?:{names})\Z"), "a process", "a process", called, processes, check, True, failpoints, editors
    )
