"""Finds the definition (`Verb`) of a typed command."""

from cluster.commands import Verb, find_leading_verb, parse
from cluster.commands.dialect import Dialect
from cluster.core.errors import UsageError
lazy from cluster.commands.verbs import user_node_tables, user_nodes


def find_verb(text: str, dialect: Dialect) -> Verb | None:
    """Return the definition of a complete or partly typed command, or None if the dialect has no such command.

    The first word usually determines the result. In a lab of user-supplied nodes, `delay` and `dup` each have two
    definitions, one for a network link and one for a single message, and the arguments determine which applies.
    """
    if not dialect.has_user_nodes:
        return find_leading_verb(text)
    try:
        command: object = parse(text, dialect)
    except UsageError:
        return user_node_tables.MESSAGE_NODE_VERBS_BY_SPELLING.get(next(iter(text.lower().split()), ""))
    if isinstance(command, user_nodes.Duplicate):
        return user_nodes.DUPLICATE_MESSAGE_VERB
    if isinstance(command, user_nodes.Interception | user_nodes.Step | user_nodes.Finish):
        return user_node_tables.MESSAGE_NODE_VERBS_BY_SPELLING[command.verb]
    return find_leading_verb(text)
