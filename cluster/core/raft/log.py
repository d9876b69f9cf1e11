"""The in-memory Raft log (§5.3).

A *run* is a sequence of consecutive entries with the same term. The log records where each run starts, so that finding
a term does not require a scan.

Invariants:
- Indexes are contiguous: the entry at list position `i` has index `first_index + i`.
- Terms never decrease along the log.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import accumulate
from operator import attrgetter

from cluster.core.errors import InvariantViolation
from cluster.core.raft.messages import Entry
from cluster.core.types import APPEND_BYTES_MAX, APPEND_ENTRIES_MAX

_get_data = attrgetter("data")


class Log:
    """The entries `first_index..last_index`. `base_term` is the term of the entry before them, or 0 if none exists."""

    __slots__ = (
        "_entries",
        "_run_starts",
        "_run_terms",
        "_runs_cache",
        "_runs_cache_limit",
        "base_term",
        "first_index",
        "last_index",
        "last_term",
    )

    def __init__(self, entries: Sequence[Entry] = (), first_index: int = 1, base_term: int = 0) -> None:
        self.first_index = first_index
        self.base_term = base_term
        self.last_index = first_index - 1
        self.last_term = base_term
        self._entries: list[Entry] = []
        # Term runs: run k has term `_run_terms[k]` and begins at `_run_starts[k]`.
        self._run_starts: list[int] = []
        self._run_terms: list[int] = []
        # The last result of `runs`, which is called often and rarely changes. None when it is invalid.
        self._runs_cache: tuple[tuple[int, int], ...] | None = None
        self._runs_cache_limit = 0
        self.append(entries)

    def append(self, entries: Sequence[Entry]) -> None:
        """Add `entries` after `last_index`."""
        if not entries:
            return
        if not (entries[0].term == self.last_term == entries[-1].term and self._run_starts):
            self._extend_runs(entries)
        self._entries.extend(entries)
        self.last_index += len(entries)
        self.last_term = entries[-1].term

    def _extend_runs(self, entries: Sequence[Entry]) -> None:
        assert len(self._entries) == self.last_index - self.first_index + 1, "indexes are contiguous"
        self._runs_cache = None
        term = self.last_term if self._run_starts else None
        for index, entry in enumerate(entries, self.last_index + 1):
            if entry.term != term:
                term = entry.term
                self._run_starts.append(index)
                self._run_terms.append(term)

    def truncate(self, from_index: int) -> None:
        """Delete the entry at `from_index` and all later entries. Raise `InvariantViolation` if it does not exist."""
        if not self.first_index <= from_index <= self.last_index:
            bounds = f"{self.first_index}..{self.last_index}"
            raise InvariantViolation(
                "truncation stays inside the log", f"cannot truncate at {from_index}: the log holds {bounds}"
            )
        self._runs_cache = None
        del self._entries[from_index - self.first_index :]
        runs = bisect_left(self._run_starts, from_index)
        del self._run_starts[runs:], self._run_terms[runs:]
        self.last_index = from_index - 1
        self.last_term = self._entries[-1].term if self._entries else self.base_term

    def compact(self, to_index: int) -> None:
        """Discard the entries up to and including `to_index`, and keep that entry's term as `base_term`.

        Do nothing if the log does not hold `to_index`.
        """
        if not self.first_index <= to_index <= self.last_index:
            return
        self._runs_cache = None
        term = self.term_at(to_index)
        del self._entries[: to_index + 1 - self.first_index]
        dropped_runs = bisect_right(self._run_starts, to_index) - 1
        del self._run_starts[:dropped_runs], self._run_terms[:dropped_runs]
        self.first_index = to_index + 1
        self.base_term = term
        if not self._entries:
            self._run_starts = []
            self._run_terms = []
        elif len(self._run_starts) > 1 and self._run_starts[1] == self.first_index:
            del self._run_starts[0], self._run_terms[0]
        else:
            self._run_starts[0] = self.first_index

    def reset(self, index: int, term: int) -> None:
        """Discard all entries and continue after a snapshot that ends at (`index`, `term`)."""
        self._runs_cache = None
        self._entries = []
        self._run_starts = []
        self._run_terms = []
        self.first_index = index + 1
        self.base_term = term
        self.last_index = index
        self.last_term = term

    def term_at(self, index: int) -> int:
        """Return the term of entry `index`, which may be `first_index - 1`."""
        if index == self.last_index:
            return self.last_term
        if index == self.first_index - 1:
            return self.base_term
        if not self.first_index <= index < self.last_index:
            raise InvariantViolation(
                "only held entries have terms", f"index {index} is not in {self.first_index}..{self.last_index}"
            )
        return self._entries[index - self.first_index].term

    def matches(self, index: int, term: int) -> bool:
        """Return whether the log has an entry with this index and term: the AppendEntries consistency check (§5.3).

        The last compacted entry, `first_index - 1`, also counts, because its term is known.
        """
        if index == self.last_index:
            return term == self.last_term
        return self.first_index - 1 <= index < self.last_index and self.term_at(index) == term

    def first_conflict(self, prev_index: int, entries: Sequence[Entry]) -> int:
        """Return the position in `entries` of the first entry that this log lacks or holds with a different term.

        `entries[0]` has the log index `prev_index + 1`. If all entries match, the result is `len(entries)`.
        """
        if prev_index >= self.last_index:
            return 0  # fast path: all entries are new
        overlap = min(len(entries), self.last_index - prev_index)
        start = prev_index + 1 - self.first_index
        for position in range(overlap):
            if self._entries[start + position].term != entries[position].term:
                return position
        return overlap

    def conflict_hint(self, prev_index: int) -> tuple[int, int]:
        """Return the (index, term) hint for rejecting an AppendEntries at `prev_index` (§5.3).

        The hint is the first index of the conflicting term, or (last index + 1, 0) if the log is too short.
        """
        if prev_index > self.last_index:
            return self.last_index + 1, 0
        run = bisect_right(self._run_starts, prev_index) - 1
        return self._run_starts[run], self._run_terms[run]

    def last_of_term(self, term: int) -> int:
        """Return the last index with `term`, or 0 if there is none."""
        run = bisect_left(self._run_terms, term)
        if run == len(self._run_terms) or self._run_terms[run] != term:
            return 0
        return self._run_starts[run + 1] - 1 if run + 1 < len(self._run_starts) else self.last_index

    def slice(self, first: int, last: int) -> list[Entry]:
        """Return the entries from `first` to `last`, inclusive."""
        return self._entries[first - self.first_index : last + 1 - self.first_index]

    def next_batch(self, first: int, count_max: int = APPEND_ENTRIES_MAX) -> tuple[Entry, ...]:
        """Return the entries for one AppendEntries, starting at index `first`: as many as fit.

        An entry that exceeds the size limit on its own is still returned.
        """
        start = first - self.first_index
        chunk = self._entries[start : start + count_max]
        sizes = list(accumulate(map(len, map(_get_data, chunk))))
        if sizes and sizes[-1] > APPEND_BYTES_MAX:
            del chunk[max(1, bisect_right(sizes, APPEND_BYTES_MAX)) :]
        return tuple(chunk)

    def is_more_up_to_date(self, last_index: int, last_term: int) -> bool:
        """Return whether this log is more up to date than one that ends at (`last_index`, `last_term`) (§5.4.1)."""
        return (self.last_term, self.last_index) > (last_term, last_index)

    def runs(self, limit: int) -> tuple[tuple[int, int], ...]:
        """Return the last `limit` term runs as (first index, term), oldest first."""
        if self._runs_cache is None or self._runs_cache_limit != limit:
            self._runs_cache = tuple(zip(self._run_starts[-limit:], self._run_terms[-limit:], strict=True))
            self._runs_cache_limit = limit
        return self._runs_cache
