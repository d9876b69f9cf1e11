"""The result of a search across the logs of a drill's batches.

A batch without a valid result is retried under the same number, and the retry's matches replace those of the first
attempt.

Each batch of an incident drill starts the service afresh, and its workload reuses the same IDs. Listed together, five
batches would show a correctly refunded order-1001 as refunded five times. So such a drill searches every batch, but
lists the matches of only one. Lab and server drills keep one service running, and list all matches.
"""

from collections.abc import Sequence

import msgspec

from scenarios.drill.model.log_lines import LogEntry
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.drill.trainee.trends import BatchState, ObservedBatch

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

    def choose_batch(self, batches: Sequence[ObservedBatch]) -> int:
        """Return the number of the batch whose matches to list first, or 0 if nothing matches.

        That is the latest batch with customer impact, so that a mitigation does not hide the evidence. If no such
        batch has a match in `entries`, it is the latest one that has.
        """
        matching = {entry.batch for entry in self.entries}
        impacted = {batch.number for batch in batches if batch.state == BatchState.IMPACTED}
        return max(matching & impacted or matching, default=0)

    def only_batch(self, batch_number: int) -> SearchResult:
        """Return the result without the matches of the other batches."""
        entries = tuple(entry for entry in self.entries if entry.batch == batch_number)
        return SearchResult(self.phrase, entries, {batch_number: self.counts.get(batch_number, 0)})

    def list_other_batches(self, batch_number: int) -> list[int]:
        """Return the numbers of the other batches that have matches."""
        return [number for number, count in self.counts.items() if count and number != batch_number]
