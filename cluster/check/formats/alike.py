"""JSON records that all have the same fields, one a line, as a program writes them: read many at a time, in a quarter of the time.

Law 1: whatever is not plainly so is left to whoever reads record by record (`jsonl`), from the beginning of its part on: it knows what was
meant, and what to say.
Law 2: a field that is there twice would be read once. So each stands as often as there are records, and every record must have it.
"""

from __future__ import annotations

from collections.abc import Generator
from functools import lru_cache
from sys import intern
from typing import Annotated, Any, Literal

import msgspec

from cluster.check.formats.entry import NEMESIS, HistoryEntry
from cluster.check.formats.records import FIELDS, READS, Records
from cluster.core.errors import UNDECODABLE
from cluster.text.input_limits import HISTORY_RECORD_CHARS_MAX

_PART = 1 << 16  # characters that are read at once
_PIECE = 1 << 25  # characters that are let go at once; what is smaller is seldom given back by the allocator
_Int64 = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]
_TYPES: dict[str, Any] = {
    "type": Literal["invoke", "ok", "fail", "info"],
    "process": int | str,
    "f": str,
    "value": str | int | tuple[str | int | None, ...] | None,
    "key": str | int | None,
    "index": _Int64 | None,
    "time": _Int64 | None,
    "node": str | None,
    "error": str | None,
}


def pieces_of(text: str) -> list[str]:
    """The text in pieces that end with a line, the last one first: so each can be let go when it was read."""
    pieces = []
    at = 0
    while at < len(text):
        end = text.find("\n", at + _PIECE) + 1 or len(text)
        pieces.append(text[at:end])
        at = end
    pieces.reverse()
    return pieces


def alike(pieces: list[str], read: Records) -> Generator[HistoryEntry, None, tuple[int, int]]:
    """The entries of all parts that are so. Takes from the list what it has read; returns the place in what is left, and its line."""
    at = 0
    line = 1
    while pieces and pieces[-1].startswith("{", at):
        end = pieces[-1].find("\n", at + _PART) + 1 or len(pieces[-1])
        found = _records(pieces[-1][at:end]) if end - at <= HISTORY_RECORD_CHARS_MAX else None
        if found is None:
            break
        at = end
        if at == len(pieces[-1]):
            pieces.pop()
            at = 0
        for number, record in enumerate(found, line):
            entry = _entry(record, number, read)
            if entry is not None:
                yield entry
        line += len(found)
    return at, line


def _records(part: str) -> list[Any] | None:
    """One for every line; None: law 1."""
    lines = part.count("\n") + (not part.endswith("\n"))
    fields = frozenset(field for field in FIELDS if f'"{field}":' in part)
    if "value" not in fields or "\\u" in part or any(part.count(f'"{field}":') != lines for field in fields):
        return None
    try:
        found: list[Any] = _decoder(fields).decode_lines(part)
    except UNDECODABLE:
        return None
    return found if len(found) == lines else None


@lru_cache(maxsize=64)
def _decoder(fields: frozenset[str]) -> msgspec.json.Decoder[Any]:
    """Of records that have these fields, each of them, and no others."""
    there = [(field, _TYPES[field]) for field in sorted(fields)]
    missing = [(field, None, None) for field in sorted(FIELDS - fields)]
    return msgspec.json.Decoder(
        msgspec.defstruct("Record", [*there, *missing], kw_only=True, gc=False, forbid_unknown_fields=True)
    )


def _entry(record: Any, line: int, read: Records) -> HistoryEntry | None:
    process = read.processes.get(record.process)
    f = read.fs.get(record.f)
    if process is None or process == NEMESIS or f is None or record.type is None:
        present = {field: said for field in FIELDS if (said := getattr(record, field)) is not None}
        return read.entry({**present, "value": record.value}, line)
    if not read.has_read_value:
        read.has_read_value = record.type == "ok" and f in READS
    value = record.value
    key = record.key
    node = record.node
    error = record.error
    return HistoryEntry(
        line=line,
        kind=record.type,
        process=process,
        f=f,
        value=_held_once(value) if type(value) is str else value,
        key=intern(key) if type(key) is str else key,
        index=record.index,
        time_ns=record.time,
        node=intern(node) if node else "",
        error="" if error is None else intern(error),
    )


@lru_cache(maxsize=1 << 14)  # a value is seen soon after it was written; a table of all would be larger than the values
def _held_once(value: str) -> str:
    """The same text that an entry before had."""
    return value
