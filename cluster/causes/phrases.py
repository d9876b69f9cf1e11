"""What can be looked for, in words: `role leader of n4`, `RequestVote from n4 lost`, `commit 21`.

Law 1: a role, an election and the names that etcd has for messages are understood as well: nobody should have to guess ours.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from cluster.causes.patterns import BECOMES, DEEDS, MESSAGE, OPERATORS, PARTITION, Condition, Pattern, Targets
from cluster.commands.words import Word, missing, wrong
from cluster.core.errors import UsageError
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
NODE = re.compile(r"n[1-9][0-9]{0,2}\Z")
ROLES: Final = ("leader", "followers")
_DEEDS_WITH_KEYS = ("get", "put", "cas")
_VALUES_OF_DEEDS = {"role": ("leader", "candidate", "precandidate", "follower"), "term": (), "commit": (), "fault": ()}
_SIGNS = re.compile(r"([!<>]=|[=<>])")
_YES = {"yes": 1, "no": 0, "true": 1, "false": 0}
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
EVENT_NAMES: Final = (*(_DISPLAY_NAMES.get(name, name) for name in DEEDS), *_SHORTHANDS)


class WordReader:
    """The rest of a line, read from left to right."""

    def __init__(self, text: str, words: Sequence[Word]) -> None:
        self.text = text
        self._words = list(words)

    @property
    def next(self) -> str:
        """The key of the next word; "" at the end."""
        return self._words[0].key if self._words else ""

    @property
    def after(self) -> str:
        """The key of the word behind the next one."""
        return self._words[1].key if len(self._words) > 1 else ""

    def take(self, expected: str) -> Word:
        if not self._words:
            raise missing(self.text, expected)
        return self._words.pop(0)

    def skip(self, *keys: str) -> bool:
        """Take the next word if it is one of these."""
        if self.next in keys:
            self._words.pop(0)
            return True
        return False

    def rest(self) -> str:
        """All that is left, as it was written."""
        if not self._words:
            return ""
        found = self.text[self._words[0].column - 1 :].strip()
        self._words = []
        return found

    def end(self) -> None:
        if self._words:
            raise UsageError(f"column {self._words[0].column}: unexpected argument {self._words[0].text!r}")


def pattern_in(line: WordReader) -> Pattern:
    """`KIND from T to T lost with FIELD > 1 and …`, `DEED VALUE of T`, or that with the node first; a node alone: what becomes of it."""
    if NODE.match(line.next):
        return _pattern_of_node(line, line.take(""))
    first = line.take("a pattern such as 'role leader' or 'RequestVote from n4'")
    begins = first.column - 1
    event = _EVENT_ALIASES.get(first.key, first.key)
    if event in DEEDS or event in _SHORTHANDS:
        what, value = _SHORTHANDS.get(event) or (event, _value_of_deed(line, event))
        of = targets_in(line) if line.skip("of") else ()
        return Pattern(text=_pattern_text(line, begins), what=what, value=value, of=of)
    if first.key not in (MESSAGE, *_KINDS):
        raise wrong(first, "a message type or an event", (*MESSAGE_KINDS, MESSAGE, *EVENT_NAMES))
    sender = targets_in(line) if line.skip("from") else ()
    receiver = targets_in(line) if line.skip("to") else ()
    sender = sender or (targets_in(line) if line.skip("from") else ())
    lost = line.skip("lost", "dropped")
    conditions = tuple(_conditions(line)) if line.skip("with") else ()
    return Pattern(
        text=_pattern_text(line, begins),
        what=MESSAGE,
        kinds=(_KINDS[first.key],) if first.key in _KINDS else (),
        sender=sender,
        receiver=receiver,
        lost=lost,
        conditions=conditions,
    )


def _pattern_of_node(line: WordReader, node: Word) -> Pattern:
    """`n4`, `n4 candidate`."""
    if line.next not in (*DEEDS, *_EVENT_ALIASES, *_SHORTHANDS):
        return Pattern(text=node.text, what=BECOMES, of=(node.key,))
    return replace(pattern_in(line), text=_pattern_text(line, node.column - 1), of=(node.key,))


def _pattern_text(line: WordReader, begins: int) -> str:
    return " ".join(line.text[begins:].split())


def _value_of_deed(line: WordReader, deed: str) -> str:
    if line.next in ("", "of"):
        return ""
    if deed in _DEEDS_WITH_KEYS:
        return line.take("a key").text
    if deed not in _VALUES_OF_DEEDS:
        return ""
    names = _VALUES_OF_DEEDS[deed]
    word = line.take("a value")
    if names and word.key not in names:
        raise wrong(word, f"a role ({', '.join(names)})", names)
    if not names and not NUMBER.match(word.text.lstrip("#")):
        raise wrong(word, "a number")
    return word.key.lstrip("#")


def targets_in(line: WordReader) -> Targets:
    """`n1,n3`, `leader`, `followers`."""
    word = line.take("a node, leader or followers")
    atoms = tuple(word.key.split(","))
    for atom in atoms:
        if atom not in ROLES and not NODE.match(atom):
            raise wrong(Word(atom, word.column), "a node, leader or followers", ROLES)
    return atoms


def _conditions(line: WordReader) -> list[Condition]:
    """`term > 1 and granted = yes`, with or without blanks."""
    found = []
    while True:
        at = line.take("a field such as term")
        pieces = [piece for piece in _SIGNS.split(at.text) if piece]
        while len(pieces) < 3:
            pieces += [piece for piece in _SIGNS.split(line.take("a comparison such as '> 1'").text) if piece]
        field, sign, value, *more = pieces
        if field not in MESSAGE_FIELDS:
            raise wrong(Word(field, at.column), "a message field", MESSAGE_FIELDS)
        if more or sign not in OPERATORS or not (value in _YES or NUMBER.match(value)):
            raise wrong(Word(" ".join(pieces), at.column), "a comparison such as 'term > 1'")
        found.append(Condition(field, sign, _YES[value] if value in _YES else int(value)))
        if not line.skip("and"):
            return found
