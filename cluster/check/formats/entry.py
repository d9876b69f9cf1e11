"""Defines `HistoryEntry`, the parse error `Malformed`, and the field parsers that all history formats share.

Invariants:
- Parsers only convert records to entries. `cluster.check.operations` pairs the entries and interprets their values.
- Malformed input is rejected with its line and a reason, because an incomplete history proves nothing.
- Skipped input is counted by reason in `SkipReasons`, never dropped silently.
"""

import re
from collections import Counter
from typing import Any

import msgspec

from cluster.check.formats.edn import Keyword, Symbol, edn_text
from cluster.core.errors import LineError
from cluster.text.input_limits import NUMBER_DIGITS_MAX

KINDS = ("invoke", "ok", "fail", "info")
NEMESIS = "nemesis"  # Jepsen's name for the process that injects faults
_INTEGER_BOUND = 10**NUMBER_DIGITS_MAX
# A comment line in a format that has no comment syntax of its own.
COMMENT = re.compile(r"(?://|;|#(?=[\s!#]))[^\n]*")
# Counts of skipped input, by reason. A reason is a plural noun phrase, such as "lines of comment".
SkipReasons = Counter[str]


class Malformed(LineError):
    """The history is invalid at `line`."""


class MissingValue(msgspec.Struct, frozen=True):
    """A placeholder for a missing `value` field. `candidate_field` names an unknown field that may hold the value."""

    candidate_field: str


class HistoryEntry(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The invocation or the completion of one operation. Fields that the record lacks keep their defaults.

    `value` and `key` hold the types that the `edn` parser produces, such as `Keyword`.

    Attributes:
        line: The line in the history file.
        kind: One of `KINDS`.
        process: The client. None only if `f` is "reset", which records that the store was emptied.
        f: The operation name, such as "read" or "put".
        index: The record's own sequence number, by which the `order` module sorts the entries.
        is_final: Whether the record is marked as a final read, which must show the converged state.
    """

    line: int
    kind: str
    process: str | None
    f: str
    value: Any = None
    key: Any = None
    index: int | None = None
    time_ns: int | None = None
    node: str = ""
    error: str = ""
    is_final: bool = False


def extract_name(value: Any) -> str:
    """Return the name of a keyword or symbol, a string itself, or "" for any other value."""
    if type(value) is str:
        return value
    match value:
        case str():
            return value
        case Keyword(name=name) | Symbol(name=name):
            return name
    return ""


def parse_kind(value: Any, line: int) -> str:
    """Parse a record type, ignoring case. Raise `Malformed` if it is not one of `KINDS`."""
    name = extract_name(value).strip(" :").lower()
    for kind in KINDS:
        if kind == name:
            return kind
    raise Malformed(
        line, f"unknown type {name!r}: expected one of {', '.join(KINDS)}" if name else "record has no `type`"
    )


def parse_process(value: Any, line: int) -> str:
    """Parse a process ID into a string. Raise `Malformed` if it is neither an integer nor a name."""
    name = extract_name(value).strip(" :")
    if name:
        return NEMESIS if name.lower() == NEMESIS else name
    try:
        number = parse_integer(value, "process", line)
    except Malformed:
        number = None
    if number is None:
        raise Malformed(line, "`process` must be a number or a name")
    return str(number)


def parse_integer(value: Any, field_name: str, line: int, hint: str = "") -> int | None:
    """Parse an optional integer, which may be a string.

    Raise `Malformed` if it has too many digits or is not an integer. `hint` is appended to the error for a non-integer.
    """
    if value is None or (type(value) is int and abs(value) < _INTEGER_BOUND):
        return value
    is_digits = isinstance(value, str) and value.strip().isdecimal()
    if is_digits or type(value) is int or (isinstance(value, float) and value.is_integer()):
        if len(value.strip()) > NUMBER_DIGITS_MAX if is_digits else abs(value) >= _INTEGER_BOUND:
            raise Malformed(line, f"{field_name} has more than {NUMBER_DIGITS_MAX} digits")
        return int(value)
    raise Malformed(line, f"{field_name} is not an integer: {edn_text(value)[:40]}{hint}")
