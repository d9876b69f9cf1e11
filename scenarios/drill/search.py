"""Searches the logs of all completed batches of a drill.

Invariant: memory is bounded. Each batch's log is kept compressed and is decoded one batch at a time, and a search
returns at most `MATCHES_MAX` lines.
"""

from __future__ import annotations

import zlib
from collections import deque
from collections.abc import Callable, Sequence

import msgspec

from scenarios.drill.observations import BatchObservation, LogEntry
from scenarios.drill.scoring import BatchResult

MATCHES_MAX = 2_000
_FASTEST_COMPRESSION = 1


class SearchResult(msgspec.Struct, frozen=True):
    """The lines that contain `phrase`.

    Attributes:
        entries: The newest `MATCHES_MAX` matches, oldest first.
        counts: The number of matches in each batch that was searched, by batch number.
    """

    phrase: str = ""
    entries: tuple[LogEntry, ...] = ()
    counts: dict[int, int] = {}


class LogArchive:
    """Keeps the logs of completed batches. `load` reads a batch that was not added, and may block on file reads."""

    def __init__(self, load: Callable[[BatchResult], BatchObservation]) -> None:
        self._load = load
        self._compressed: dict[tuple[int, float], bytes] = {}

    def add(self, batch: BatchResult, observation: BatchObservation) -> None:
        """Keep a batch's log, so that a search does not have to read its files."""
        if _key(batch) not in self._compressed:
            self._compressed[_key(batch)] = zlib.compress(msgspec.msgpack.encode(observation), _FASTEST_COMPRESSION)

    def read(self, batch: BatchResult) -> BatchObservation:
        """Return a batch's observation with all its log lines."""
        if _key(batch) not in self._compressed:
            self.add(batch, self._load(batch))
        return msgspec.msgpack.decode(zlib.decompress(self._compressed[_key(batch)]), type=BatchObservation)

    def search(self, batches: Sequence[BatchResult], phrase: str) -> SearchResult:
        """Find the lines that contain `phrase`. Of a batch that ran twice, only the second run is searched."""
        entries = deque[LogEntry](maxlen=MATCHES_MAX)
        counts: dict[int, int] = {}
        for number, batch in {batch.number: batch for batch in batches}.items():
            matches = self.read(batch).entries(number, phrase)
            counts[number] = len(matches)
            entries.extend(matches)
        return SearchResult(phrase, tuple(entries), counts)


def _key(batch: BatchResult) -> tuple[int, float]:
    """Identify one run of a batch: a batch without a valid result runs again under the same number."""
    return batch.number, batch.began_s
