"""One record of a history as every format tells it, and the one error of all formats.

Law 1: a format loses nothing and judges nothing: which operations there are and what they mean is `cluster.check.operations`' matter.
Law 2: what is malformed is refused with the line and the reason; a history with a hole proves nothing.
Law 3: what is no operation is passed over for a reason that is counted (`SkipReasons`), never in silence.
"""

from __future__ import annotations

import re
from collections import Counter
from typing import Any

import msgspec

from cluster.check.formats.edn import Keyword, Symbol, edn_text
from cluster.core.errors import FaultlineError
from cluster.text.input_limits import NUMBER_DIGITS_MAX

KINDS = ("invoke", "ok", "fail", "info")
NEMESIS = "nemesis"
_WHOLE_NUMBER_BOUND = 10**NUMBER_DIGITS_MAX
# A line that is for people only, in a format that has no comments of its own.
REMARK = re.compile(r"(?://|;|#(?=[\s!#]))[^\n]*")
# Why something is passed over, in the plural -> how often.
SkipReasons = Counter[str]


class Malformed(FaultlineError):
    """`line` of the history cannot be what it claims to be."""

    def __init__(self, line: int, reason: str) -> None:
        super().__init__(f"line {line}: {reason}")
        self.line = line
        self.reason = reason


class MissingValue(msgspec.Struct, frozen=True):
    """The value of a record that has none where it could be expected: `instead` names what it has."""

    instead: str


class HistoryEntry(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """`value` and `key` are plain values (see `edn`); `key` is None when the record names none.

    `process` is None for what no client did: only a `reset`, which empties the store, is told to the judge. `time_ns` and `index` where
    the format tells them.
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


def name_of(value: Any) -> str:
    """A keyword, symbol or string as a plain word; "" for anything else."""
    if type(value) is str:
        return value
    match value:
        case str():
            return value
        case Keyword(name=name) | Symbol(name=name):
            return name
    return ""


def kind_of(value: Any, line: int) -> str:
    """One of `KINDS`, in any letter case. Raises `Malformed`."""
    name = name_of(value).strip(" :").lower()
    for kind in KINDS:
        if kind == name:
            return kind
    raise Malformed(
        line, f"unknown type {name!r}: expected one of {', '.join(KINDS)}" if name else "record has no `type`"
    )


def process_of(value: Any, line: int) -> str:
    """The name of a client or of the nemesis: a number or a word. Raises `Malformed`."""
    name = name_of(value).strip(" :")
    if name:
        return NEMESIS if name.lower() == NEMESIS else name
    try:
        number = whole_of(value, "process", line)
    except Malformed:
        number = None
    if number is None:
        raise Malformed(line, "`process` must be a number or a name")
    return str(number)


def whole_of(value: Any, what: str, line: int, otherwise: str = "") -> int | None:
    """A whole number, also one that is written as text, or nothing. Raises `Malformed`; `otherwise` says what to do then."""
    if value is None or (type(value) is int and abs(value) < _WHOLE_NUMBER_BOUND):
        return value
    is_digits = isinstance(value, str) and value.strip().isdecimal()
    if is_digits or type(value) is int or (isinstance(value, float) and value.is_integer()):
        if len(value.strip()) > NUMBER_DIGITS_MAX if is_digits else abs(value) >= _WHOLE_NUMBER_BOUND:
            raise Malformed(line, f"{what} has more than {NUMBER_DIGITS_MAX} digits")
        return int(value)
    raise Malformed(line, f"{what} is not an integer: {edn_text(value)[:40]}{otherwise}")
