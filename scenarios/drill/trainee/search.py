"""The result of a search across the logs of a drill's batches.

A batch without a valid result is retried under the same number, and the retry's matches replace those of the first
attempt.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from scenarios.drill.trainee.log_lines import LogEntry
from scenarios.drill.trainee.observations import BatchObservation

MATCHES_MAX = 2_000


class SearchResult(msgspec.Struct, frozen=True):
    """The lines that contain `phrase`.

    Attributes:
        entries: The newest `MATCHES_MAX` matches, oldest first.
        counts: The number of matches in each batch that was searched, by batch number.
        earlier_entries: `entries` as it was before the latest batch was added. It is kept so that a retry can replace
            that batch's matches.
    """

    phrase: str = ""
    entries: tuple[LogEntry, ...] = ()
    counts: dict[int, int] = {}
    earlier_entries: tuple[LogEntry, ...] = ()

    def with_batch(self, batch_number: int, observation: BatchObservation) -> SearchResult:
        """Return the result with the matches of one more batch, or of a retry of the latest batch."""
        lines = observation.search_lines(self.phrase)
        return self.with_matches(batch_number, observation.to_entries(batch_number, lines[-MATCHES_MAX:]), len(lines))

    def with_matches(self, batch_number: int, newest_matches: Sequence[LogEntry], match_count: int) -> SearchResult:
        """Extend the result like `with_batch`, with matches that the caller has already found.

        `newest_matches` holds up to `MATCHES_MAX` of the batch's `match_count` matches.
        """
        earlier = self.earlier_entries if batch_number in self.counts else self.entries
        counts = self.counts | {batch_number: match_count}
        return SearchResult(self.phrase, (*earlier, *newest_matches)[-MATCHES_MAX:], counts, earlier)
