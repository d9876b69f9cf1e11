"""Tab completion for the commands that a user types to control a lab, such as `crash n2`.

The candidates come from the `Verb` definitions, from a `Roster` (a snapshot of the cluster's nodes and faults), and
from a `Dialect` (the commands and targets that this kind of lab accepts).

Invariant: every completion is a valid command or the prefix of one, and none is offered twice.
"""

# allow-file(prose): parses typed commands

import re

from cluster.commands.dialect import LAB, Dialect
from cluster.commands.grammar import parse
from cluster.commands.roster import Roster
from cluster.commands.settings import find_setting, list_setting_names, setting_values
from cluster.commands.targets import ROLES, without_port
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS, find_parameter
from cluster.commands.verb import ANY_DISK_MODE, ANY_FAULT_ID, ANY_NON_VOTER, ANY_TARGET, ANY_ZONE, Verb
from cluster.commands.verbs import VERBS, find_leading_verb
from cluster.commands.words import IncompleteCommand
from cluster.core.errors import UsageError
lazy from cluster.commands.verbs import user_node_tables

COMPLETIONS_MAX = 30
_LAST_WORD = re.compile(r"[^\s,|>]*\Z")
_EVERY_PREFIX = re.compile(r"\s*every\s+\S+\s+(?:for\s+\S+\s+)?(?!for\b)")


def complete(text: str, roster: Roster, dialect: Dialect = LAB) -> list[str]:
    """Return up to `COMPLETIONS_MAX` completed lines that start with `text`, most useful first."""
    if len(text) > 500:
        return []
    if repeated := _EVERY_PREFIX.match(text):
        return _complete_after_every(repeated.group(), text[repeated.end() :], roster, dialect)
    partial = _LAST_WORD.search(text)
    assert partial is not None, "the pattern also matches the empty end"
    stem = text[: partial.start()]
    prefix = partial.group().lower()
    typed_words = stem.split()
    if not typed_words:
        return [stem + name for name in _verbs_starting_with(prefix, verbs_of(dialect))]
    verb = find_leading_verb(typed_words[0]) or next(
        (known for known in verbs_of(dialect) if typed_words[0] in known.spellings), None
    )
    if verb is None:
        return []
    if verb.verb == "get" and len(typed_words) == 1:
        return []  # keys cannot be completed
    if verb.verb in ("set", "get") and "at" in typed_words[2:]:
        offers = _next_words((ANY_TARGET,), typed_words, roster, dialect)
    elif verb.verb in ("put", "get") and typed_words[-1] == "from":
        offers = list(dialect.zones.names)
    elif verb.verb == "set":
        offers = _settings_or_values(typed_words)
    elif verb.verb == "action" and len(typed_words) == 1:
        offers = list(dialect.actions)
    elif verb.verb == "tune":
        offers = _parameters_or_values(typed_words)
    else:
        offers = _next_words(verb.words, typed_words, roster, dialect)
    if verb.lasts and "for" not in typed_words and stem[-1].isspace():
        offers.append("for")
    lines = [stem + offer for offer in dict.fromkeys(offers) if offer.startswith(prefix) and offer != prefix]
    return [line for line in lines if _is_command_or_prefix(line, dialect)][:COMPLETIONS_MAX]


def verbs_of(dialect: Dialect) -> tuple[Verb, ...]:
    """Return the verbs that this kind of lab accepts."""
    if not dialect.has_user_nodes:
        return VERBS
    return user_node_tables.SERVER_VERBS if dialect.is_servers else user_node_tables.MESSAGE_NODE_VERBS


def _verbs_starting_with(prefix: str, verbs: tuple[Verb, ...]) -> list[str]:
    """Return the verb names that start with `prefix`. If no name does, return the matching aliases."""
    names = [verb.name for verb in verbs if verb.name.startswith(prefix)]
    return names or [spelling for verb in verbs for spelling in verb.spellings if spelling.startswith(prefix)]


def _complete_after_every(every_prefix: str, rest: str, roster: Roster, dialect: Dialect) -> list[str]:
    """Complete `rest`, the text after a prefix such as `every 5s`, which repeats a command.

    The candidates are `for`, which limits the duration, and any command except another `every`.
    """
    commands = [every_prefix + line for line in complete(rest, roster, dialect) if not line.startswith("every")]
    return [*commands, every_prefix + "for"] if " for " not in every_prefix and rest in ("", "f", "fo") else commands


def _is_command_or_prefix(line: str, dialect: Dialect) -> bool:
    try:
        parse(f"{line} 3s" if line.endswith(" for") else line, dialect)
    except IncompleteCommand:
        return not line.endswith(" for") or line.startswith("every")
    except UsageError:
        return False
    return True


def _next_words(completions: tuple[str, ...], typed_words: list[str], roster: Roster, dialect: Dialect) -> list[str]:
    """Return the candidates for the word after `typed_words`.

    `completions` holds the verb's literal words, and placeholders such as `ANY_TARGET`, which are expanded here.
    """
    if typed_words[-1] in ("for", "within", "every"):
        return ["1s", "3s", "5s", "10s", "30s"]
    offers: list[str] = []
    for completion in completions:
        if completion == ANY_TARGET:
            named = {atom for word in typed_words[1:] for atom in re.split(r"[,|>]", word)}
            endpoints = [name for name, _ in dialect.endpoints if without_port(name) not in (*roster.nodes, "clients")]
            targets = (*ROLES, *dialect.zones.names, *(dialect.server_names or roster.nodes), *endpoints)
            offers += [atom for atom in targets if atom not in named]
        elif completion == ANY_ZONE:
            offers += dialect.zones.names
        elif completion == "in" and not dialect.zones:
            continue
        elif completion == ANY_NON_VOTER:
            offers += [
                node
                for node in (*roster.nodes, roster.next_node)
                if node not in roster.voters and node not in typed_words
            ]
        elif completion == ANY_DISK_MODE:
            offers += dialect.disk_modes
        elif completion == ANY_FAULT_ID:
            offers += [str(fault) for fault in roster.faults]
        else:
            offers.append(completion)
    return offers


def _settings_or_values(typed_words: list[str]) -> list[str]:
    """Return the candidates for the next word of `set`: setting names first, then the setting's values."""
    if len(typed_words) == 1:
        return sorted(list_setting_names())
    if len(typed_words) > 2:
        return ["at"]
    setting = find_setting(typed_words[1])
    return [] if setting is None else list(setting_values(setting))


def _parameters_or_values(typed_words: list[str]) -> list[str]:
    """Return the candidates for the next word of `tune`: typical values after a parameter, or else the parameters."""
    parameter = (
        find_parameter(typed_words[-1]) if len(typed_words) % 2 == 0 else None
    )  # "timeout" is both a parameter and a value
    return list(TUNABLE_PARAMETERS if parameter is None else parameter.examples)
