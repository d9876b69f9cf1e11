"""Decodes a sequence of JSON values strictly, with size limits and with line numbers in its errors.

A history can also be written in EDN. So that the checkers need not know the format, JSON values are converted to match
decoded EDN values:
- An array becomes a tuple.
- A key of a nested object keeps its quotes: the key `"a"` becomes the Python string `'"a"'`.
"""

import json
import re
from collections import Counter
from collections.abc import Iterator
from typing import Any

import msgspec

from cluster.check.formats.edn import BLANK, DEPTH_MAX, NUMBER_TOO_LONG, RECORD_TOO_LONG, edn_text
from cluster.check.formats.entry import COMMENT, Malformed, SkipReasons
from cluster.core.errors import UNDECODABLE
from cluster.text.input_limits import HISTORY_RECORD_CHARS_MAX, HISTORY_VALUE_DIGITS_MAX

_TYPES_TO_CONVERT: frozenset[type] = frozenset((list, dict, float))  # a float is only checked for overflow
_BLANKS = re.compile(f"[{BLANK}]*")
_TRAILING_COMMA = re.compile(r",\s*([]}])")
_UNEXPECTED_WORD = re.compile(r"[^\s\"',:;{}\[\]]{1,40}|.", re.DOTALL)  # the token at a parse error
_QUOTES = "'\u2018\u2019\u201c\u201d\u201e"


def convert_fields(record: Any, line_number: int, types_to_convert: frozenset[type] = _TYPES_TO_CONVERT) -> Any:
    """Convert the field values of a JSON object in place to match decoded EDN, and return the object."""
    if type(record) is dict:
        for name, value in record.items():
            if type(value) in types_to_convert:
                record[name] = _convert_value(value, line_number)
    return record


def _convert_value(value: Any, line_number: int, depth: int = 0) -> Any:
    """Convert a JSON value to match decoded EDN. Raise `Malformed` for deep nesting, invalid Unicode or infinity."""
    if depth > DEPTH_MAX:
        raise Malformed(line_number, f"value is nested deeper than {DEPTH_MAX} levels")
    if isinstance(value, str):
        if not value.isascii() and any("\ud800" <= character <= "\udfff" for character in value):
            raise Malformed(line_number, "unpaired surrogate in a string")
    elif isinstance(value, list):
        return tuple(_convert_value(item, line_number, depth + 1) for item in value)
    elif isinstance(value, dict):
        return {edn_text(key): _convert_value(item, line_number, depth + 1) for key, item in value.items()}
    elif isinstance(value, float) and abs(value) == float("inf"):
        raise Malformed(line_number, "number out of range")
    return value


def _object_without_duplicates(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        counts = Counter(name for name, _ in pairs)
        raise ValueError(f"duplicate field {next(name for name in counts if counts[name] > 1)!r}")
    return found


def _reject_constant(name: str) -> None:
    raise ValueError(f"{name} is not a valid number")


def _parse_bounded_int(digits: str) -> int:
    if len(digits) > HISTORY_VALUE_DIGITS_MAX:
        raise ValueError(NUMBER_TOO_LONG)
    return int(digits)


_decode_strict = json.JSONDecoder(
    object_pairs_hook=_object_without_duplicates, parse_constant=_reject_constant, parse_int=_parse_bounded_int
).raw_decode


class _BoundedDecoder:
    """Decodes values from a sliding window of the text, so that an oversized record is rejected before it is built."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._window = ""
        self._start = 0

    def decode(self, offset: int, line_number: int) -> tuple[Any, int]:
        """Return the value at `offset` and its end offset. Raise `Malformed` if it is invalid or too long."""
        if not self._window or offset - self._start >= HISTORY_RECORD_CHARS_MAX:
            self._start = offset
            self._window = self._text[offset : offset + 2 * HISTORY_RECORD_CHARS_MAX]
        window_offset = offset - self._start
        try:
            value, end = _decode_strict(self._window, window_offset)
        except json.JSONDecodeError as error:
            stopped = len(self._window) if error.msg.startswith("Unterminated") else error.pos
            if stopped - window_offset > HISTORY_RECORD_CHARS_MAX:
                raise Malformed(line_number, RECORD_TOO_LONG) from None
            raise _build_syntax_error(self._window, window_offset, line_number, error) from None
        except ValueError as error:
            raise Malformed(line_number, f"invalid JSON: {error}") from None
        except RecursionError:
            raise Malformed(line_number, f"value is nested deeper than {DEPTH_MAX} levels") from None
        if end - window_offset > HISTORY_RECORD_CHARS_MAX:
            raise Malformed(line_number, RECORD_TOO_LONG)
        return value, self._start + end


_decode_fast = msgspec.json.Decoder().decode


def _decode_single_line(text: str) -> dict[str, Any] | None:
    """Decode a record that fills one line. Return None to fall back to the slower `_BoundedDecoder`."""
    try:
        found: dict[str, Any] = _decode_fast(text)
        # This decoder is four times faster but accepts duplicate fields, so require exactly one colon per field.
        if text.count(":") != len(found):
            return None
        if "[" in text:
            for name, value in found.items():
                if type(value) is list:
                    found[name] = _convert_value(value, 0)
    except (*UNDECODABLE, RecursionError, Malformed):
        return None
    return found


def decode_values(text: str, skipped: SkipReasons, offset: int = 0, line_number: int = 1) -> Iterator[tuple[Any, int]]:
    """Yield each value from `offset` on, with its line number. Raise `Malformed` for invalid JSON.

    The items of a top-level array are yielded individually. Comments are ignored, and counted in `skipped`.
    """
    # Only an escape can produce an unpaired surrogate.
    types_to_convert = _TYPES_TO_CONVERT | {str} if "\\ud" in text or "\\uD" in text else _TYPES_TO_CONVERT
    began = offset
    array_line_number = 0  # the line of the unclosed top-level array, if any
    decoder = _BoundedDecoder(text)
    line_end = -1
    while True:
        if not text.startswith("\n{", offset):
            offset = _BLANKS.match(text, offset).end()  # type: ignore[union-attr]  # it matches everywhere
        else:
            offset += 1
        line_number += text.count("\n", began, offset)
        began = offset
        if offset == len(text):
            break
        if text[offset] != "{":
            comment = COMMENT.match(text, offset)
            if comment:
                offset = comment.end()
                skipped["lines of comment"] += 1
                continue
            if text[offset] == ("]" if array_line_number else "["):
                array_line_number = 0 if array_line_number else line_number
                offset = offset + 1
                continue
        if offset > line_end:  # once per line: a whole history may be on one line
            line_end = text.find("\n", offset)
            line_end = len(text) if line_end < 0 else line_end
            is_short = line_end - offset <= HISTORY_RECORD_CHARS_MAX
            found = (
                _decode_single_line(text[offset:line_end])
                if is_short and text.endswith("}", offset, line_end)
                else None
            )
            if found is not None:
                yield found, line_number
                offset = line_end
                continue
        value, offset = decoder.decode(offset, line_number)
        yield convert_fields(value, line_number, types_to_convert), line_number
    if array_line_number:
        raise Malformed(array_line_number, "invalid JSON: '[' is never closed")


def _build_syntax_error(text: str, offset: int, line_number: int, error: json.JSONDecodeError) -> Malformed:
    """Describe a JSON syntax error. A missing token is reported on the line of the token before it."""
    if closed := _TRAILING_COMMA.match(text, error.pos):
        return Malformed(
            line_number + text.count("\n", offset, error.pos), f"invalid JSON: trailing comma before {closed[1]}"
        )
    error_offset = len(text[offset : error.pos].rstrip())
    found = _UNEXPECTED_WORD.match(text, error.pos)
    reason = error.msg.removesuffix(" at").removesuffix(" starting")  # allow(prose): the json module's error text
    if found is None:
        reason += " at the end of the file"
    elif found[0][0] in _QUOTES:
        reason += f": strings need double quotes, not {found[0][0]}"
    elif found[0][0] != '"':
        separator = ", not" if reason.startswith("Expecting") else ":"
        token = found[0] if found[0].isprintable() else ascii(found[0])
        reason += f"{separator} {token}"
    return Malformed(line_number + text.count("\n", offset, offset + error_offset), f"invalid JSON: {reason}")
