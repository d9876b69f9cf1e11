"""TOML and JSON parsing with limits on nesting, item count and numbers.

The limits are checked by a linear scan before the parser runs. `tomllib` recurses on nested values and needs quadratic
time and memory for a dotted key, and a JSON document of tiny containers grows more than twentyfold when it is decoded.
"""

import re
from collections.abc import Iterator
from itertools import accumulate
from typing import Any
lazy import tomllib  # node processes import this module, and read no TOML

import msgspec

from cluster.core.errors import UNDECODABLE, UsageError
from cluster.text.input_limits import JSON_ITEMS_MAX, NESTING_MAX, NUMBER_DIGITS_MAX, TOML_ITEMS_MAX, TOML_KEY_CHARS_MAX

_TOO_DEEP = f"a value is nested deeper than the limit of {NESTING_MAX} levels"
_TOO_MANY_DIGITS = f"a number exceeds the limit of {NUMBER_DIGITS_MAX} digits"
_UNUSUAL_CHARACTER = r"[^\t\r -~]"
_UNUSUAL_CHARACTERS_SHOWN_MAX = 10  # a line of Chinese text has dozens
_JSON_ERROR_OFFSET = re.compile(r" \(byte (\d+)\)\Z")  # allow(prose): msgspec's error text
_JSON_TRUNCATED = "Input data was truncated"

# Closing quotes are optional so that an unterminated string is scanned once; the parser reports it.
_TOML_LEXEME = (
    r'(?P<string>"""(?>[^"\\]++|\\.|"(?!""))*+"{0,5}'
    r"|'''(?>[^']++|'(?!''))*+'{0,5}"
    r'|"(?>[^"\\\n]++|\\.)*+"?'
    r"|'[^'\n]*+'?)"
    r"|(?P<comment>#[^\n]*+)|(?P<word>[\w+-]++)|(?P<dot>\.)"
    r"|(?P<open>[\[{])|(?P<close>[\]}])|(?P<newline>\n)|(?P<other>[^ \t])"
)
_JSON_STRING = rb'"(?>[^"\\]++|\\.)*+"?'
# A number that may be too large: it has a positive exponent or too many digits.
_JSON_NUMBER_CANDIDATE = rb"(?<![\d.])\d++(?>\.\d++)?+[eE]\+?\d++|(?<![\d.])\d{%d,}+" % (NUMBER_DIGITS_MAX + 1)
_NON_STRUCTURAL_BYTES = bytes(byte for byte in range(256) if byte not in b'[]{},"')
_DEPTH_CHANGE = {ord("["): 1, ord("{"): 1, ord("]"): -1, ord("}"): -1}


class DocumentError(UsageError):
    """A document is malformed or exceeds a limit. `line` counts from 1, and is 0 if the position is unknown."""

    def __init__(self, line: int, reason: str) -> None:
        super().__init__(f"line {line}: {reason}" if line else reason)
        self.line = line
        self.reason = reason

    def location(self, name: str) -> str:
        """Return "NAME:LINE", or just the name if the line is unknown."""
        return f"{name}:{self.line}" if self.line else name


class TomlSyntaxError(DocumentError):
    """The text is not TOML. If it ends inside a value, `column` is 0 and `line` is where that statement starts.

    `hint` lists the characters of that line that are not plain ASCII, or is "". `reason` ends with it.
    """

    def __init__(self, line: int, column: int, reason: str, hint: str) -> None:
        super().__init__(line, reason + hint)
        self.column = column
        self.hint = hint


def has_toml_suffix(name: str) -> bool:
    return name.lower().endswith(".toml")


def parse_toml(text: str) -> dict[str, Any]:
    """Parse a TOML document. Raise `DocumentError` if it is malformed or exceeds a limit."""
    last_statement_line = _scan_toml(text)
    try:
        document = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        is_at_end = error.pos >= len(error.doc)
        line, column = (last_statement_line, 0) if is_at_end else (error.lineno, error.colno)
        hint = _list_unusual_characters(text, line)
        raise TomlSyntaxError(line, column, error.msg, hint) from None
    _check_key_lengths(document, "")
    return document


def _list_unusual_characters(text: str, line: int) -> str:
    """Return a hint that reveals a curly quote or an invisible character. The whole line could hold a secret."""
    found = re.findall(_UNUSUAL_CHARACTER, text.split("\n", line)[line - 1])
    if not found:
        return ""
    distinct = "".join(dict.fromkeys(found))
    return f"; not plain ASCII in this line: {distinct[:_UNUSUAL_CHARACTERS_SHOWN_MAX]!r}"


def _check_key_lengths(value: object, path: str) -> None:
    """Validators build the full path of every key, so a long table name would multiply the size of the document."""
    if len(path) > TOML_KEY_CHARS_MAX:
        raise DocumentError(0, f"the key {path[:30]!r}… exceeds the limit of {TOML_KEY_CHARS_MAX} characters")
    if isinstance(value, dict):
        for key, item in value.items():
            _check_key_lengths(item, f"{path}.{key}" if path else key)
    elif isinstance(value, list):
        for item in value:
            _check_key_lengths(item, path)


def _toml_tokens(text: str) -> Iterator[tuple[str, str, int]]:
    """Yield the kind, text and line of each token."""
    line = 1
    for token in re.finditer(_TOML_LEXEME, text, re.DOTALL):
        yield token.lastgroup or "", token[0], line
        line += token[0].count("\n")


def _scan_toml(text: str) -> int:
    """Check the limits, and return the line on which the last statement starts."""
    depth = 0
    dots = 0
    items = 0
    statement_line = 1
    previous = "newline"
    for kind, token, line in _toml_tokens(text):
        if previous == "newline" and depth == 0 and kind not in ("newline", "comment"):
            statement_line = line
        depth = max(0, depth + (kind == "open") - (kind == "close"))
        dots = dots + (kind == "dot") if kind in ("dot", "word", "string") else 0
        items += kind in ("word", "string", "open")
        if depth + dots > NESTING_MAX:
            raise DocumentError(line, _TOO_DEEP)
        if items > TOML_ITEMS_MAX:
            raise DocumentError(line, f"the file exceeds the limit of {TOML_ITEMS_MAX:,} keys and values")
        if (
            kind == "word"
            and previous != "dot"
            and token[0] in "+-0123456789"
            and len(token.lstrip("+-")) > NUMBER_DIGITS_MAX
        ):
            raise DocumentError(line, _TOO_MANY_DIGITS)
        previous = kind
    return statement_line


def decode_json[T](text: str, kind: type[T]) -> T:
    """Decode one JSON document as `kind`. Raise `DocumentError` if it is invalid or exceeds a limit."""
    if not text or text.isspace():
        raise DocumentError(0, "the file is empty")
    data = text.encode()
    check_json_structure(data)
    _check_json_numbers(data)
    try:
        return msgspec.json.decode(data, type=kind)
    except UNDECODABLE as error:
        raise _locate_json_error(str(error), text) from None


def _locate_json_error(message: str, text: str) -> DocumentError:
    if message == _JSON_TRUNCATED:
        return DocumentError(text.rstrip().count("\n") + 1, "unexpected end of file")
    offset = _JSON_ERROR_OFFSET.search(message)
    if offset is None:
        return DocumentError(0, message)
    line = text.encode().count(b"\n", 0, int(offset[1])) + 1
    return DocumentError(line, message[: offset.start()] + _list_unusual_characters(text, line))


def check_json_structure(data: bytes) -> None:
    """Raise `DocumentError` if JSON or JSON Lines data exceeds the limit on nesting or item count."""
    structure = _extract_json_structure(data)
    brackets = structure.replace(b",", b"")
    if brackets.find(b"[" * (NESTING_MAX + 1)) >= 0:
        raise DocumentError(0, _TOO_DEEP)
    if len(structure) - brackets.count(b"]") - brackets.count(b"}") > JSON_ITEMS_MAX:
        raise DocumentError(0, f"the file exceeds the limit of {JSON_ITEMS_MAX:,} values")
    if any(depth > NESTING_MAX for depth in accumulate(map(_DEPTH_CHANGE.__getitem__, brackets))):
        raise DocumentError(0, _TOO_DEEP)


def _extract_json_structure(data: bytes) -> bytes:
    """Return the brackets and commas that are outside strings."""
    unescaped = data.replace(b"\\\\", b"").replace(b'\\"', b"")
    # Removing adjacent quotes drops most strings at once, and keeps every other byte on its side of a string boundary.
    marks = unescaped.translate(None, _NON_STRUCTURAL_BYTES).replace(b'""', b"")
    if marks.count(b'"') > JSON_ITEMS_MAX:
        raise DocumentError(0, f"the file exceeds the limit of {JSON_ITEMS_MAX:,} values")
    return re.sub(rb'"[^"]*+"?', b"", marks)


def _check_json_numbers(data: bytes) -> None:
    for token in re.finditer(b"%s|(%s)" % (_JSON_STRING, _JSON_NUMBER_CANDIDATE), data, re.DOTALL):
        if token[1] and float(token[1]) >= float(10**NUMBER_DIGITS_MAX):
            raise DocumentError(data.count(b"\n", 0, token.start()) + 1, _TOO_MANY_DIGITS)
