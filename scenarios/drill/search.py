"""The result of a search across the batches of a drill. It holds at most `MATCHES_MAX` lines."""

from __future__ import annotations

import msgspec

from scenarios.drill.observations import BatchObservation, LogEntry

MATCHES_MAX = 2_000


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
