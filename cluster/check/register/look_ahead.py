"""Prunes the linearizability search of a key with appends, by looking at the values that later operations need.

For example, "a" and "b" are appended concurrently, and a later read returns "ba". A partial linearization (a
`SearchNode`) that starts with "a" can be discarded at once, instead of when the search reaches the read.

Operations are identified by their index in an `IndexedHistory`.
"""

from bisect import bisect_left
from typing import NamedTuple

from cluster.check.models import observed_value
from cluster.check.operations import Operation
from cluster.check.register.append_content import Content, may_become, may_contribute_to, to_content
from cluster.check.register.indexed_history import IndexedHistory, SearchNode

_OBSERVERS_MAX = 64  # the maximum number of observers to test for one partial linearization
_MUTATIONS_PER_STEP = 50  # examining this many mutations costs as much as one step of the search


class _Contributors(NamedTuple):
    """The mutations that may have contributed to the value `observed`, as (index, operation) pairs.

    `from_index` is where the scan of the successful operations began.
    """

    observed: Content
    from_index: int
    successful: list[tuple[int, Operation]]
    indeterminate: list[tuple[int, Operation]]


class LookAhead:
    """Tests partial linearizations against the next few observers."""

    def __init__(self, history: IndexedHistory) -> None:
        self._history = history
        self._contributors_by_observer: dict[int, _Contributors] = {}
        self._mutations_examined = 0

    @property
    def steps(self) -> int:
        """The work done so far, which counts towards the search's step limit."""
        return self._mutations_examined // _MUTATIONS_PER_STEP

    def is_viable(self, node: SearchNode) -> bool:
        """Return False if an upcoming observer can no longer get the value that it needs."""
        _, first_unlinearized, done_ahead, _ = node
        history = self._history
        observers = history.observer_indexes
        at = bisect_left(observers, first_unlinearized)
        # Test as many observers as there are concurrent operations.
        concurrency = len(history.open_reads[first_unlinearized]) + len(history.open_mutations[first_unlinearized])
        tests_left = min(concurrency, _OBSERVERS_MAX)
        while at < len(observers) and tests_left:
            observer = observers[at]
            if not done_ahead >> (observer - first_unlinearized) & 1:
                tests_left -= 1
                if not self._can_value_still_arise(node, observer):
                    return False
            at += 1
        return True

    def _can_value_still_arise(self, node: SearchNode, observer_index: int) -> bool:
        """Return whether the mutations that `node` has not linearized yet may produce the observer's value."""
        value, first_unlinearized, done_ahead, done_indeterminate = node
        contributors = self._find_contributors(observer_index, first_unlinearized)
        self._mutations_examined += 1 + len(contributors.successful) + len(contributors.indeterminate)
        left = [
            o
            for n, o in contributors.successful
            if n >= first_unlinearized and not done_ahead >> (n - first_unlinearized) & 1
        ]
        left += [o for n, o in contributors.indeterminate if not done_indeterminate >> n & 1]
        bases = [to_content(value), *(to_content(o.value) for o in left if o.f != "append")]
        pieces = [to_content(o.value) for o in left if o.f == "append"]
        return any(may_become(base, contributors.observed, pieces) for base in bases)

    def _find_contributors(self, observer_index: int, from_index: int) -> _Contributors:
        contributors = self._contributors_by_observer.get(observer_index)
        if contributors is None or contributors.from_index > from_index:
            history = self._history
            observed = to_content(observed_value(history.successful[observer_index]))
            # Only mutations that were invoked before the observer completed count.
            indexes = dict.fromkeys((*range(from_index, observer_index), *history.open_mutations[observer_index]))
            indeterminate = history.indeterminate[: history.indeterminate_counts[observer_index]]
            contributors = self._contributors_by_observer[observer_index] = _Contributors(
                observed,
                from_index,
                [(n, history.successful[n]) for n in indexes if may_contribute_to(history.successful[n], observed)],
                [(n, o) for n, o in enumerate(indeterminate) if may_contribute_to(o, observed)],
            )
        return contributors
