"""Rejects histories that represent (spell) one key or value in two ways, before linearizability is checked.

For example, a client writes 1 and reads "1", or clients differ in whitespace or Unicode normalization. The
checker would treat the spellings as different, and report a false violation or split one key in two.

Exception: if clients wrote both spellings of a value, they are two distinct values. Letter case is significant: reading
"Red" after writing "red" is a violation, not a spelling difference.
"""

import json
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from unicodedata import normalize

from cluster.check.formats.edn import INVISIBLE_CHARS
from cluster.check.formats.entry import Malformed
from cluster.check.operations import Operation

_WORDS_FOR_ABSENT = ("nil", "null", "none", "undefined")
_SAME_REPRESENTATION_HINT = "; use the same representation for both"
_QUOTING_HINT = ": quoted and unquoted values are different"
_NUMBER = re.compile(r"[+-]?[0-9][0-9A-Fa-fx_.,'’ ]*")
_THOUSANDS_SEPARATOR = re.compile(r"(?<=[0-9])[_.,'’ ](?=(?:[0-9]{3})+(?![0-9]))")


def reject_mixed_spellings(by_key: Mapping[str, list[Operation]]) -> None:
    """Raise `Malformed` if a key or value is spelled in two ways. The error gives the line number of each spelling.

    Also reject a word such as "null" or "none" that was observed but never written, since it probably means absent.
    If a key has `append` operations, only its name is checked, not its values.
    """
    names: dict[str, Operation] = {}
    for key, operations in by_key.items():
        first = names.setdefault(_visible_text(key), operations[0])
        if first.key != key:
            problem = f"this {operations[0].name} has key {key}, but line {first.line} has key {first.key}"
            raise Malformed(operations[0].line, problem + _spelling_advice(key, first.key))
        if not any(o.f == "append" for o in operations):
            _reject_mixed_values(operations)


def _reject_mixed_values(operations: Iterable[Operation]) -> None:
    written_lines = {o.value: o.line for o in operations if o.f != "read"}
    seen = (
        (o, o.value if o.f == "read" else o.expect) for o in operations if o.outcome == "ok" and o.f in ("read", "cas")
    )
    unwritten = {value: operation for operation, value in seen if value is not None and value not in written_lines}
    if not unwritten:
        return
    written_by_canonical = {_canonical_value(value): value for value in written_lines if value is not None}
    for value, operation in unwritten.items():
        similar = written_by_canonical.get(_canonical_value(value))
        problem = f"this {operation.name} {'returned' if operation.f == 'read' else 'expected'} {value}"
        if similar is not None:
            raise Malformed(
                operation.line,
                f"{problem}, but line {written_lines[similar]} wrote {similar}{_spelling_advice(value, similar)}",
            )
        if _visible_text(value).lower() in _WORDS_FOR_ABSENT:
            raise Malformed(
                operation.line,
                f"{problem}, which is treated as an ordinary value; for an absent key, use nil (null in JSON)",
            )


def _spelling_advice(first: str, second: str) -> str:
    return (_QUOTING_HINT if first.startswith('"') != second.startswith('"') else "") + _SAME_REPRESENTATION_HINT


def _visible_text(text: str) -> str:
    """Return the text without quotes, leading colons and invisible characters."""
    if text.isascii() and text.isalnum():
        return text
    plain = normalize("NFC", INVISIBLE_CHARS.sub(lambda char: " " if char[0].isspace() else "", _unescape(text)))
    return plain.replace('"', "").lstrip(":").strip()


def _canonical_value(value: str) -> str | Decimal:
    """Return a form shared by all spellings, such as `1234`, `"1,234"` and `0x4d2`."""
    text = _visible_text(normalize("NFKC", _unescape(value)))
    if _NUMBER.fullmatch(text):
        with suppress(ValueError, InvalidOperation):
            plain = _THOUSANDS_SEPARATOR.sub("", text).replace(",", ".")
            return Decimal(int(plain, 0) if plain[:2] in ("0x", "0b") else plain)
    return text


def _unescape(text: str) -> str:
    """Decode the escapes that `edn_text` uses for invisible characters."""
    return json.loads(text) if "\\" in text and text[0] == text[-1] == '"' else text
