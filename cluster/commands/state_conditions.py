"""Conditions on the state that a user-supplied node reports, for searches and breakpoints.

    total           The field changes
    term 4          The same as `term = 4`. For a list, `suspects n3` means that it contains n3
    total >= 7      The comparison becomes true
    commit 21       The same as `commit >= 21`
    vote, truncate  The node votes, or deletes log entries
    log, log 7      The node writes or deletes log entries, or writes entry 7

Field names and values are compared without regard to case.
"""

import operator
import re
from collections.abc import Collection, Mapping
from decimal import Decimal
from typing import Final

import msgspec

from cluster.commands.words import ParseError, Word, did_you_mean, invalid_word
from cluster.core.errors import UsageError

UNKNOWN: Final = "unknown"  # the value of a field that a node has not reported
FieldValue = int | str | None
FieldChanges = Mapping[str, tuple[FieldValue, FieldValue]]  # the old and new values, by lower-case name

VOTE: Final = "vote"  # its value is the candidate
TRUNCATE: Final = "truncate"  # its value is the first deleted index
LOG: Final = "log"  # its values are the last index that a change left alone, and the last index
OWN_ROLE: Final = ":role"  # the node's word, such as "primary", under a key that no field can have
_RAFT_ROLES: Final = ("leader", "follower", "candidate", "learner")
# The field that a node must report for each word that is not itself a field.
FIELD_BY_KEYWORD: Final = {
    VOTE: "voted_for",
    TRUNCATE: "last_index",
    LOG: "last_index",
    "leader": "role",
    "candidate": "role",
    "election": "role",
}
_NUMERIC_FIELDS: Final = ("term", "commit", "last_index", TRUNCATE, LOG)
_ORDERINGS: Final = {"<": operator.lt, ">": operator.gt, "<=": operator.le, ">=": operator.ge}
_CONDITION: Final = re.compile(r"([^\s=!<>]+)\s*([!<>]=|[=<>]|)\s*([^\s=!<>]*)")
_OPERATOR: Final = re.compile(r"!=|[=<>]")
_NUMBER: Final = re.compile(r"-?[0-9]+(\.[0-9]+)?")
_LIST_ITEM: Final = re.compile(r'[^\s\[\],"]+')


class StateCondition(msgspec.Struct, frozen=True):
    """A comparison with a field. Without `operator`, any change of the field matches."""

    field: str
    operator: str = ""
    value: str = ""

    @property
    def text(self) -> str:
        return f"{self.field} {self.operator} {self.value}".strip()

    def matches(self, changes: FieldChanges) -> bool:
        """Check whether the changes of one step make the condition true."""
        field = self.field
        if field == "role" and self.value not in _RAFT_ROLES and OWN_ROLE in changes:
            field = OWN_ROLE
        if field not in changes:
            return False
        before, after = changes[field]
        if not self.operator:
            return before != after
        return self._holds(after) and not self._holds(before)

    def _holds(self, value: FieldValue) -> bool:
        text = "null" if value is None else str(value).lower()
        if self.operator in _ORDERINGS:
            return bool(_NUMBER.fullmatch(text) and _ORDERINGS[self.operator](Decimal(text), Decimal(self.value)))
        is_equal = self.value in (text, *(_LIST_ITEM.findall(text) if text.startswith("[") else ()))
        return is_equal if self.operator == "=" else not is_equal and text != UNKNOWN

    def check_field(self, known_fields: Collection[str]) -> None:
        """Raise `UsageError` unless the condition's field is among `known_fields`."""
        if not includes_field(known_fields, self.field):
            name = {TRUNCATE: "log", VOTE: "voted_for"}.get(self.field, self.field)
            raise UsageError(
                f"no node has reported the field {name!r}{did_you_mean(name, known_fields)}; "
                f"the known fields are {', '.join(sorted(known_fields))}"
            )


def includes_field(fields: Collection[str], word: str) -> bool:
    """Return whether `word` is one of `fields`, or a keyword such as `vote` for which they suffice."""
    return word in fields or FIELD_BY_KEYWORD.get(word) in fields


def has_comparison(text: str) -> bool:
    return _OPERATOR.search(text) is not None


def parse_state_condition(words: Word) -> StateCondition:
    """Parse a condition. `words` holds its whole text."""
    match = _CONDITION.fullmatch(words.key)
    if match is None or (match[2] and not match[3]):
        raise invalid_word(words, "a condition such as 'role leader' or 'term > 3'")
    field, comparison, value = match[1], match[2], match[3].strip('"')
    if not value and FIELD_BY_KEYWORD.get(field) == "role":
        return StateCondition("role", "=", "candidate" if field == "election" else field)
    needs_number = comparison in _ORDERINGS or (field in _NUMERIC_FIELDS and value not in ("", UNKNOWN))
    if needs_number and not _NUMBER.fullmatch(value):
        raise ParseError(words.column + match.start(3), f"invalid argument {value!r}: expected a number")
    if value and not comparison:
        comparison = ">=" if field in ("commit", LOG) else "="
    return StateCondition(field, comparison, value)
