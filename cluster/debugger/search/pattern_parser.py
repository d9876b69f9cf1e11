"""Parses the patterns with which a debugger user searches a run for messages and events.

For example, `role leader of n4` matches n4 becoming leader, and `RequestVote from n4 lost` matches n4's lost vote
requests. Each protocol that the nodes run, such as Raft, defines its own message and event names (see `ProtocolSet`).
"""

import re
from collections.abc import Sequence
from copy import deepcopy
from typing import Final

from msgspec.structs import replace

from cluster.commands.state_conditions import FIELD_BY_KEYWORD, has_comparison, includes_field, parse_state_condition
from cluster.commands.words import Word, incomplete_command, invalid_word, split
from cluster.core.errors import UsageError
from cluster.debugger.pattern_events import ArgumentType, EventType
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.search.patterns import (
    MESSAGE,
    OPERATORS,
    ROLE_OR_LEADER_CHANGE,
    STATE_CHANGE,
    Condition,
    Pattern,
    Targets,
    event_types,
)
from cluster.debugger.traces.participants import is_node
from cluster.telemetry.event_types.traffic import ALL_CLIENTS

NUMBER_PATTERN = re.compile(r"[0-9]{1,12}\Z")
ROLES: Final = ("leader", "followers")
_OPERATOR = re.compile(r"([!<>]=|[=<>])")
_MESSAGE_KEYWORDS: Final = frozenset(("from", "to", "lost", "dropped", "with", "containing"))
_BOOLEANS = {"yes": 1, "no": 0, "true": 1, "false": 0}


class WordReader:
    """A cursor over the remaining words of a line."""

    def __init__(self, text: str, words: Sequence[Word]) -> None:
        self.text = text
        self._words = list(words)
        self.previous = ""  # the normalized word that was consumed last

    @property
    def next_word(self) -> str:
        """The next word in lower case, or "" at the end of the line."""
        return self._words[0].key if self._words else ""

    @property
    def word_after_next(self) -> str:
        """The word after the next one in lower case, or ""."""
        return self._words[1].key if len(self._words) > 1 else ""

    @property
    def column(self) -> int:
        """The column of the next word, or the one after the end of the line."""
        return self._words[0].column if self._words else len(self.text) + 1

    @property
    def remaining_words(self) -> list[str]:
        return [word.key for word in self._words]

    def take(self, expected: str) -> Word:
        """Consume and return the next word. At the end of the line, raise an error that names `expected`."""
        if not self._words:
            raise incomplete_command(self.text, expected)
        self.previous = self.next_word
        return self._words.pop(0)

    def accept(self, *keywords: str) -> bool:
        """Consume the next word if it is one of `keywords`. Return whether it was."""
        if self.next_word in keywords:
            self.take("")
            return True
        return False

    def take_rest(self) -> str:
        """Consume and return the rest of the line, as typed."""
        if not self._words:
            return ""
        found = self.text[self._words[0].column - 1 :].strip()
        self._words = []
        return found

    def expect_end(self) -> None:
        """Raise `UsageError` if any words remain."""
        if self._words:
            raise UsageError(f"column {self._words[0].column}: unexpected argument {self._words[0].text!r}")


def split_line(text: str, protocols: ProtocolSet) -> list[Word]:
    """Split a line, and replace server names with node IDs where a node belongs. Elsewhere they are text to find."""
    words = list(split(text, split_separators=False))
    nodes = {name.lower(): node for node, name in protocols.server_names.items()}
    keys = ["", *(word.key for word in words), ""]
    for index, word in enumerate(words if nodes else ()):
        before, after = keys[index], keys[index + 2]
        is_subject = index < 2 and (_is_event(after, protocols) or _OPERATOR.split(after)[0] in protocols.state_fields)
        is_target = before in ("show", "from", "of") or (before in ("to", "why") and (index > 1 or not after))
        if (is_subject or is_target) and not nodes.keys().isdisjoint(names := word.key.split(",")):
            words[index] = Word(",".join(nodes.get(name, name) for name in names), word.column)
    return words


def read_pattern(line: WordReader, protocols: ProtocolSet) -> Pattern:
    """Parse a pattern. The forms are:

    - `KIND [from NODES] [to NODES] [lost] [with FIELD > 1 and …]`, where KIND is a kind of message
    - `EVENT [VALUE] [of NODES]`, or `NODE EVENT [VALUE]`
    - `NODE`, which matches any change of that node's role or leader

    If the nodes are the user's own programs, a message pattern can also contain text to find in the message's body.
    `_read_user_message` parses that form. It gets every pattern that starts with neither a node, an event nor a
    `StateCondition`, which has the same forms as an event.
    """
    start = line.column - 1
    if protocols.server_names and _is_phrase(deepcopy(line), protocols):
        return replace(_read_user_message(line, protocols), text=_pattern_text(line, start))
    if protocols.has_user_nodes and _is_state_pattern(line.remaining_words, protocols):
        return replace(_read_state_pattern(line, protocols), text=_pattern_text(line, start))
    if (
        protocols.has_user_nodes
        and line.next_word
        and not is_node(line.next_word)
        and not _is_event(line.next_word, protocols)
    ):
        return replace(_read_user_message(line, protocols), text=_pattern_text(line, start))
    node = line.take("") if is_node(line.next_word) else None
    pattern = _read_event(line, protocols, () if node is None else (node.key,))
    if pattern is not None:
        return replace(pattern, text=_pattern_text(line, start))
    if node is not None:
        if line.next_word:
            raise invalid_word(line.take(""), "an event", event_names(protocols))
        return Pattern(text=node.text, event=ROLE_OR_LEADER_CHANGE, at_nodes=(node.key,))
    first = line.take("a pattern such as 'role leader' or 'RequestVote from n4'")
    kinds = {name.lower(): kind.name for kind in protocols.message_kinds.values() for name in (kind.name, kind.alias)}
    if first.key not in (MESSAGE, *kinds):
        raise invalid_word(first, "a message type or an event", pattern_names(protocols))
    sender = read_targets(line) if line.accept("from") else ()
    receiver = read_targets(line) if line.accept("to") else ()
    sender = sender or (read_targets(line) if line.accept("from") else ())
    lost = line.accept("lost", "dropped")
    conditions = tuple(_read_conditions(line, protocols.message_fields)) if line.accept("with") else ()
    return Pattern(
        text=_pattern_text(line, start),
        event=MESSAGE,
        kinds=(kinds[first.key],) if first.key in kinds else (),
        sender=sender,
        receiver=receiver,
        lost=lost,
        conditions=conditions,
    )


def _is_phrase(line: WordReader, protocols: ProtocolSet) -> bool:
    """Return whether the words only begin like an event, as in `leader changed`. This consumes `line`."""
    if not _is_event(line.next_word, protocols) or has_comparison(" ".join(line.remaining_words)):
        return False
    try:
        _read_event(line, protocols, ())
    except UsageError:
        return True
    return bool(line.next_word)


def _is_event(word: str, protocols: ProtocolSet) -> bool:
    aliases = (alias for event in event_types(protocols).values() for alias in event.aliases)
    return word in (*event_names(protocols), *aliases) and word not in protocols.message_kinds


def _is_state_pattern(words: list[str], protocols: ProtocolSet) -> bool:
    """Check whether the words are a condition on a node's state, rather than a message type or text to find."""
    at_node = bool(words) and is_node(words[0])
    words = words[at_node:]
    if not words or not _MESSAGE_KEYWORDS.isdisjoint(words):
        return False
    name = _OPERATOR.split(words[0])[0]
    is_comparison = has_comparison(" ".join(words))
    if _is_event(name, protocols) and not is_comparison:
        return False
    if at_node or is_comparison or "of" in words:
        return bool(protocols.reported_fields) or name in protocols.state_fields
    is_field = name == "role" or includes_field(protocols.reported_fields, name)
    return is_field and name not in map(str.lower, protocols.message_kinds)


def _read_state_pattern(line: WordReader, protocols: ProtocolSet) -> Pattern:
    nodes = (line.take("").key,) if is_node(line.next_word) else ()
    column = line.column
    words = []
    while line.next_word not in ("", "of"):
        words.append(line.take("").text)
    condition = parse_state_condition(Word(" ".join(words), column))
    condition.check_field(protocols.state_fields)
    named = read_targets(line) if line.accept("of") else ()
    return Pattern(text="", event=STATE_CHANGE, at_nodes=nodes or named, state_condition=condition)


def _read_user_message(line: WordReader, protocols: ProtocolSet) -> Pattern:
    """Parse `[TYPE] [TEXT…] [from NAMES] [to NAMES] [lost] [with FIELD > 1]`, in any order.

    `containing TEXT` marks a word as text even if it is a keyword or a message type.
    """
    kinds = {name.lower(): name for name in protocols.message_kinds}
    pattern = Pattern(text="", event=MESSAGE)
    while line.next_word:
        word = line.take("")
        if protocols.server_names and _is_log_text(word, line):
            pattern = replace(pattern, body_terms=(*pattern.body_terms, word.text))
        elif word.key == "from":
            pattern = replace(pattern, sender=tuple(line.take("a node").key.split(",")))
        elif word.key == "to":
            pattern = replace(pattern, receiver=tuple(line.take("a node").key.split(",")))
        elif word.key in ("lost", "dropped"):
            pattern = replace(pattern, lost=True)
        elif word.key == "with":
            pattern = replace(pattern, conditions=tuple(_read_conditions(line, None)))
        elif word.key in kinds:
            pattern = replace(pattern, kinds=(*pattern.kinds, kinds[word.key]))
        elif word.key != MESSAGE:
            term = line.take("text to find") if word.key == "containing" else word
            pattern = replace(pattern, body_terms=(*pattern.body_terms, term.text))
    if protocols.server_names:
        pattern = replace(pattern, body_terms=tuple(term.strip("\"'") or term for term in pattern.body_terms))
    return pattern


def _is_log_text(word: Word, line: WordReader) -> bool:
    """Return whether a keyword is only part of a phrase, as in `find ready to accept`."""
    if word.key == "with":
        return not has_comparison(" ".join(line.remaining_words))
    target = line.next_word.partition(",")[0]
    return word.key in ("from", "to") and not is_node(target) and target not in (*ROLES, ALL_CLIENTS)


def event_names(protocols: ProtocolSet) -> tuple[str, ...]:
    """Return the names of the events and their shorthands, for completion and error messages."""
    events = event_types(protocols).values()
    return (*(event.name for event in events), *(word for event in events for word, _ in event.shorthands))


def pattern_names(protocols: ProtocolSet) -> tuple[str, ...]:
    """Return the words with which a pattern can start, other than node names."""
    keywords = [word for word, field in FIELD_BY_KEYWORD.items() if field in protocols.reported_fields]
    state_names = sorted({*protocols.reported_fields, *keywords} - {*event_names(protocols)})
    return (*protocols.message_kinds, MESSAGE, *event_names(protocols), *state_names)


def _read_event(line: WordReader, protocols: ProtocolSet, nodes: Targets) -> Pattern | None:
    """Parse an event, or return None if the next word is not the name of an event.

    For the form `NODE EVENT`, the caller has already consumed the node and passes it in `nodes`.
    """
    for event in event_types(protocols).values():
        pattern = Pattern(text="", event=event.name, at_nodes=nodes)
        shorthands = dict(event.shorthands)
        if line.next_word in shorthands:
            value = shorthands[line.take("").key]
        elif not line.accept(event.name, *event.aliases):
            continue
        elif event.parse_arguments is not None:
            return event.parse_arguments(line, pattern)
        else:
            value = _read_event_value(line, event)
        named = read_targets(line) if line.accept("of") else ()
        return replace(pattern, argument=value, at_nodes=nodes or named)
    return None


def _pattern_text(line: WordReader, start: int) -> str:
    return " ".join(line.text[start:].split())


def _read_event_value(line: WordReader, event: EventType) -> str:
    if line.next_word in ("", "of") or not (event.argument or event.choices):
        return ""
    word = line.take("")
    if event.argument is ArgumentType.KEY:
        return word.text
    if event.choices and word.key not in event.choices:
        raise invalid_word(word, f"a {event.name} ({', '.join(event.choices)})", event.choices)
    if event.argument is ArgumentType.NUMBER and not NUMBER_PATTERN.match(word.text.lstrip("#")):
        raise invalid_word(word, "a number")
    return word.key.lstrip("#")


def read_targets(line: WordReader) -> Targets:
    """Parse a list of nodes or roles: `n1,n3`, `leader`, `followers`."""
    word = line.take("a node, 'leader' or 'followers'")
    atoms = tuple(word.key.split(","))
    for atom in atoms:
        if atom not in ROLES and not is_node(atom):
            raise invalid_word(Word(atom, word.column), "a node, 'leader' or 'followers'", ROLES)
    return atoms


def _read_conditions(line: WordReader, fields: Sequence[str] | None) -> list[Condition]:
    """Parse conditions such as `term > 1 and granted = yes`. Spaces around an operator are optional.

    `fields` are the valid field names, or None if they are unknown.
    """
    conditions = []
    while True:
        word = line.take("a field such as term")
        pieces = [piece for piece in _OPERATOR.split(word.text) if piece]
        while len(pieces) < 3:
            pieces += [piece for piece in _OPERATOR.split(line.take("a comparison such as '> 1'").text) if piece]
        field, operator, value, *more = pieces
        if fields is not None and field not in fields:
            raise invalid_word(Word(field, word.column), "a message field", fields)
        if more or operator not in OPERATORS or not (value in _BOOLEANS or NUMBER_PATTERN.match(value)):
            raise invalid_word(Word(" ".join(pieces), word.column), "a comparison such as 'term > 1'")
        conditions.append(Condition(field, operator, _BOOLEANS[value] if value in _BOOLEANS else int(value)))
        if not line.accept("and"):
            return conditions
