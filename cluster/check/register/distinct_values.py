"""A fast linearizability test for a register in which no value is written twice.

With distinct values, each read identifies its write: a read of 3 must come after the only write of 3, and before the
next write. A write and the reads of its value therefore form a *block*, which is contiguous in any linearization. A
compare-and-set (CAS) extends a block. With a CAS from 3 to 4, the block is: write 3, reads of 3, the CAS, reads of 4.

The history is linearizable if the blocks can be put in an order that respects real time. That is possible unless two
blocks must each precede the other (Gibbons & Korach 1997, "Testing shared memories", §4, where blocks are "clusters").

The test never reports a violation. If it cannot prove the history linearizable, the caller runs the full checkers.
"""

from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise

from cluster.check.models import Value
from cluster.check.operations import NEVER, Operation

# `(first_completion, last_invocation)` of a set of operations, as positions in the history. Set A must precede set B if
# A's first completion is before B's last invocation.
Span = tuple[int, int]
_EMPTY_SPAN = (NEVER, -1)
_INITIAL_VALUE_SPAN = (-1, -1)  # the initial value precedes every operation


def prove_linearizable(operations: Sequence[Operation], initial_value: Value) -> bool:
    """Return True if the fast test proves the history linearizable from `initial_value`. False is inconclusive."""
    writers: dict[Value, Operation] = {}
    for o in operations:
        if o.f != "read" and o.outcome != "fail":
            if o.value in writers or o.value == initial_value:
                return False
            writers[o.value] = o
    reads = _spans_of_reads(operations)
    effective = _find_effective_mutations(writers, reads, initial_value)
    if effective is None:
        return False
    cas_by_expected = {o.expect: o for o in effective if o.f == "cas"}
    writes = [o for o in effective if o.f == "write"]
    if len(cas_by_expected) + len(writes) < len(effective):
        return False  # two successful CAS operations expected the same value
    blocks = []
    chained_cas_count = 0
    for write in (None, *writes):
        value = initial_value if write is None else write.value
        span = _INITIAL_VALUE_SPAN if write is None else (write.effective_by, write.invoked_at)
        chain = [span, reads.get(value, _EMPTY_SPAN)]
        while value in cas_by_expected:
            cas = cas_by_expected[value]
            value = cas.value
            chain += ((cas.effective_by, cas.invoked_at), reads.get(value, _EMPTY_SPAN))
            chained_cas_count += 1
        block = _merge_spans(chain)
        if block is None:
            return False
        blocks.append(block)
    return chained_cas_count == len(cas_by_expected) and _can_be_ordered(blocks)


def _spans_of_reads(operations: Iterable[Operation]) -> dict[Value, Span]:
    first_completion: dict[Value, int] = {}
    invoked_at: dict[Value, int] = {}
    for o in operations:
        if o.f == "read" and o.outcome == "ok":
            value = o.value
            returned_at = o.effective_by
            if returned_at < first_completion.get(value, NEVER):
                first_completion[value] = returned_at
            invoked_at[value] = o.invoked_at  # operations are in invocation order
    return {value: (returned_at, invoked_at[value]) for value, returned_at in first_completion.items()}


def _find_effective_mutations(
    writers: Mapping[Value, Operation], read_values: Iterable[Value], initial_value: Value
) -> list[Operation] | None:
    """Return the writes and CAS operations that must have taken effect.

    An operation took effect if it succeeded or if its value was observed. A value is observed when a read returns it,
    or when a CAS that took effect expects it. `writers` maps each value to the operation that wrote it. Return None if
    an observed value other than `initial_value` has no writer.
    """
    effective = [o for o in writers.values() if o.outcome == "ok"]
    observed_values = [*read_values, *(o.expect for o in effective if o.f == "cas")]
    added: set[Value] = set()
    while observed_values:
        value = observed_values.pop()
        if value == initial_value:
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


def _merge_spans(spans: Iterable[Span]) -> Span | None:
    """Merge the spans of a block's parts, given in linearization order. Return None if real time forbids that order."""
    block_completion, block_invocation = _EMPTY_SPAN
    for first_completion, last_invocation in spans:
        if first_completion < block_invocation:
            return None  # this part completed before an earlier part was invoked
        block_completion = min(block_completion, first_completion)
        block_invocation = max(block_invocation, last_invocation)
    return block_completion, block_invocation


def _can_be_ordered(blocks: Iterable[Span]) -> bool:
    """Return whether no two blocks must each precede the other."""
    # A conflict needs a block in which one operation returned before another was invoked.
    spanning = sorted(block for block in blocks if block[0] < block[1])
    if any(after[0] < before[1] for before, after in pairwise(spanning)):
        return False
    completions = [first_completion for first_completion, _ in spanning]
    for first_completion, invoked_at in blocks:
        if first_completion >= invoked_at:
            at = bisect_left(completions, invoked_at) - 1
            if at >= 0 and first_completion < spanning[at][1]:
                return False
    return True
