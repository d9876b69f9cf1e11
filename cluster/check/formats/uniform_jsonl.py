"""A fast parser for JSONL histories in which all lines have the same fields, such as `process`, `type`, `f`, `value`.

It is about four times faster than the general parser in `jsonl`, because it decodes a *batch* of many lines at once. At
the first batch that it cannot handle, the general parser takes over and reports any error.

To save memory, the text is first split into *chunks* of many batches, and each chunk is freed once it is parsed.
"""

from collections.abc import Generator
from functools import lru_cache
from sys import intern
from typing import Annotated, Any, Literal

import msgspec

from cluster.check.formats.entry import NEMESIS, HistoryEntry
from cluster.check.formats.records import FIELDS, READ_NAMES, RecordParser
from cluster.core.errors import UNDECODABLE
from cluster.text.input_limits import HISTORY_RECORD_CHARS_MAX

_BATCH_CHARS = 1 << 16  # decoded at once
_CHUNK_CHARS = 1 << 25  # freed at once; the allocator rarely returns smaller blocks to the OS
_Int64 = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]
_FIELD_TYPES: dict[str, Any] = {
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
    """Split the text into chunks of whole lines. Return the last chunk first, so that `pop` takes them in order."""
    chunks = []
    at = 0
    while at < len(text):
        end = text.find("\n", at + _CHUNK_CHARS) + 1 or len(text)
        chunks.append(text[at:end])
        at = end
    chunks.reverse()
    return chunks


def parse_uniform_prefix(chunks: list[str], parser: RecordParser) -> Generator[HistoryEntry, None, tuple[int, int]]:
    """Yield entries until the text ends or a batch cannot be handled. Remove each parsed chunk from `chunks`.

    Return the position at which the general parser must resume: the offset in `chunks[-1]`, and the line number.
    """
    at = 0
    line = 1
    while chunks and chunks[-1].startswith("{", at):
        end = chunks[-1].find("\n", at + _BATCH_CHARS) + 1 or len(chunks[-1])
        records = _decode_batch(chunks[-1][at:end]) if end - at <= HISTORY_RECORD_CHARS_MAX else None
        if records is None:
            break
        at = end
        if at == len(chunks[-1]):
            chunks.pop()
            at = 0
        for number, record in enumerate(records, line):
            entry = _build_entry(record, number, parser)
            if entry is not None:
                yield entry
        line += len(records)
    return at, line


def _decode_batch(batch: str) -> list[Any] | None:
    """Decode one record per line. Return None to fall back to the general parser."""
    lines = batch.count("\n") + (not batch.endswith("\n"))
    fields = frozenset(field for field in FIELDS if f'"{field}":' in batch)
    # Each field must occur once per line. Counting also rules out duplicate fields, which the decoder would accept.
    if "value" not in fields or "\\u" in batch or any(batch.count(f'"{field}":') != lines for field in fields):
        return None
    try:
        records: list[Any] = _build_decoder(fields).decode_lines(batch)
    except UNDECODABLE:
        return None
    return records if len(records) == lines else None


@lru_cache(maxsize=64)
def _build_decoder(fields: frozenset[str]) -> msgspec.json.Decoder[Any]:
    present = [(field, _FIELD_TYPES[field]) for field in sorted(fields)]
    missing = [(field, None, None) for field in sorted(FIELDS - fields)]
    return msgspec.json.Decoder(
        msgspec.defstruct("Record", [*present, *missing], kw_only=True, gc=False, forbid_unknown_fields=True)
    )


def _build_entry(record: Any, line: int, parser: RecordParser) -> HistoryEntry | None:
    """Convert a decoded record to an entry, or return None to skip it."""
    process = parser.processes.get(record.process)
    f = parser.operation_names.get(record.f)
    # Use the general parser for the nemesis, and for a process or an operation name that it has not cached yet.
    if process is None or process == NEMESIS or f is None or record.type is None:
        present = {field: field_value for field in FIELDS if (field_value := getattr(record, field)) is not None}
        return parser.parse_record({**present, "value": record.value}, line)
    if not parser.has_read_value:
        parser.has_read_value = record.type == "ok" and f in READ_NAMES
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
