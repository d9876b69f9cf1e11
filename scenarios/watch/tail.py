"""Follows an incident run's growing record files for display, and returns each complete line once, in file order.

Invariants:
- Lines are read from disk only on request and are never buffered, so a slow caller uses no extra memory.
- Records are not validated here. A line that is not a JSON object is returned as `{}`. The error is reported later,
  when the files are read again to compute the verdict.
"""

import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from cluster.core.errors import UNDECODABLE
from cluster.text.input_files import open_file
from scenarios.record_writer import LINE_BYTES_MAX
from scenarios.watch.messages import LINES_MAX, RecordLines

# Read first, so that a fault precedes the records of its effects.
_TOP_LEVEL_FILES = ("phases.jsonl", "supervisor.jsonl", "faults.jsonl")
_FOLDERS = ("trace", "history", "ledger", "picture")
CHUNK_BYTES = LINE_BYTES_MAX  # a longer line would never fit in one read
_decoder = msgspec.json.Decoder(dict[str, Any])


class Tail:
    """A reader of all record files in one run directory, starting at their first lines."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._positions: dict[str, tuple[int, int]] = {}  # the bytes and lines already returned from each file

    def read_new(self) -> list[RecordLines]:
        """Return the next batch of lines from each file that has new complete lines."""
        return [batch for file in self._list_record_files() if (batch := self._read_new_lines(file)) is not None]

    def unread_bytes(self) -> int:
        """Return the number of bytes that are written but not yet returned."""
        return sum(
            (self._root / file).stat().st_size - self._positions.get(file, (0, 0))[0]
            for file in self._list_record_files()
        )

    def _list_record_files(self) -> Iterator[str]:
        yield from (file for file in _TOP_LEVEL_FILES if (self._root / file).is_file())
        for folder in _FOLDERS:
            yield from (f"{folder}/{path.name}" for path in sorted((self._root / folder).glob("*.jsonl")))

    def _read_new_lines(self, file: str) -> RecordLines | None:
        offset, lines_done = self._positions.get(file, (0, 0))
        if (self._root / file).stat().st_size == offset:
            return None
        with open_file(self._root / file, sys.maxsize) as opened:
            opened.seek(offset)
            chunk = opened.read(CHUNK_BYTES)
        complete_lines = chunk[: chunk.rfind(b"\n") + 1].splitlines(keepends=True)[:LINES_MAX]
        if not complete_lines:
            return None
        self._positions[file] = (offset + sum(map(len, complete_lines)), lines_done + len(complete_lines))
        return RecordLines(file, lines_done + 1, tuple(map(_decode_object, complete_lines)))


def _decode_object(raw: bytes) -> dict[str, Any]:
    try:
        return _decoder.decode(raw)
    except UNDECODABLE:
        return {}
