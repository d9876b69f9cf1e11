"""Parses a history of client operations in JSON, the format that `faultline export --to history` writes.

The input is a sequence or array of JSON objects, with the fields that the module `records` describes. Each record of an
invocation or a completion becomes a `HistoryEntry`.
"""

import json
from collections.abc import Iterable, Iterator
from typing import Any

from cluster.check.formats.entry import HistoryEntry, Malformed, SkipReasons
from cluster.check.formats.json_decoder import convert_fields, decode_values
from cluster.check.formats.records import RecordParser
from cluster.check.formats.uniform_jsonl import parse_uniform_prefix, split_chunks
from cluster.telemetry.history.history_json import to_json_record
from cluster.telemetry.history.history_line import HistoryLine


def parse_entries(text: str, skipped: SkipReasons | None = None) -> Iterator[HistoryEntry]:
    """Yield the entries of a history, counting skipped input in `skipped`. Raise `Malformed` for invalid input."""
    skipped = SkipReasons() if skipped is None else skipped
    # In this format, a nemesis `reset` without a value means that the store was emptied. Jepsen's nemesis uses the same
    # name for clock resets, but lists the nodes in the value.
    parser = RecordParser(skipped, reset_empties_store=True)
    chunks = split_chunks(text)
    del text  # otherwise a long history stays in memory both as text and as entries
    offset, line_number = yield from parse_uniform_prefix(chunks, parser)
    chunks.reverse()
    yield from _convert_records(decode_values("".join(chunks), skipped, offset, line_number), parser)


def entries_of_recording(records: Iterable[HistoryLine], skipped: SkipReasons | None = None) -> Iterator[HistoryEntry]:
    """Convert the client history in a recording of a cluster run to entries.

    The `line` field of each entry holds the position of its record, counted from 1.
    """
    return _convert_records(
        ((convert_fields(to_json_record(record), number), number) for number, record in enumerate(records, 1)),
        RecordParser(SkipReasons() if skipped is None else skipped, reset_empties_store=True),
    )


def _convert_records(records: Iterable[tuple[Any, int]], parser: RecordParser) -> Iterator[HistoryEntry]:
    """Convert (decoded record, line number) pairs to entries."""
    for record, line_number in records:
        if not isinstance(record, dict):
            raise Malformed(line_number, f"not a JSON object: {json.dumps(record)[:40]}")
        if "event" in record and "at_us" in record:
            raise Malformed(
                line_number, "this is an exported event, not an operation: use `faultline export FILE --to history`"
            )
        entry = parser.parse_record(record, line_number)
        if entry is not None:
            yield entry
    parser.finish()
