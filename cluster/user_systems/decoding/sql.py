"""The text and shape of an SQL statement. The text has the parameters in place of their placeholders."""

# allow-file(prose): parses SQL

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from cluster.telemetry.event_types.requests import RequestAccess
from cluster.user_systems.decoding.model import TEXT_CHARS_MAX, Description
from cluster.user_systems.decoding.postgres_types import decode_bytea
from cluster.user_systems.decoding.sql_housekeeping import is_housekeeping
from cluster.user_systems.decoding.sql_steps import Step, find_access, list_steps
from cluster.user_systems.decoding.sql_subjects import Subject, find_subject
from cluster.user_systems.decoding.sql_tokens import SLOT, Token, split_as_in_old_repros, split_tokens
from cluster.user_systems.decoding.values import format_value, is_secret_name, is_whole, qualify_column, remove_ids

_INSERTED_COLUMNS = re.compile(r"(?is)\s*insert\s+into\s[^(]+\(([^()]*)\)\s*values\b")
_COMPARED_COLUMN = re.compile(r"(?<![\w.])([\w.]++) ?[<>!]?[=<>] ?$")
_COMPARISON_TOKENS_MAX = 7  # in `table.column <= `
_SELECT_LIST = re.compile(r"(?i)^(select\s[^,\0]{1,60},)[^\0]{40,}?(?=\sfrom\s)")  # an ORM lists every column
_VALUE_LIST = re.compile(
    r"(?i)([(\[])(?:\?(?:::\w+)?|null|true|false)(?:, ?(?:\?(?:::\w+)?|null|true|false))*(?=[)\]])"
)
# Drivers number their savepoints, cursors and prepared statements.
_NUMBERED_NAMES = re.compile(r"(?i)(?:savepoint|release|rollback|deallocate|declare|fetch|move|close)\b")
# An ORM names every column. A list that a person has written is shorter, and explains the values.
_LONG_COLUMN_LIST = re.compile(r"(?i)(\binsert into [^\s(]+ ?)\([^()\0]{60,}\)")
_QUALIFIER_OR_CAST = re.compile(r"(?i)\b[^\W\d]\w*+\.(?=[^\W\d])|(?<=\0)::\w+(?: with(?:out)? time zone)?")
_RETURNING_LIST = re.compile(r"(?i)(\breturning \w+,)[^\0;()]{20,}$")
_COPY_FROM_CLIENT = re.compile(r"(?i)\bfrom stdin\b")
_NUMBER = re.compile(r"-?[\d.]+(?:[eE][-+]\d+)?")
_REPLACEMENTS = {"space": " ", "string": SLOT, "parameter": SLOT, "number": SLOT}
_END_VALUES_MAX = 40  # at each end of a statement; more do not fit in a request's text


class _Slot(NamedTuple):
    kind: str
    source: str
    name: str  # decides whether the value is a secret


class _Outline(NamedTuple):
    """What does not depend on a query's values. `pieces` has the text around them, and `terse_pieces` less of it."""

    pieces: list[str]
    terse_pieces: list[str]
    shape: str
    steps: tuple[Step, ...]
    access: RequestAccess
    subject: Subject
    lacks_end: bool
    is_housekeeping: bool


class _Parsed(NamedTuple):
    outline: _Outline
    slots: dict[int, _Slot]  # by index, without those in the middle of a long query
    old_shape: str


def describe_statement(
    sql: str, parameters: Sequence[bytes | None] | None = None, *, is_cut: bool = False
) -> tuple[Description, tuple[Step, ...]]:
    """Describe a query, and list its statements. The parameters are in PostgreSQL's text format."""
    outline, slots, old_shape = _parse(sql, is_cut)
    values = {index: _format_slot(slot, parameters) for index, slot in slots.items()}
    text = _fill(outline.pieces, values)
    if len(text) > TEXT_CHARS_MAX:
        text = _fill(outline.terse_pieces, values)
    if outline.lacks_end:
        text += " …"
    has_all_values = not outline.lacks_end and len(values) == len(outline.pieces) - 1
    description = Description(
        text,
        outline.shape,
        outline.access,
        subject=outline.subject.table,
        item=_format_item(outline.subject, values),
        is_whole=has_all_values and is_whole(" ".join(values.values())),
        old_shape=old_shape,
        is_housekeeping=outline.is_housekeeping,
    )
    return description, outline.steps


def _fill(pieces: Sequence[str], values: Mapping[int, str]) -> str:
    parts = []
    for index, value in values.items():
        if index and index - 1 not in values:
            parts.append(" … ")
        parts += (pieces[index], value)
    return "".join(parts) + pieces[-1]


def _format_item(subject: Subject, values: Mapping[int, str]) -> str:
    conditions = []
    for column, index in subject.keys:
        value = values.get(index, "…").strip("'")  # some drivers quote numbers
        conditions.append(f"{column} = {value}")
    return " AND ".join(conditions)


def _format_slot(slot: _Slot, parameters: Sequence[bytes | None] | None) -> str:
    value: bytes | None = slot.source.encode()
    if slot.kind == "parameter":
        if parameters is None:
            return slot.source
        if not 0 < (number := int(slot.source[1:])) <= len(parameters):
            return "…"  # only the start of a long message is kept
        value = parameters[number - 1]
    if value is None:
        return "NULL"
    text = format_value(decode_bytea(value), slot.name)
    return text if slot.kind != "string" and _NUMBER.fullmatch(text) else f"'{text}'"


@lru_cache(maxsize=128)  # an application repeats a few statements
def _parse(sql: str, is_cut: bool) -> _Parsed:
    tokens = split_tokens(sql)
    parts = _remove_values(tokens)
    outline = _build_outline(parts, is_cut)
    slots = list(enumerate(_list_slots(tokens, [part.strip('"') for part in parts], outline.subject.table)))
    del slots[_END_VALUES_MAX:-_END_VALUES_MAX]
    old_shape = ""
    if old_tokens := split_as_in_old_repros(sql):
        old_shape = _build_outline(_remove_values(old_tokens), is_cut).shape
    return _Parsed(outline, dict(slots), old_shape)


def _remove_values(tokens: Sequence[Token]) -> tuple[str, ...]:
    return tuple([_REPLACEMENTS.get(kind, text) for kind, text in tokens])


@lru_cache(maxsize=128)  # some drivers put the values in the text, which then rarely repeats
def _build_outline(parts: tuple[str, ...], is_cut: bool) -> _Outline:
    template = "".join(part.strip('"') for part in parts).strip("; ") or ";"
    template = _SELECT_LIST.sub(r"\1 …", template)
    shown = _LONG_COLUMN_LIST.sub(r"\1(…)", template)
    terse = _RETURNING_LIST.sub(r"\1 …", _QUALIFIER_OR_CAST.sub("", shown))
    words = [part if part.startswith('"') else part.lower() for part in parts if part != " "]
    steps = list_steps(words, is_cut=is_cut)
    return _Outline(
        pieces=shown.split(SLOT),
        terse_pieces=terse.split(SLOT),
        shape=_build_shape(template),
        steps=steps,
        access=find_access(steps),
        subject=find_subject(words),
        lacks_end=is_cut or bool(_COPY_FROM_CLIENT.search(template)),
        is_housekeeping=not is_cut and is_housekeeping(words),
    )


def _build_shape(template: str) -> str:
    shape = _VALUE_LIST.sub(r"\1?", template.replace(SLOT, "?"))
    shape = re.sub(r"\(\?\)(?:, ?\(\?\))+", "(?)", shape)
    return remove_ids(shape) if _NUMBERED_NAMES.match(shape) else shape


def _list_slots(tokens: Sequence[Token], parts: Sequence[str], table: str) -> Iterator[_Slot]:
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
        if parts[index] == SLOT:
            compared = _COMPARED_COLUMN.search("".join(parts[max(0, index - _COMPARISON_TOKENS_MAX) : index]))
            if depth and position < len(columns):
                name = columns[position]
            else:
                name = compared[1] if compared else "" if kind == "number" else fallback
            if kind == "string":
                text = re.sub(r"^(?:[eE]?'|\$\w*\$)|(?:'|\$\w*\$)$", "", text)
            yield _Slot(kind, text, qualify_column(table, name))
