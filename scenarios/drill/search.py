"""Searches the logs of all completed batches of a drill.

Invariant: memory is bounded. Each batch's log is kept compressed and is decoded one batch at a time, and a search
returns at most `MATCHES_MAX` lines.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import msgspec

from scenarios.drill.log import BatchResult
from scenarios.drill.observations import BatchObservation, LogEntry

if TYPE_CHECKING:
    from scenarios.drill.session import DrillSession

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

    def with_batch(self, number: int, observation: BatchObservation) -> SearchResult:
        """Return the result extended by a later batch, which replaces an earlier run with the same number."""
        matches = observation.entries(number, self.phrase)
        earlier = [entry for entry in self.entries if entry.batch != number]
        return SearchResult(self.phrase, (*earlier, *matches)[-MATCHES_MAX:], self.counts | {number: len(matches)})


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
        """Find the lines that contain `phrase`. Of a batch that ran twice, only the second run counts."""
        result = SearchResult(phrase)
        for batch in batches:
            result = result.with_batch(batch.number, self.read(batch))
        return result


def archive_logs(session: DrillSession) -> LogArchive:
    """Return an archive that receives the log of each batch that the session completes from now on."""
    archive = LogArchive(session.load_observation)

    def add_last_batch(announcement: str) -> None:
        if session.observations:
            archive.add(session.batches[-1], session.observations[-1])

    session.listeners.append(add_last_batch)
    return archive


def _key(batch: BatchResult) -> tuple[int, float]:
    """Identify one run of a batch: a batch without a valid result runs again under the same number."""
    return batch.number, batch.began_s
