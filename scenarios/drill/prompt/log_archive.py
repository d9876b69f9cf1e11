"""Keeps the logs of a drill's completed batches, so that they can be searched.

A batch without a valid result is *rerun* under the same number. A batch's log is stored as part of its *observation*
(`BatchObservation`), which is what the trainee can see of it.

Invariant: each batch's log is kept compressed. A search decompresses one batch at a time.
"""

import zlib
from collections.abc import Callable, Sequence

import msgspec

from scenarios.drill.engine.session import DrillSession
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log_lines import LogEntry, ObservedLine, find_matches, split_search_terms
from scenarios.drill.trainee import search
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.drill.trainee.search import SearchResult

_FASTEST_COMPRESSION = 1
_LINE_DECODER = msgspec.msgpack.Decoder(ObservedLine)


class _EncodedLog(msgspec.Struct):
    """The fields of a stored `BatchObservation` that a search needs, with its lines still encoded."""

    lines: tuple[msgspec.Raw, ...] = ()
    # When the batch was set up, on the log's clock (`setup_ns`) and on the drill's clock (`setup_s`). Together they
    # convert a line's timestamp to the drill's clock.
    setup_ns: int = 0
    setup_s: float = 0.0


class LogArchive:
    """Keeps the logs of completed batches.

    Args:
        load: Reads a batch's observation from its files, and may block. It is used for batches not passed to `add`.
    """

    def __init__(self, load: Callable[[BatchResult], BatchObservation]) -> None:
        self._load = load
        self._compressed: dict[tuple[int, float], bytes] = {}
        self._indexes: dict[tuple[int, float], bytes] = {}  # compressed results of `_search_texts`

    def add(self, batch: BatchResult, observation: BatchObservation) -> None:
        """Keep a batch's log, so that a search does not have to read its files."""
        if _batch_run_key(batch) not in self._compressed:
            self._compressed[_batch_run_key(batch)] = zlib.compress(
                msgspec.msgpack.encode(observation), _FASTEST_COMPRESSION
            )

    def read(self, batch: BatchResult) -> BatchObservation:
        """Return a batch's observation with all its log lines."""
        return msgspec.msgpack.decode(self._decompress(batch), type=BatchObservation)

    def _decompress(self, batch: BatchResult) -> bytes:
        if _batch_run_key(batch) not in self._compressed:
            self.add(batch, self._load(batch))
        return zlib.decompress(self._compressed[_batch_run_key(batch)])

    def search(self, batches: Sequence[BatchResult], phrase: str) -> SearchResult:
        """Find the lines that contain `phrase`. The matches of a rerun replace those of the batch's earlier run."""
        return self.extend_search(SearchResult(phrase), batches)

    def extend_search(self, result: SearchResult, batches: Sequence[BatchResult]) -> SearchResult:
        """Return `result` with the matches in further batches."""
        terms = [term.encode(errors="replace") for term in split_search_terms(result.phrase)]
        if not terms:  # an empty phrase has its own rule for periodic lines
            for batch in batches:
                result = result.with_batch(batch.number, self.read(batch))
            return result
        found = [find_matches(self._search_texts(batch), terms) for batch in batches]
        counts = {batch.number: len(indexes) for batch, indexes in zip(batches, found, strict=True)}
        for batch, indexes in zip(batches, found, strict=True):
            # Newer matches displace this batch's. Those of the last batch do not count, as a rerun may replace them.
            newer = sum(count for number, count in counts.items() if batch.number < number < batches[-1].number)
            kept = indexes[max(0, len(indexes) + newer - search.MATCHES_MAX) :]
            result = result.with_matches(batch.number, self._read_entries(batch, kept), len(indexes))
        return result

    def _read_entries(self, batch: BatchResult, indexes: Sequence[int]) -> tuple[LogEntry, ...]:
        """Decode only the given lines of a batch."""
        if not indexes:
            return ()
        log = msgspec.msgpack.decode(self._decompress(batch), type=_EncodedLog)
        clock = BatchObservation(setup_ns=log.setup_ns, setup_s=log.setup_s)
        return clock.to_entries(batch.number, (_LINE_DECODER.decode(log.lines[index]) for index in indexes))

    def _search_texts(self, batch: BatchResult) -> list[bytes]:
        """Return `ObservedLine.search_text` for each line of a batch. The texts are built on the first search."""
        if _batch_run_key(batch) not in self._indexes:
            texts = [line.search_text.encode(errors="replace") for line in self.read(batch).lines]
            self._indexes[_batch_run_key(batch)] = zlib.compress(msgspec.msgpack.encode(texts), _FASTEST_COMPRESSION)
        return msgspec.msgpack.decode(zlib.decompress(self._indexes[_batch_run_key(batch)]), type=list[bytes])


def archive_logs(session: DrillSession) -> LogArchive:
    """Return an archive that receives the log of each batch that the session completes from now on."""
    archive = LogArchive(session.load_observation)

    def add_last_batch(announcement: str) -> None:
        if session.observations:
            archive.add(session.batches[-1], session.observations[-1])

    session.listeners.append(add_last_batch)
    session.set_batch_loader(archive.read)
    return archive


def _batch_run_key(batch: BatchResult) -> tuple[int, float]:
    """Return a key that identifies a batch and distinguishes it from its rerun."""
    return batch.number, batch.began_s
