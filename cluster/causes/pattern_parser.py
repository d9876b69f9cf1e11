"""Parses search patterns: `role leader of n4`, `RequestVote from n4 lost`, `commit 21`.

Shorthands such as `leader` and `election`, and etcd's message names such as `MsgVote`, are accepted too.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from cluster.causes.patterns import (
    BECOMES,
    EVENT_DESCRIPTIONS,
    MESSAGE,
    OPERATORS,
    PARTITION,
    Condition,
    Pattern,
    Targets,
)
from cluster.commands.words import Word, incomplete_command, invalid_word
from cluster.core.errors import UsageError
from cluster.core.types import is_node_id
from cluster.telemetry.turns import (
    APPEND,
    APPEND_RESPONSE,
    HEARTBEAT,
    HEARTBEAT_RESPONSE,
    MESSAGE_FIELDS,
    MESSAGE_KINDS,
    PRE_VOTE,
    PRE_VOTE_RESPONSE,
    REQUEST_VOTE,
    SNAPSHOT,
    TIMEOUT_NOW,
    VOTE_RESPONSE,
)

NUMBER = re.compile(r"[0-9]{1,12}\Z")
ROLES: Final = ("leader", "followers")
_EVENTS_WITH_KEYS = ("get", "put", "cas")
_EVENT_VALUES = {"role": ("leader", "candidate", "precandidate", "follower"), "term": (), "commit": (), "fault": ()}
_OPERATOR = re.compile(r"([!<>]=|[=<>])")
_BOOLEANS = {"yes": 1, "no": 0, "true": 1, "false": 0}
_KINDS: Final = {
    **{kind.lower(): kind for kind in MESSAGE_KINDS},
    "msgvote": REQUEST_VOTE,
    "msgvoteresp": VOTE_RESPONSE,
    "msgprevote": PRE_VOTE,
    "msgprevoteresp": PRE_VOTE_RESPONSE,
    "msgapp": APPEND,
    "msgappresp": APPEND_RESPONSE,
    "msgheartbeat": HEARTBEAT,
    "msgheartbeatresp": HEARTBEAT_RESPONSE,
    "msgsnap": SNAPSHOT,
    "msgtimeoutnow": TIMEOUT_NOW,
}
# Words that imply a value: `leader` means `role leader`.
_SHORTHANDS: Final = {
    "leader": ("role", "leader"),
    "candidate": ("role", "candidate"),
    "election": ("role", "candidate"),
    "partition": ("fault", PARTITION),
}
_EVENT_ALIASES: Final = {
    "rejected": "refused",
    "reject": "refused",
    "truncate": "cut",
    "truncated": "cut",
    "kill": "crash",
}
_DISPLAY_NAMES: Final = {"refused": "rejected", "cut": "truncate"}
# The event names that completion and error messages offer.
EVENT_NAMES: Final = (*(_DISPLAY_NAMES.get(name, name) for name in EVENT_DESCRIPTIONS), *_SHORTHANDS)


class WordReader:
    """A cursor over the remaining words of a line."""

    def __init__(self, text: str, words: Sequence[Word]) -> None:
        self.text = text
        self._words = list(words)

    @property
    def next(self) -> str:
        """The normalized next word, or "" at the end of the line."""
        return self._words[0].key if self._words else ""

    @property
    def after(self) -> str:
        """The normalized word after the next one, or ""."""
        return self._words[1].key if len(self._words) > 1 else ""

    def take(self, expected: str) -> Word:
        """Consume and return the next word. At the end of the line, raise an error that names `expected`."""
        if not self._words:
            raise incomplete_command(self.text, expected)
        return self._words.pop(0)

    def skip(self, *keys: str) -> bool:
        """Consume the next word if it is one of `keys`. Return whether it was."""
        if self.next in keys:
            self._words.pop(0)
            return True
        return False

    def rest(self) -> str:
        """Consume and return the rest of the line, as typed."""
        if not self._words:
            return ""
        found = self.text[self._words[0].column - 1 :].strip()
        self._words = []
        return found

    def end(self) -> None:
        """Raise `UsageError` if any words remain."""
        if self._words:
            raise UsageError(f"column {self._words[0].column}: unexpected argument {self._words[0].text!r}")


def read_pattern(line: WordReader) -> Pattern:
    """Parse a pattern. The forms are:

    - `KIND [from NODES] [to NODES] [lost] [with FIELD > 1 and …]`
    - `EVENT [VALUE] [of NODES]`, or `NODE EVENT [VALUE]`
    - `NODE`, which matches any change of that node's role or leader
    """
    if is_node_id(line.next):
        return _pattern_of_node(line, line.take(""))
    first = line.take("a pattern such as 'role leader' or 'RequestVote from n4'")
    start = first.column - 1
    event = _EVENT_ALIASES.get(first.key, first.key)
    if event in EVENT_DESCRIPTIONS or event in _SHORTHANDS:
        what, value = _SHORTHANDS.get(event) or (event, _parse_event_value(line, event))
        of = read_targets(line) if line.skip("of") else ()
        return Pattern(text=_pattern_text(line, start), what=what, value=value, of=of)
    if first.key not in (MESSAGE, *_KINDS):
        raise invalid_word(first, "a message type or an event", (*MESSAGE_KINDS, MESSAGE, *EVENT_NAMES))
    sender = read_targets(line) if line.skip("from") else ()
    receiver = read_targets(line) if line.skip("to") else ()
    sender = sender or (read_targets(line) if line.skip("from") else ())
    lost = line.skip("lost", "dropped")
    conditions = tuple(_conditions(line)) if line.skip("with") else ()
    return Pattern(
        text=_pattern_text(line, start),
        what=MESSAGE,
        kinds=(_KINDS[first.key],) if first.key in _KINDS else (),
        sender=sender,
        receiver=receiver,
        lost=lost,
        conditions=conditions,
    )


def _pattern_of_node(line: WordReader, node: Word) -> Pattern:
    """Parse a pattern that starts with a node: `n4`, `n4 candidate`."""
    if line.next not in (*EVENT_DESCRIPTIONS, *_EVENT_ALIASES, *_SHORTHANDS):
        return Pattern(text=node.text, what=BECOMES, of=(node.key,))
    return replace(read_pattern(line), text=_pattern_text(line, node.column - 1), of=(node.key,))


def _pattern_text(line: WordReader, start: int) -> str:
    return " ".join(line.text[start:].split())


def _parse_event_value(line: WordReader, event: str) -> str:
    if line.next in ("", "of"):
        return ""
    if event in _EVENTS_WITH_KEYS:
        return line.take("a key").text
    if event not in _EVENT_VALUES:
        return ""
    names = _EVENT_VALUES[event]
    word = line.take("a value")
    if names and word.key not in names:
        raise invalid_word(word, f"a role ({', '.join(names)})", names)
    if not names and not NUMBER.match(word.text.lstrip("#")):
        raise invalid_word(word, "a number")
    return word.key.lstrip("#")


def read_targets(line: WordReader) -> Targets:
    """Parse a list of nodes or roles: `n1,n3`, `leader`, `followers`."""
    word = line.take("a node, leader or followers")
    atoms = tuple(word.key.split(","))
    for atom in atoms:
        if atom not in ROLES and not is_node_id(atom):
            raise invalid_word(Word(atom, word.column), "a node, leader or followers", ROLES)
    return atoms


def _conditions(line: WordReader) -> list[Condition]:
    """Parse conditions such as `term > 1 and granted = yes`. Spaces around an operator are optional."""
    conditions = []
    while True:
        word = line.take("a field such as term")
        pieces = [piece for piece in _OPERATOR.split(word.text) if piece]
        while len(pieces) < 3:
            pieces += [piece for piece in _OPERATOR.split(line.take("a comparison such as '> 1'").text) if piece]
        field, operator, value, *more = pieces
        if field not in MESSAGE_FIELDS:
            raise invalid_word(Word(field, word.column), "a message field", MESSAGE_FIELDS)
        if more or operator not in OPERATORS or not (value in _BOOLEANS or NUMBER.match(value)):
            raise invalid_word(Word(" ".join(pieces), word.column), "a comparison such as 'term > 1'")
        conditions.append(Condition(field, operator, _BOOLEANS[value] if value in _BOOLEANS else int(value)))
        if not line.skip("and"):
            return conditions
