"""The text and shape of an SQL statement. The text has the parameters in place of their placeholders."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import islice
from typing import Final, NamedTuple

from cluster.net.decoding.values import format_value, is_secret_name, remove_ids

# A string or comment may lack its end, because only the start of a long statement is kept.
_TOKEN = re.compile(
    r"""(?xs) (?P<space> (?> \s | --[^\n]* | /\*.*?(?:\*/|\Z) )++ )
    | (?P<string> [eE]'(?>[^'\\]|\\.|'')*+'? | '(?>[^']|'')*+'? | (?P<tag>\$(?:[^\W\d]\w*+)?\$) .*? (?:(?P=tag)|\Z) )
    | (?P<parameter> \$[0-9]{1,5} )
    | (?P<number> (?:(?<=[\s(,=])-)? \d[\w.]* )
    | (?P<name> "[^"]*"? | [\w$]+ )
    | . """
)
_INSERTED_COLUMNS = re.compile(r"(?is)\s*insert\s+into\s[^(]+\(([^()]*)\)\s*values\b")
_COMPARED_COLUMN = re.compile(r"(?<![\w.])([\w.]++) ?[<>!]?[=<>] ?$")
_COMPARISON_TOKENS_MAX = 7  # in `table.column <= `
_SELECT_LIST = re.compile(r"(?i)^(select\s[^,\0]{1,60},)[^\0]{40,}?(?=\sfrom\s)")  # an ORM lists every column
_VALUE_LIST = re.compile(
    r"(?i)([(\[])(?:\?(?:::\w+)?|null|true|false)(?:, ?(?:\?(?:::\w+)?|null|true|false))*(?=[)\]])"
)
# Drivers number their savepoints, cursors and prepared statements.
_NUMBERED_NAMES = re.compile(r"(?i)(?:savepoint|release|rollback|deallocate|declare|fetch|move|close)\b")
_SLOT = "\0"  # cannot occur in a statement
VALUES_MAX: Final = 80  # more do not fit in a request's text


class _Slot(NamedTuple):
    kind: str
    source: str
    name: str  # decides whether the value is a secret


def describe_statement(sql: str, parameters: Sequence[bytes | None] = ()) -> tuple[str, str]:
    """Return the text and the shape of a statement. The parameters are in PostgreSQL's text format."""
    pieces, slots, shape = _parse(sql)
    values = [_format_slot(slot, parameters) for slot in slots]
    return "".join(piece + value for piece, value in zip(pieces, [*values, ""], strict=False)), shape


def _format_slot(slot: _Slot, parameters: Sequence[bytes | None]) -> str:
    value: bytes | None = slot.source.encode()
    if slot.kind == "parameter":
        if not 0 < (number := int(slot.source[1:])) <= len(parameters):
            return slot.source
        value = parameters[number - 1]
    if value is None:
        return "NULL"
    text = format_value(value, slot.name)
    return text if slot.kind != "string" and re.fullmatch(r"-?[\d.]+", text) else f"'{text}'"


@lru_cache(maxsize=128)  # an application repeats a few statements
def _parse(sql: str) -> tuple[list[str], list[_Slot], str]:
    """Return the text between the values, the values, and the shape."""
    tokens = [(found.lastgroup or "", found[0]) for found in _TOKEN.finditer(sql)]
    parts = [
        " " if kind == "space" else text.strip('"') if kind == "name" else _SLOT if kind else text
        for kind, text in tokens
    ]
    template = "".join(parts).strip("; ") or ";"
    template = _SELECT_LIST.sub(r"\1 …", template)
    shape = _VALUE_LIST.sub(r"\1?", template.replace(_SLOT, "?"))
    shape = re.sub(r"\(\?\)(?:, ?\(\?\))+", "(?)", shape)
    slots = list(islice(_list_slots(tokens, parts), VALUES_MAX))
    return template.split(_SLOT)[: VALUES_MAX + 1], slots, remove_ids(shape) if _NUMBERED_NAMES.match(shape) else shape


def _list_slots(tokens: Sequence[tuple[str, str]], parts: Sequence[str]) -> Iterator[_Slot]:
    """Yield each value with its column. A string of an unknown column is a secret if the statement names any secret."""
    fallback = " ".join(dict.fromkeys(filter(is_secret_name, parts)))
    insert = _INSERTED_COLUMNS.match("".join(parts))
    columns = insert[1].split(",") if insert else []
    depth = position = 0
    for index, (kind, text) in enumerate(tokens):
        depth += (text in ("(", "[")) - (text in (")", "]"))
        position = position + (text == "," and depth == 1) if depth else 0
        if kind == "name" and not depth and text.lower() in ("on", "returning", "select"):
            columns = []
        if parts[index] == _SLOT:
            compared = _COMPARED_COLUMN.search("".join(parts[max(0, index - _COMPARISON_TOKENS_MAX) : index]))
            if depth and position < len(columns):
                name = columns[position]
            else:
                name = compared[1] if compared else "" if kind == "number" else fallback
            if kind == "string":
                text = re.sub(r"^(?:[eE]?'|\$\w*\$)|(?:'|\$\w*\$)$", "", text)
            yield _Slot(kind, text, name)
