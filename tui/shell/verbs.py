"""Finds the verb (the first word) of a typed command.

A *dialect* defines the commands that one kind of lab accepts: the built-in lab, or a lab of user-supplied nodes.
"""

from __future__ import annotations

from cluster.commands import Verb, parse, verb_at
from cluster.commands.dialect import Dialect
from cluster.core.errors import UsageError


def find_verb(text: str, dialect: Dialect) -> Verb | None:
    """Return the verb that a complete or partly typed command starts with, if the dialect has it.

    For user-supplied nodes, `delay` and `dup` apply to a link or to one message, depending on their arguments.
    """
    if not dialect.is_own:
        return verb_at(text)
    from cluster.commands.verbs import own

    try:
        command: object = parse(text, dialect)
    except UsageError:
        return own.BY_SPELLING.get(next(iter(text.lower().split()), ""))
    if isinstance(command, own.Duplicate):
        return own.DUPLICATE
    if isinstance(command, own.Interception | own.Step | own.Finish):
        return own.BY_SPELLING[command.verb]
    return verb_at(text)
