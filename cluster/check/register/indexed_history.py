"""Indexes one key's operations for the linearizability search, and records which of them overlap."""

from collections.abc import Sequence

from cluster.check.models import Value, has_append
from cluster.check.operations import NEVER, Operation
from cluster.check.register.search import SearchLimitExceeded

# A partial linearization, as a plain tuple for speed: `(value, first_unlinearized, done_ahead, done_indeterminate)`.
# - `value`: the key's value after the operations that are linearized so far.
# - `first_unlinearized`: the index of the first successful operation that is not linearized yet.
# - `done_ahead`: bit `i` is set if the successful operation `first_unlinearized + i` is linearized.
# - `done_indeterminate`: bit `i` is set if the indeterminate operation `i` is linearized.
SearchNode = tuple[Value, int, int, int]

# Limit on the pairs of overlapping operations. Concurrency 150 over 10,000 operations gives 1.5 million pairs;
# concurrency 10 over a million gives 10 million, which take 80 MB.
OVERLAPS_MAX = 12_000_000


class IndexedHistory:
    """One key's operations. The constructor raises `SearchLimitExceeded` if too many overlap.

    Attributes:
        successful: The successful operations, in completion order. The indexes below refer to this list.
        indeterminate: The indeterminate mutations, in invocation order.
        observer_indexes: The indexes of the reads and CAS operations, which each require the key to have a given value.
        open_reads: For each successful operation, the indexes of the reads that are in progress when it completes.
        open_mutations: Like `open_reads`, but lists the successful mutations that are in progress.
        indeterminate_counts: For each successful operation, how many indeterminate ones are invoked before it ends.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self.successful = sorted((o for o in operations if o.outcome == "ok"), key=lambda o: o.effective_by)
        self.indeterminate = [o for o in operations if o.affects_linearizability and o.effective_by == NEVER]
        self.has_appends = has_append(operations)
        self.observer_indexes = [index for index, o in enumerate(self.successful) if o.f in ("read", "cas")]
        self.open_reads: list[list[int]] = []
        self.open_mutations: list[list[int]] = []
        self.indeterminate_counts: list[int] = []
        self._index_overlaps()

    def _index_overlaps(self) -> None:
        successful = self.successful
        by_invocation = sorted(range(len(successful)), key=lambda n: successful[n].invoked_at)
        in_progress: dict[int, None] = {}
        invoked_count = indeterminate_count = overlap_count = 0
        for index, operation in enumerate(successful):
            while (
                invoked_count < len(by_invocation)
                and successful[by_invocation[invoked_count]].invoked_at < operation.effective_by
            ):
                in_progress[by_invocation[invoked_count]] = None
                invoked_count += 1
            while (
                indeterminate_count < len(self.indeterminate)
                and self.indeterminate[indeterminate_count].invoked_at < operation.effective_by
            ):
                indeterminate_count += 1
            overlap_count += len(in_progress)
            if overlap_count > OVERLAPS_MAX:
                raise SearchLimitExceeded("too many operations overlap")
            # These operations can be linearized next while `first_unlinearized` is `index`: an operation takes effect
            # between its invocation and its completion. A node's size thus depends on the concurrency, not on the
            # length of the history.
            self.open_reads.append([n for n in in_progress if successful[n].f == "read"])
            self.open_mutations.append(sorted(n for n in in_progress if successful[n].f != "read"))
            self.indeterminate_counts.append(indeterminate_count)
            del in_progress[index]
        # After the last completion, only indeterminate operations can take effect.
        self.open_reads.append([])
        self.open_mutations.append([])
        self.indeterminate_counts.append(len(self.indeterminate))
