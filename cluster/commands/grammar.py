"""Parses one line of operator input, such as `pause leader 2s`, into a `Command`.

A `Dialect` determines which verbs and targets are valid. There are dialects for:

- faultline's built-in nodes (`LAB`).
- Node programs that the user supplies ("own" nodes).
- Real servers, such as etcd, that the user declares in a server file.
- The processes that reproduce an incident.

Invariants:
- Parsing is independent of cluster state. Nodes and roles are resolved when the command runs.
- Invalid input raises a one-line `UsageError`. A syntax error gives the column and what was expected.
"""

from typing import cast

from cluster.commands.dialect import LAB, NO_USER_ZONES, Dialect, LabKind
from cluster.commands.line_reader import DURATION_MAX_US, Line, invalid_quantity
from cluster.commands.model import Command
from cluster.commands.normalization import normalize_characters, strip_outer_quotes, strip_quotes, strip_zero_width
from cluster.commands.quantities import parse_duration
from cluster.commands.verb import Verb
from cluster.commands.verbs import BY_SPELLING, INCIDENT_VERBS_BY_NAME, VERBS
from cluster.commands.verbs.processes import POWER_VERB
from cluster.commands.words import ParseError, Word, did_you_mean, incomplete_command, invalid_word, merge_words, split
from cluster.core.errors import UsageError
from cluster.core.types import Micros
lazy from cluster.commands.verbs import user_node_tables, user_nodes

# Words that are too ambiguous to accept as aliases, with the command to suggest for each.
_SUGGESTED_VERBS = {
    "stop": "pause",
    "cont": "resume",
    "continue": "resume",
    "drop": "loss",
    "clock": "skew",
    "erase": "wipe",
    "limit": "throttle",
    "shutdown": "crash",
    "fail": "crash",
    "recover": "heal",
    "repair": "heal",
    "check": "expect",
    "repeat": "every",
}
# The arguments of these verbs are user data, in which `|` and `>` have no special meaning.
_VERBS_WITH_FREE_TEXT = ("put", "get", "rumour", "type", "edit", "send")


class UnknownVerb(ParseError):
    """The first word is not a verb. `suggestion` is the hint at the end of the message, or ""."""

    def __init__(self, word: Word, suggestion: str) -> None:
        super().__init__(word.column, f"unknown command {word.text!r}{suggestion}")
        self.suggestion = suggestion


class UnclosedQuote(ParseError):
    """The pattern of `after` starts with a double quote, and has no other."""


def parse(text: str, dialect: Dialect = LAB) -> Command:
    """Parse one command in `dialect`. Raise `UsageError` if the text is invalid."""
    text = strip_zero_width(strip_outer_quotes(text))
    words = _split_line(text, dialect)
    if not words:
        raise incomplete_command(text, "a command such as 'pause leader 2s'")
    first, *rest = words
    name = _verb_name(first)
    if name in _VERBS_WITH_FREE_TEXT:
        end = first.column - 1 + len(first.text)
        rest = split(" " * end + text[end:], split_separators=False)
    if dialect.has_user_nodes:
        verb = _find_user_node_verb(name, rest)
    else:
        verb = BY_SPELLING.get(name) or (INCIDENT_VERBS_BY_NAME.get(name) if dialect.is_incident else None)
    # A verb for servers, such as `stop`, can elsewhere be a common word for another fault.
    if verb is None or (name in _SUGGESTED_VERBS and not dialect.is_servers and dialect.lab_kind not in verb.labs):
        _reject_missing_hyphen(first, rest)
        raise UnknownVerb(first, _suggest_verb(name, dialect))
    if dialect.lab_kind not in verb.labs and not (dialect.is_simulated and verb.is_simulated_in(dialect.lab_kind)):
        raise UsageError(_describe_unsupported(verb, dialect.lab_kind))
    line = Line(
        text,
        Word(name, first.column),
        rest,
        dialect,
        accepts_duration=verb.lasts,
        parse=lambda part: parse(part, dialect),
    )
    line.accepts_endpoints = verb.group == "network" or verb.verb == "heal"
    if verb.can_be_aimed and dialect.is_servers:
        _take_aim(line)
    if verb.lasts:
        _take_duration_at_end(line, verb)
    return cast("Command", verb.read(line))


def _find_user_node_verb(name: str, arguments: list[Word]) -> Verb | None:
    if name == POWER_VERB.verb:
        return POWER_VERB
    if name == "dup" and (not arguments or user_nodes.is_message_id(arguments[0])):
        return user_nodes.DUPLICATE_MESSAGE_VERB
    if (
        name == BY_SPELLING["delay"].verb
        and arguments
        and (user_nodes.is_message_id(arguments[0]) or _is_single_duration(arguments))
    ):
        return user_node_tables.MESSAGE_NODE_VERBS_BY_SPELLING["late"]  # `delay` with a target is the link fault
    return BY_SPELLING.get(name) or user_node_tables.MESSAGE_NODE_VERBS_BY_SPELLING.get(name)


def _describe_unsupported(verb: Verb, lab: LabKind) -> str:
    if lab is LabKind.SERVERS and LabKind.MESSAGE_NODES in verb.labs:
        return (
            f"'{verb.name}' acts on single messages, which faultline cannot see between servers; "
            "use partition, reject, latency, throttle or loss"
        )
    if verb.verb in ("rtt", "clients"):
        return f"'{verb.name}' needs zones, but {NO_USER_ZONES}"
    advice = "; use 'partition'" if verb.verb in ("reject", "refuse", "blackhole") else ""
    return f"'{verb.name}' is supported only {' or '.join(each.value for each in verb.labs)}{advice}"


def _is_single_duration(arguments: list[Word]) -> bool:
    return len(arguments) == 1 and parse_duration(arguments[0].text) is not None


def _split_line(text: str, dialect: Dialect) -> list[Word]:
    """Normalize quotes and typographic characters, and split the line into words."""
    normalized = strip_quotes(normalize_characters(text))
    words = split(normalized)
    verb = _verb_name(words[0]) if words else ""
    is_set = verb == "set"
    if is_set:  # a value may contain `|` or `>`, and `set fencing=on` is accepted too
        words = split(normalized.replace("=", " ", 1), split_separators=False)
    elif verb == "tune":  # `tune threshold=12` is accepted too, as for `--set`
        normalized = normalized.replace("=", " ")
        words = split(normalized, split_separators=False)
    # The verb is never merged with the next word, even in `rumor , he said`.
    rest = merge_words(normalized, words[1:], lambda word: bool(dialect.parse_target(word)))
    return [*words[:1], *(Word(">", word.column) if word.text == "->" and not is_set else word for word in rest)]


def _verb_name(word: Word) -> str:
    """Normalize the spelling of `word`. If it is an alias of a verb, return the verb's canonical name."""
    name = word.key.replace("_", "-")
    return BY_SPELLING[name].verb if name in BY_SPELLING else name


def _reject_missing_hyphen(first: Word, rest: list[Word]) -> None:
    """Raise `ParseError` if the first two words are one verb, as in `lose response` or `lose responses`."""
    if not rest:
        return
    verb = f"{first.key}-{rest[0].key}".removesuffix("s")
    if verb in BY_SPELLING or verb in INCIDENT_VERBS_BY_NAME:
        typed = f"{first.text} {rest[0].text}"
        raise ParseError(first.column, f"unknown command {typed!r} (did you mean {verb!r}?)")


def _suggest_verb(verb: str, dialect: Dialect) -> str:
    if verb in INCIDENT_VERBS_BY_NAME:
        return " (available only in an incident run)"
    if verb == "zones" and dialect.has_user_nodes:
        return f" ({NO_USER_ZONES})"
    if verb == "zones" and not dialect.is_incident:
        return " (zones are set at the start: use --zones, or a script's line without a time)"
    if verb == "why" and not (dialect.is_incident or dialect.has_user_nodes):
        return (
            " (available only in the debugger: record with --record FILE --messages, then run 'faultline debug FILE')"
        )
    suggested = _SUGGESTED_VERBS.get(verb.lower())
    if dialect.has_user_nodes and suggested not in ("pause", "resume", "crash", "heal"):
        return did_you_mean(
            verb,
            user_node_tables.SERVER_VERBS_BY_SPELLING
            if dialect.is_servers
            else user_node_tables.MESSAGE_NODE_VERBS_BY_SPELLING,
        )
    if suggested:
        return f" (did you mean {suggested!r}?)"
    return did_you_mean(
        verb, (*(known.name for known in VERBS), "kill", *(INCIDENT_VERBS_BY_NAME if dialect.is_incident else ()))
    )


def _take_aim(line: Line) -> None:
    """Move `after REQUEST` into `line.after`. Quotes are optional, and the duration may precede or follow it."""
    words = line.words
    index = next((index for index, word in enumerate(words) if word.key == "after"), None)
    if index is None or line.dialect.parse_target("after"):  # a server can have that name
        return
    begin, end = words[index].column - 1 + len(words[index].text), len(line.text)
    duration: list[Word] = []
    if len(words) > index + 2 and parse_duration(words[-1].text) is not None and line.text.rstrip()[-1].isalpha():
        duration = words[-2:] if words[-2].key == "for" else words[-1:]
        end = duration[0].column - 1
    line.after = strip_outer_quotes(line.text[begin:end]).strip()
    if line.after.startswith('"') and line.after.count('"') == 1:
        raise UnclosedQuote(begin + 2, "the request has no closing quote")
    if not line.after:
        raise incomplete_command(line.text, "a part of a request, such as COMMIT or POST /orders")
    words[index:] = duration


def _take_duration_at_end(line: Line, verb: Verb) -> None:
    """Move a trailing `for 3s` into `line.for_us`.

    The word `for` is optional, as in `pause n1 3s`, unless the verb `ends_with_time`.
    """
    words = line.words
    for word in words:
        if word.text == "-" or "—" in word.text:  # checked first, so that the text after it is not misparsed
            dash = line.text[word.column - 1 : word.column - 1 + len(word.text)]
            raise ParseError(word.column, f"{dash!r} is not valid in a command; in a script, comments start with '#'")
    if len(words) >= 1 and words[-1].key == "for":
        raise incomplete_command(line.text, "a duration such as 3s")
    if len(words) >= 2 and words[-2].key == "for":
        line.for_us = _parse_fault_duration(words[-1])
        del words[-2:]
    elif words and not verb.ends_with_time and parse_duration(words[-1].text) is not None:
        line.for_us = _parse_fault_duration(words.pop())
    for word in words:
        if word.key == "for":
            raise ParseError(word.column, "misplaced 'for': put the duration, such as 'for 3s', at the end")


def _parse_fault_duration(word: Word) -> Micros:
    duration = parse_duration(word.text)
    if duration is None or duration <= 0 or word.text[0] in "+-":
        raise invalid_quantity(word, "a duration such as 3s or 500ms", "s", "ms")
    if duration > DURATION_MAX_US:
        raise invalid_word(word, "a duration of at most 1h")
    return duration
