"""A register to which nothing was written twice: then each read tells which write it saw, and one look at the whole history decides.

What saw or made one value takes effect without a break, and so does what a compare-and-set chained to it. Of two such blocks one comes
first. A block must come before another if something in it returned before something in the other began; an order of all exists unless two
blocks must each come before the other (Gibbons & Korach 1997, "Testing shared memories", §4, where blocks are called clusters).

Law 1: only a yes counts. A history that is not so, or has a value that was written twice, is the other judges' matter: they know where it
breaks.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise

from cluster.check.models import State
from cluster.check.operations import NEVER, Operation

# Of some operations: the place of the first return, and that of the last invocation.
Span = tuple[int, int]
_NOTHING = (NEVER, -1)
_BEFORE_ALL = (-1, -1)


def is_plainly_linearizable(operations: Sequence[Operation], start: State) -> bool:
    """Whether one look tells that the operations of a register that began with `start` are linearizable."""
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
        return False  # two swaps met the same value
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
    """Of the reads of each value."""
    returned: dict[State, int] = {}
    begun: dict[State, int] = {}
    for o in operations:
        if o.f == "read" and o.outcome == "ok":
            value = o.value
            ended = o.ended
            if ended < returned.get(value, NEVER):
                returned[value] = ended
            begun[value] = o.begun  # they stand in order of invocation
    return {value: (ended, begun[value]) for value, ended in returned.items()}


def _operations_with_effect(
    writers: Mapping[State, Operation], reads: Iterable[State], start: State
) -> list[Operation] | None:
    """The writes and swaps that returned, and of the others those whose value was met; None if a value that was met was never made."""
    effective = [o for o in writers.values() if o.outcome == "ok"]
    met = [*reads, *(o.expect for o in effective if o.f == "cas")]
    added: set[State] = set()
    while met:
        value = met.pop()
        if value == start:
            continue
        writer = writers.get(value)
        if writer is None:
            return None
        if writer.outcome != "ok" and value not in added:
            added.add(value)
            effective.append(writer)
            if writer.f == "cas":
                met.append(writer.expect)
    return effective


def _joined_in_order(spans: Iterable[Span]) -> Span | None:
    """The span of all, if they can take effect one after the other: none returned before one that comes earlier had begun."""
    returned, begun = _NOTHING
    for first_return, last_begun in spans:
        if first_return < begun:
            return None
        returned = min(returned, first_return)
        begun = max(begun, last_begun)
    return returned, begun


def _can_be_ordered(blocks: Iterable[Span]) -> bool:
    """Whether no two blocks must each come before the other."""
    # Only a block in which something returned before something else began can keep another from its place.
    long = sorted(block for block in blocks if block[0] < block[1])
    if any(after[0] < before[1] for before, after in pairwise(long)):
        return False
    returns = [returned for returned, _ in long]
    for returned, begun in blocks:
        if returned >= begun:
            at = bisect_left(returns, begun) - 1
            if at >= 0 and returned < long[at][1]:
                return False
    return True
