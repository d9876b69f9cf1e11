"""Keeps the logs of a drill's completed batches (runs of the service's workload), so that they can be searched.

Invariant: each batch's log is kept compressed, and a search decodes one batch at a time.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Sequence

import msgspec

from scenarios.drill.log import BatchResult
from scenarios.drill.observations import BatchObservation
from scenarios.drill.search import SearchResult
from scenarios.drill.session import DrillSession

_FASTEST_COMPRESSION = 1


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
        """Find the lines that contain `phrase`. If a batch ran twice, search only its second run."""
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
