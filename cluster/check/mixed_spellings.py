"""One value, or one key, that a history writes in two ways: 1 where it was written and "1" where it was read, as clients do it that turn
numbers into text; or with a blank, an accent or a code page that one client has and the other has not.

Law 1: to a judge these are two values: the read would be accused, or the key taken for another one, and both would be wrong. So the history
is refused, with the lines. Where both were written, both are meant.
Law 2: letter case and words are what a value says, and not how it is written: who reads "Red" where "red" was written saw another value.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from unicodedata import normalize

from cluster.check.formats.edn import UNSEEN
from cluster.check.formats.entry import Malformed
from cluster.check.operations import Operation

_WORDS_FOR_ABSENT = ("nil", "null", "none", "undefined")
_WRITE_BOTH_ALIKE = "; use the same representation for both"
_QUOTED = ": quoted and unquoted values are different"
_NUMBER = re.compile(r"[+-]?[0-9][0-9A-Fa-fx_.,'’ ]*")
_THOUSANDS = re.compile(r"(?<=[0-9])[_.,'’ ](?=(?:[0-9]{3})+(?![0-9]))")


def refuse_mixed_spellings(by_key: Mapping[str, list[Operation]]) -> None:
    """Raises `Malformed`."""
    names: dict[str, Operation] = {}
    for key, operations in by_key.items():
        first = names.setdefault(_visible_text(key), operations[0])
        if first.key != key:
            what = f"{operations[0].said} of key {key}, but line {first.line} has key {first.key}"
            raise Malformed(operations[0].line, what + _spelling_advice(key, first.key))
        if not any(o.f == "append" for o in operations):
            _refuse_mixed_values(operations)


def _refuse_mixed_values(operations: Iterable[Operation]) -> None:
    made = {o.value: o.line for o in operations if o.f != "read"}
    seen = (
        (o, o.value if o.f == "read" else o.expect) for o in operations if o.outcome == "ok" and o.f in ("read", "cas")
    )
    strange = {value: operation for operation, value in seen if value is not None and value not in made}
    if not strange:
        return
    meant = {_value_whatever_spelling(value): value for value in made if value is not None}
    for value, operation in strange.items():
        like_it = meant.get(_value_whatever_spelling(value))
        what = f"this {operation.said} {'returned' if operation.f == 'read' else 'expected'} {value}"
        if like_it is not None:
            raise Malformed(
                operation.line, f"{what}, but line {made[like_it]} wrote {like_it}{_spelling_advice(value, like_it)}"
            )
        if _visible_text(value).lower() in _WORDS_FOR_ABSENT:
            raise Malformed(
                operation.line, f"{what}, which is an ordinary value; for an absent key, write nil (null in JSON)"
            )


def _spelling_advice(one: str, other: str) -> str:
    return (_QUOTED if one.startswith('"') != other.startswith('"') else "") + _WRITE_BOTH_ALIKE


def _visible_text(text: str) -> str:
    """What people see of it, without quotes and colons."""
    if text.isascii() and text.isalnum():
        return text
    plain = normalize("NFC", UNSEEN.sub(lambda sign: " " if sign[0].isspace() else "", _unescaped(text)))
    return plain.replace('"', "").lstrip(":").strip()


def _value_whatever_spelling(value: str) -> str | Decimal:
    """The same for every way to write it: `1234`, `"1,234"` and `0x4d2`; `"café"` and what comes of it in the wrong code page."""
    text = _unescaped(value)
    for code_page in () if text.isascii() else ("cp1252", "latin-1"):
        with suppress(UnicodeError):
            text = text.encode(code_page).decode()
            break
    text = _visible_text(normalize("NFKC", text))
    if _NUMBER.fullmatch(text):
        with suppress(ValueError, InvalidOperation):
            plain = _THOUSANDS.sub("", text).replace(",", ".")
            return Decimal(int(plain, 0) if plain[:2] in ("0x", "0b") else plain)
    return text


def _unescaped(text: str) -> str:
    """Signs that nobody sees are written as escapes."""
    return json.loads(text) if "\\" in text and text[0] == text[-1] == '"' else text
