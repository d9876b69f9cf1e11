"""A search-free linearizability test for registers in which no value is written twice.

With distinct values, each read identifies the write that it observed. The operations that write or observe one value,
and those chained to them by compare-and-set, form a contiguous *block* in any linearization. A block must precede
another if one of its operations returned before one of the other's was invoked. A linearization exists unless two
blocks must each precede the other (Gibbons & Korach 1997, "Testing shared memories", §4, which calls them clusters).

Only a positive result is used. Any other history goes to the full checkers, which also locate the violation.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise

from cluster.check.models import State
from cluster.check.operations import NEVER, Operation

# For a set of operations: the positions of the first completion and of the last invocation.
Span = tuple[int, int]
_NOTHING = (NEVER, -1)
_BEFORE_ALL = (-1, -1)


def prove_linearizable(operations: Sequence[Operation], start: State) -> bool:
    """Return True if the fast test proves the history linearizable from `start`. False is inconclusive."""
    writers: dict[State, Operation] = {}
    for o in operations:
        if o.f != "read" and o.outcome != "fail":
            if o.value in writers or o.value == start:
                return False
            writers[o.value] = o
    reads = _spans_of_reads(operations)
    effective = _operations_with_effect(writers, reads, start)
    if effective is None:
        return False
    swaps = {o.expect: o for o in effective if o.f == "cas"}
    writes = [o for o in effective if o.f == "write"]
    if len(swaps) + len(writes) < len(effective):
        return False  # two successful CAS operations expected the same value
    blocks = []
    chained = 0
    for write in (None, *writes):
        value, span = (start, _BEFORE_ALL) if write is None else (write.value, (write.ended, write.begun))
        chain = [span, reads.get(value, _NOTHING)]
        while value in swaps:
            swap = swaps[value]
            value = swap.value
            chain += ((swap.ended, swap.begun), reads.get(value, _NOTHING))
            chained += 1
        block = _joined_in_order(chain)
        if block is None:
            return False
        blocks.append(block)
    return chained == len(swaps) and _can_be_ordered(blocks)


def _spans_of_reads(operations: Iterable[Operation]) -> dict[State, Span]:
    """Return the span of the successful reads of each value."""
    returned: dict[State, int] = {}
    begun: dict[State, int] = {}
    for o in operations:
        if o.f == "read" and o.outcome == "ok":
            value = o.value
            ended = o.ended
            if ended < returned.get(value, NEVER):
                returned[value] = ended
            begun[value] = o.begun  # operations are in invocation order
    return {value: (ended, begun[value]) for value, ended in returned.items()}


def _operations_with_effect(
    writers: Mapping[State, Operation], reads: Iterable[State], start: State
) -> list[Operation] | None:
    """Return the mutations that succeeded or whose value was observed; None if an observed value was never written."""
    effective = [o for o in writers.values() if o.outcome == "ok"]
    observed_values = [*reads, *(o.expect for o in effective if o.f == "cas")]
    added: set[State] = set()
    while observed_values:
        value = observed_values.pop()
        if value == start:
            continue
        writer = writers.get(value)
        if writer is None:
            return None
        if writer.outcome != "ok" and value not in added:
            added.add(value)
            effective.append(writer)
            if writer.f == "cas":
                observed_values.append(writer.expect)
    return effective


def _joined_in_order(spans: Iterable[Span]) -> Span | None:
    """Merge the spans. Return None if their order contradicts real-time order."""
    returned, begun = _NOTHING
    for first_return, last_begun in spans:
        if first_return < begun:
            return None
        returned = min(returned, first_return)
        begun = max(begun, last_begun)
    return returned, begun


def _can_be_ordered(blocks: Iterable[Span]) -> bool:
    """Return whether no two blocks must each precede the other."""
    # A conflict needs a block in which one operation returned before another was invoked.
    spanning = sorted(block for block in blocks if block[0] < block[1])
    if any(after[0] < before[1] for before, after in pairwise(spanning)):
        return False
    returns = [returned for returned, _ in spanning]
    for returned, begun in blocks:
        if returned >= begun:
            at = bisect_left(returns, begun) - 1
            if at >= 0 and returned < spanning[at][1]:
                return False
    return True
