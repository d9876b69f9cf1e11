"""A fast path for JSONL in which every line has the same fields. Batch decoding is about four times faster.

At the first batch that is not uniform, the general parser in `jsonl` takes over and reports any error. The batch
decoder would accept duplicate fields, so each field name must occur exactly as often as there are lines.
"""

from __future__ import annotations

from collections.abc import Generator
from functools import lru_cache
from sys import intern
from typing import Annotated, Any, Literal

import msgspec

from cluster.check.formats.entry import NEMESIS, HistoryEntry
from cluster.check.formats.records import FIELDS, READS, RecordParser
from cluster.core.errors import UNDECODABLE
from cluster.text.input_limits import HISTORY_RECORD_CHARS_MAX

_BATCH_CHARS = 1 << 16  # decoded at once
_CHUNK_CHARS = 1 << 25  # freed at once; the allocator rarely returns smaller blocks to the OS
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


def split_chunks(text: str) -> list[str]:
    """Split the text into chunks at line ends, in reverse order, so that each can be popped and freed once parsed."""
    pieces = []
    at = 0
    while at < len(text):
        end = text.find("\n", at + _CHUNK_CHARS) + 1 or len(text)
        pieces.append(text[at:end])
        at = end
    pieces.reverse()
    return pieces


def parse_uniform_prefix(pieces: list[str], read: RecordParser) -> Generator[HistoryEntry, None, tuple[int, int]]:
    """Yield entries while the text is uniform, popping parsed chunks. Return the offset and line at which to resume."""
    at = 0
    line = 1
    while pieces and pieces[-1].startswith("{", at):
        end = pieces[-1].find("\n", at + _BATCH_CHARS) + 1 or len(pieces[-1])
        found = _decode_batch(pieces[-1][at:end]) if end - at <= HISTORY_RECORD_CHARS_MAX else None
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


def _decode_batch(part: str) -> list[Any] | None:
    """Decode one record per line. Return None to fall back to the general parser."""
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
    """Build a decoder for records that have exactly these fields."""
    there = [(field, _TYPES[field]) for field in sorted(fields)]
    missing = [(field, None, None) for field in sorted(FIELDS - fields)]
    return msgspec.json.Decoder(
        msgspec.defstruct("Record", [*there, *missing], kw_only=True, gc=False, forbid_unknown_fields=True)
    )


def _entry(record: Any, line: int, read: RecordParser) -> HistoryEntry | None:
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
        value=_intern_recent(value) if type(value) is str else value,
        key=intern(key) if type(key) is str else key,
        index=record.index,
        time_ns=record.time,
        node=intern(node) if node else "",
        error="" if error is None else intern(error),
    )


# Values are read soon after they are written, and an unbounded cache would use more memory than it saves.
@lru_cache(maxsize=1 << 14)
def _intern_recent(value: str) -> str:
    """Return a recently seen equal string if there is one, so that entries share it."""
    return value
