"""A parser and canonical printer for EDN, the Clojure data notation of Jepsen histories. Nothing is evaluated.

nil, booleans, numbers and strings become their Python equivalents. `:a` is a `Keyword`, `#{1}` an `EdnSet` and `#tag x`
a `Tagged`. Lists and vectors are both tuples, since Clojure considers them equal. A map is a dict keyed by the EDN text
of each key. Every other atom (symbol, character, ratio) is a `Symbol`. Characters, exact decimals, `#inst` and `#uuid`
have several spellings for one value, and are converted to one of them.

Invariants:
- Parsing raises only `EdnError`, which has a line number. Nesting is limited to `DEPTH_MAX`.
- `edn_text` returns equal text exactly for equal values. 1, 1.0, 1N and 1M are equal; 1, "1" and :1 are not.
- Tokens that merely resemble strings or numbers (“red”, 'red', −5) are rejected.
- Strings that look alike (composed and decomposed é, a no-break space) are printed with distinguishing escapes.
"""

import json
import re
from collections.abc import Iterator
from decimal import MIN_EMIN, Decimal, InvalidOperation, localcontext
from functools import lru_cache
from typing import Any
from unicodedata import category, is_normalized

import msgspec

from cluster.core.errors import LineError
from cluster.text.input_limits import HISTORY_RECORD_CHARS_MAX, HISTORY_VALUE_DIGITS_MAX, NESTING_MAX

DEPTH_MAX = NESTING_MAX
RECORD_TOO_LONG = f"a record is longer than the limit of {HISTORY_RECORD_CHARS_MAX:,} characters"
NUMBER_TOO_LONG = f"a number has more than {HISTORY_VALUE_DIGITS_MAX} digits"


class EdnError(LineError):
    """The text is not valid EDN."""


class Keyword(msgspec.Struct, frozen=True):
    """A keyword. `name` excludes the colon."""

    name: str


class Symbol(msgspec.Struct, frozen=True):
    name: str


class Tagged(msgspec.Struct, frozen=True):
    tag: str
    value: Any


class EdnSet(msgspec.Struct, frozen=True):
    """A set, stored as the sorted EDN text of its elements."""

    elements: tuple[str, ...]


# The whitespace characters, for use inside a regex character class. They include commas and invisible characters:
# direction marks, joiners and the BOMs of concatenated files.
BLANK = r"\s,\u00ad\u200b-\u200f\u2060\ufeff"
# Characters that are invisible or look like a space. Joiners are excluded, because scripts and emoji need them.
INVISIBLE_CHARS = re.compile(
    "[\x7f-\xa0\xad\u034f\u061c\u1680\u180e\u2000-\u200b\u200e\u200f\u2028-\u202f\u205f-\u206f\u3000\ufeff]"
)
# One character of a keyword, number or symbol.
_WORD_CHAR = rf"""[^{BLANK};"()\[\]{{}}\\]"""
# One token with its leading whitespace. Possessive quantifiers prevent backtracking.
_TOKEN = re.compile(
    rf"""(?>[{BLANK}]++|;[^\n]*+)*+(?:
      (?P<text>"[^"\\]*+(?>\\.[^"\\]*+)*+")
    | (?P<open>\#?\{{|[\[(])
    | (?P<close>[\])}}])
    | (?P<discard>\#_)
    | \#(?P<tag>:?[A-Za-z]{_WORD_CHAR}*)
    | (?P<atom>\\\S{_WORD_CHAR}*|\#"[^"\\]*+(?>\\.[^"\\]*+)*+"|{_WORD_CHAR}+)
    | (?P<end>\Z)
    )""",
    re.VERBOSE | re.DOTALL,
)
# A *plain* vector has only short integers, keywords and nil, nested up to `_PLAIN_DEPTH` levels. In a Jepsen history,
# transactions such as `[[:r 1 nil] [:w 2 3]]` have this form, and so do the results of reading a set.
_PLAIN_DEPTH = 3
_PLAIN_ATOM = r"(?:-?[0-9]{1,18}+|:[a-z][a-z0-9-]*+|nil)(?=[ ,\[\]])|[ ,]"
_PLAIN_VECTOR = re.compile(rf"\[(?>{_PLAIN_ATOM}|\[(?>{_PLAIN_ATOM}|\[(?>{_PLAIN_ATOM})*+\])*+\])*+\]")
_VECTOR_TOKEN = re.compile(rf"[ \t]*+(?P<vector>{_PLAIN_VECTOR.pattern})")
# Most records are flat maps with keyword keys. Matching one as a whole is five times faster than tokenizing it.
# `_FLAT_MAP` matches such a map, `_FLAT_MAP_ENTRY` one key with its value, and `_FLAT_MAP_VALUE` a value: an atom, a
# string without escapes, or a vector that is plain or holds only atoms.
_FLAT_MAP_VALUE = (
    rf"""(?:"[^"\\]*+"|{_PLAIN_VECTOR.pattern}|\[[^\[\]{{}}()\#";\\]*+\]|(?![\#:]){_WORD_CHAR}++|:{_WORD_CHAR}++)"""
)
_FLAT_MAP_ENTRY = re.compile(rf"""(:{_WORD_CHAR}++)[{BLANK}]++({_FLAT_MAP_VALUE})""")
_FLAT_MAP = re.compile(
    rf"""[{BLANK}]*+(\{{(?>[{BLANK}]*+:{_WORD_CHAR}++[{BLANK}]++{_FLAT_MAP_VALUE})++[{BLANK}]*+\}})"""
)
_INT = re.compile(r"[+-]?\d+N?")
_FLOAT = re.compile(r"[+-]?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?M?")
_ESCAPE = re.compile(r"\\(u[0-9a-fA-F]{4}|.)", re.DOTALL)
_ESCAPES = {"t": "\t", "r": "\r", "n": "\n", "b": "\b", "f": "\f", "\\": "\\", '"': '"'}
_CHARACTER_NAMES = {"\t": "tab", "\r": "return", "\n": "newline", "\b": "backspace", "\f": "formfeed", " ": "space"}
# RFC 3339. As in Clojure, any trailing parts of the date and time may be missing.
_INSTANT = re.compile(
    r"""(?aix) (?P<year>\d{4}) (?: -(?P<month>\d\d) (?: -(?P<day>\d\d)
    (?: T(?P<hour>\d\d) (?: :(?P<minute>\d\d) (?: :(?P<second>\d\d) (?P<fraction>\.\d+)? )? )? )? )? )?
    (?: Z | (?P<sign>[-+]) (?P<offset_hour>[01]\d|2[0-3]) : (?P<offset_minute>[0-5]\d) )?"""
)
_MINUTES_PER_DAY = 24 * 60
_SEQUENCE_OPENERS = ("[", "(")
_CLOSING_BRACKETS = {"[": "]", "(": ")", "{": "}", "#{": "}"}
_CONSTANTS = {"nil": None, "true": True, "false": False}


class _OpenBracket:
    """A parser stack frame: an unfinished collection, or a `#tag` or `#_` (discard) that awaits its value."""

    __slots__ = ("items", "kind", "line", "tag")

    def __init__(self, kind: str, line: int, tag: str = "") -> None:
        self.kind = kind
        self.line = line
        self.tag = tag
        self.items: list[Any] = []


def parse_values(text: str) -> Iterator[tuple[Any, int]]:
    """Yield each top-level value with its starting line. Raise `EdnError` for invalid EDN."""
    return ((value, line) for value, line, _ in _top_level_values(text, flatten=False))


def parse_items(text: str) -> Iterator[tuple[Any, int]]:
    """Like `parse_values`, but yield the items of a top-level vector or list individually."""
    return ((value, line) for value, line, _ in _top_level_values(text, flatten=True))


def parse_first_value(text: str) -> tuple[Any, str]:
    """Return the first value and the remaining text. Raise `EdnError` if it is invalid or missing."""
    for value, _, end in _top_level_values(text, flatten=False):
        return value, text[end:]
    raise EdnError(1, "expected a value")


def _top_level_values(text: str, flatten: bool) -> Iterator[tuple[Any, int, int]]:
    """Yield `(value, starting line, end offset)`. With `flatten`, top-level sequences are flattened."""
    stack: list[_OpenBracket] = []
    at = 0
    line = 1
    start_line = 1
    base = 0  # stack depth of the top-level sequence being flattened, or 0
    atom_cache: dict[str, Any] = {}
    value_start = 0
    while True:
        flat = _FLAT_MAP.match(text, at, at + HISTORY_RECORD_CHARS_MAX) if flatten and len(stack) == base else None
        if flat is not None:
            line += text.count("\n", at, flat.start(1))
            at = flat.end()
            yield _parse_flat_map(flat[1], line, atom_cache), line, at
            line += flat[1].count("\n")
            continue
        token = _match_token(text, at, stack, flatten)
        if token is None:
            raise EdnError(line + text.count("\n", at), "unterminated string or stray character")
        kind = token.lastgroup or ""
        line += text.count("\n", at, token.start(kind))
        if kind == "end":
            break
        if len(stack) <= base:
            start_line = line
            value_start = token.start(kind)
        _check_record_length(token.end() - value_start, start_line)
        found = _handle_token(stack, kind, token[kind], line)
        line += text.count("\n", token.start(kind), token.end())
        at = token.end()
        if (
            flatten
            and kind == "open"
            and not base
            and token[kind] in _SEQUENCE_OPENERS
            and all(frame.kind == "tag" for frame in stack[:-1])
        ):
            base = len(stack)
        elif len(stack) < base:
            base = 0
            found = []
        elif base and len(stack) == base:
            found = stack[-1].items
            stack[-1].items = []
        for value in found:
            yield value, start_line, at
    if stack:
        raise EdnError(stack[-1].line, f"'{stack[-1].tag or stack[-1].kind}' is never closed")


def _match_token(text: str, offset: int, stack: list[_OpenBracket], flatten: bool) -> re.Match[str] | None:
    """Match the next token. A plain vector is one token, unless it may have to be flattened or is nested too deeply."""
    if (not flatten or (stack and stack[-1].kind == "{")) and len(stack) + _PLAIN_DEPTH <= DEPTH_MAX:
        return _VECTOR_TOKEN.match(text, offset, offset + HISTORY_RECORD_CHARS_MAX) or _TOKEN.match(text, offset)
    return _TOKEN.match(text, offset)


def _check_record_length(length: int, line: int) -> None:
    if length > HISTORY_RECORD_CHARS_MAX:
        raise EdnError(line, RECORD_TOO_LONG)


def parse_single_value(text: str) -> Any:
    """Parse one value. Raise `EdnError` if the text is invalid or does not contain exactly one value."""
    found = list(parse_values(text))
    if len(found) != 1:
        raise EdnError(1, f"expected one value, found {len(found)}")
    return found[0][0]


def _parse_flat_map(text: str, line: int, atom_cache: dict[str, Any]) -> dict[str, Any]:
    """Parse a map that matches `_FLAT_MAP`. `atom_cache` caches parsed keywords and constants."""
    pairs = _FLAT_MAP_ENTRY.findall(text)
    found: dict[str, Any] = {}
    for key, value in pairs:
        if value[0] == '"':
            found[key] = value[1:-1]
        elif value[0] == "[" and _PLAIN_VECTOR.fullmatch(value):
            found[key] = _parse_plain_vector(value)
        elif value[0] == "[":
            found[key] = tuple(value for value, _ in parse_values(value[1:-1]))
        elif value in atom_cache:
            found[key] = atom_cache[value]
        elif len(value) < 19 and value.isdecimal():
            found[key] = int(value)
        else:
            found[key] = _parse_atom(value, line)
            if value[0] == ":" or value in _CONSTANTS:
                atom_cache[value] = found[key]
    if len(found) < len(pairs):
        raise EdnError(line, "duplicate key in a map")
    return found


def _parse_plain_vector(text: str) -> Any:
    """Parse text that matches `_PLAIN_VECTOR`. This is several times faster than the tokenizer."""
    items: list[Any] = []
    parents = []
    for word in text.replace(",", " ").replace("[", " [ ").replace("]", " ] ").split():
        if word == "[":
            parents.append(items)
            items = []
        elif word == "]":
            vector = tuple(items)
            items = parents.pop()
            items.append(vector)
        elif word[0] == ":":
            items.append(_parse_keyword(word))
        else:
            items.append(None if word == "nil" else int(word))
    return items[0]


@lru_cache(maxsize=1 << 10)
def _parse_keyword(word: str) -> Keyword:
    return Keyword(word[1:])


def _handle_token(stack: list[_OpenBracket], kind: str, token: str, line: int) -> list[Any]:
    """Process one token. Return `[value]` if it completes a top-level value, or else `[]`."""
    if kind in ("open", "tag", "discard"):
        if len(stack) >= DEPTH_MAX:
            raise EdnError(line, f"value is nested deeper than {DEPTH_MAX} levels")
        if kind == "open":
            stack.append(_OpenBracket(token, line))
        else:
            stack.append(_OpenBracket(kind, line, f"#{token}" if kind == "tag" else "#_"))
        return []
    if kind == "vector":
        return _add_to_parent(stack, _parse_plain_vector(token))
    if kind == "close":
        return _add_to_parent(stack, _close_collection(stack, token, line))
    return _add_to_parent(stack, _parse_string(token, line) if kind == "text" else _parse_atom(token, line))


def _add_to_parent(stack: list[_OpenBracket], value: Any) -> list[Any]:
    while stack and stack[-1].kind in ("tag", "discard"):
        prefix = stack.pop()
        if prefix.kind == "discard":
            return []
        value = _build_tagged(prefix.tag[1:], value)
    if stack:
        stack[-1].items.append(value)
        return []
    return [value]


def _build_tagged(tag: str, value: Any) -> Tagged:
    if tag == "uuid" and isinstance(value, str):
        return Tagged(tag, value.lower())
    if tag == "inst" and isinstance(value, str):
        return Tagged(tag, _normalize_instant(value))
    return Tagged(tag, value)


def _normalize_instant(text: str) -> str:
    """Return the time in UTC, or `text` if it is not a time. An invalid one may be in a field that is not used."""
    found = _INSTANT.fullmatch(text)
    if found is None:
        return text
    parts = found.groupdict("")
    year = int(parts["year"])
    month = int(parts["month"] or 1)
    day = int(parts["day"] or 1)
    if not (1 <= month <= 12 and 1 <= day <= _count_days(year, month)):
        return text
    minutes = int(parts["hour"] or 0) * 60 + int(parts["minute"] or 0)
    offset = int(parts["offset_hour"] or 0) * 60 + int(parts["offset_minute"] or 0)
    minutes += offset if parts["sign"] == "-" else -offset
    days, minutes = divmod(minutes, _MINUTES_PER_DAY)
    date = _format_date(year, month, day + days)
    fraction = parts["fraction"].rstrip("0").removesuffix(".")
    return f"{date}T{minutes // 60:02}:{minutes % 60:02}:{parts['second'] or '00'}{fraction}Z"


def _format_date(year: int, month: int, day: int) -> str:
    """Format a date whose `day` may lie just outside its month."""
    if day < 1:
        year, month = (year, month - 1) if month > 1 else (year - 1, 12)
        day += _count_days(year, month)
    elif day > _count_days(year, month):
        day -= _count_days(year, month)
        year, month = (year, month + 1) if month < 12 else (year + 1, 1)
    return f"{year:04}-{month:02}-{day:02}"


def _count_days(year: int, month: int) -> int:
    """Return the length of a month. Pure modules may not import `datetime`, which can read the clock."""
    if month != 2:
        return 30 if month in (4, 6, 9, 11) else 31
    is_leap_year = year % 4 == 0 and (year % 100 != 0 or year % 400 == 0)
    return 29 if is_leap_year else 28


def _close_collection(stack: list[_OpenBracket], token: str, line: int) -> Any:
    """Pop the collection that the closing bracket `token` ends, and return its value."""
    if not stack or _CLOSING_BRACKETS.get(stack[-1].kind) != token:
        expected = (
            f", expected {_CLOSING_BRACKETS.get(stack[-1].kind) or f'a value after {stack[-1].tag}'}" if stack else ""
        )
        raise EdnError(line, f"unexpected {token}{expected}")
    opened = stack.pop()
    if opened.kind == "#{":
        return EdnSet(tuple(sorted(edn_text(item) for item in opened.items)))
    if opened.kind != "{":
        return tuple(opened.items)
    if len(opened.items) % 2:
        raise EdnError(opened.line, "a map key has no value")
    keys = [edn_text(key) for key in opened.items[::2]]
    if len(set(keys)) < len(keys):
        raise EdnError(opened.line, "duplicate key in a map")
    return dict(zip(keys, opened.items[1::2], strict=True))


def _parse_string(token: str, line: int) -> str:
    def unescape(escape: re.Match[str]) -> str:
        code = escape[1]
        if len(code) == 5:
            return chr(int(code[1:], 16))
        if code not in _ESCAPES:
            raise EdnError(line, f"unknown escape \\{code} in a string")
        return _ESCAPES[code]

    try:  # Clojure escapes characters beyond U+FFFF as surrogate pairs
        return _ESCAPE.sub(unescape, token[1:-1]).encode("utf-16", "surrogatepass").decode("utf-16")
    except UnicodeDecodeError:
        raise EdnError(line, "unpaired surrogate in a string") from None


def _parse_atom(token: str, line: int) -> Any:
    """Parse a constant, keyword, number or symbol."""
    if token in _CONSTANTS:
        return _CONSTANTS[token]
    if token[0] == ":" and len(token) > 1:
        return Keyword(token[1:])
    if token[0] == "\\" and (character := _parse_character(token[1:])):
        return Symbol(f"\\{_spell_character(character)}")
    if len(token) > HISTORY_VALUE_DIGITS_MAX and (token[0] in "+-" or token[0].isdecimal()):
        raise EdnError(line, NUMBER_TOO_LONG)
    if _INT.fullmatch(token):
        return int(token.removesuffix("N"))
    if _FLOAT.fullmatch(token):
        number = float(token.removesuffix("M"))
        if abs(number) == float("inf"):
            raise EdnError(line, f"number out of range: {token}")
        return _parse_decimal(token) if token[-1] == "M" else number
    invalid_char = (
        "'" if token[0] == "'" else next((character for character in token if not " " <= character < "\x7f"), "")
    )
    if invalid_char:
        shown, char = (text if text.isprintable() else ascii(text) for text in (token[:40], invalid_char))
        raise EdnError(
            line,
            f"{shown}: invalid character {char} (U+{ord(invalid_char):04X}) in a number or name; "
            "use double quotes for strings",
        )
    return Symbol(token)


def _parse_character(spelling: str) -> str | None:
    """Return the character that follows a backslash, or None for a name, which has only one spelling."""
    if re.fullmatch("u[0-9a-fA-F]{4}", spelling):
        return chr(int(spelling[1:], 16))
    if re.fullmatch("o[0-7]{1,3}", spelling):
        return chr(int(spelling[1:], 8))
    return spelling if len(spelling) == 1 else None


def _spell_character(character: str) -> str:
    if character in _CHARACTER_NAMES:
        return _CHARACTER_NAMES[character]
    is_visible = character.isprintable() and not category(character).startswith("M")  # a mark joins the backslash
    return character if is_visible else f"u{ord(character):04x}"


def _parse_decimal(token: str) -> int | float | Symbol:
    """Parse a finite decimal such as `1.50M`. It becomes a symbol if no integer or float represents it."""
    try:
        exact = Decimal(token[:-1])
    except InvalidOperation:  # the exponent is outside the range of `Decimal`
        return Symbol(token)
    if exact == exact.to_integral_value():
        return int(exact)
    if exact == Decimal(repr(float(exact))):
        return float(exact)
    with localcontext(prec=len(token), Emin=MIN_EMIN):  # so that nothing is rounded
        return Symbol(f"{exact.normalize()}M")


def _quote_string(text: str) -> str:
    """Quote a string, escaping the characters that could make it look like a different string."""
    if not is_normalized("NFC", text):
        return json.dumps(text)
    return INVISIBLE_CHARS.sub(lambda char: f"\\u{ord(char[0]):04x}", json.dumps(text, ensure_ascii=False))


def edn_text(value: Any) -> str:
    """Return the canonical EDN text of a value. Two values have the same text exactly if they are equal."""
    match value:
        case None:
            return "nil"
        case bool():
            return "true" if value else "false"
        case str():
            return json.dumps(value) if value.isascii() else _quote_string(value)
        case int():
            return str(value)
        case float():
            return str(int(value)) if value.is_integer() else repr(value)
        case Keyword(name=name):
            return f":{name}"
        case Symbol(name=name):
            return name
        case Tagged(tag=tag, value=inner):
            return f"#{tag} {edn_text(inner)}"
        case EdnSet(elements=elements):
            return f"#{{{' '.join(elements)}}}"
        case tuple():
            return f"[{' '.join(map(edn_text, value))}]"
        case dict():
            return f"{{{', '.join(f'{key} {edn_text(item)}' for key, item in sorted(value.items()))}}}"
    return repr(value)
