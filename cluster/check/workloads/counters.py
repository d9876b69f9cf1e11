"""Checks an eventually consistent counter.

Only *final reads* are checked: the reads that must show the converged value (see `final_reads`). Each must equal the
sum of all acknowledged adds plus some subset of the indefinite adds. Any other value is the anomaly `wrong-total`.

An *indefinite* add may or may not have taken effect. An add also counts as indefinite if it was acknowledged after the
first final read began.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence

from cluster.check.workloads.final_reads import select_final_reads
from cluster.check.workloads.history import NEVER, Operation
from cluster.check.workloads.result import AnomalyLog, Reason, Result, build_result
from cluster.check.workloads.values import malformed_value

# The most bits in the bitset of `SubsetSums`. It has one bit per possible sum, in steps of the greatest common divisor
# of the integers.
SUM_RANGE_MAX = 1_000_000


class SubsetSums:
    """The sums of all subsets of some integers, as a bitset (Bellman 1957)."""

    def __init__(self, deltas: Sequence[int]) -> None:
        self.lowest = sum(delta for delta in deltas if delta < 0)
        self.highest = sum(delta for delta in deltas if delta > 0)
        self._unit = math.gcd(*deltas) or 1
        self._bits: int | None = None
        if (self.highest - self.lowest) // self._unit <= SUM_RANGE_MAX:
            # Starting from the lowest sum, omitting a negative delta adds its magnitude.
            self._bits = _build_bitset([abs(delta) // self._unit for delta in deltas])

    def contains(self, total: int) -> bool | None:
        """Return whether a subset has this sum, or None if there are too many sums to decide."""
        if not self.lowest <= total <= self.highest or total % self._unit:
            return False
        if self._bits is None:
            return True if total in (0, self.lowest, self.highest, self.lowest + self.highest) else None
        return bool(self._bits >> ((total - self.lowest) // self._unit) & 1)


def _build_bitset(magnitudes: Sequence[int]) -> int:
    """Return an integer in which bit n is set if some subset of `magnitudes` adds up to n."""
    bits = 1
    for magnitude, count in Counter(magnitudes).items():
        # Batches of 1, 2, 4… equal values can form every count, with logarithmically many shifts.
        remaining = count
        batch = 1
        while remaining:
            batch = min(batch, remaining)
            bits |= bits << (magnitude * batch)
            remaining -= batch
            batch *= 2
    return bits


def check_grow_only_counter(operations: Sequence[Operation]) -> Result:
    """Check a counter whose adds must not be negative."""
    for operation in operations:
        if operation.f == "add" and _parse_integer(operation.value, operation.line, "delta") < 0:
            raise malformed_value(
                operation.line, "delta", operation.value, "at least 0 (pn-counter allows negative deltas)"
            )
    return check_counter(operations)


def check_counter(operations: Sequence[Operation]) -> Result:
    """Check a counter whose adds may be positive or negative."""
    adds = [operation for operation in operations if operation.f == "add"]
    final = select_final_reads([operation for operation in operations if operation.f == "read"], adds)
    reads_start = final.reads[0].invoked_at if final.reads else NEVER
    acknowledged = 0
    indefinite = []
    for add in adds:
        delta = _parse_integer(add.value, add.line, "delta")
        if add.outcome == "ok" and add.completed_at < reads_start:
            acknowledged += delta
        elif add.outcome != "fail":
            indefinite.append(delta)

    sums = SubsetSums(indefinite)
    log = AnomalyLog()
    doubt = final.inconclusive_reason
    for read in final.reads:
        total = _parse_integer(read.result, read.completion_line, "read result")
        is_possible = sums.contains(total - acknowledged)
        if is_possible is None:
            doubt = Reason.TOO_MANY_SUMS
        elif not is_possible:
            log.add(
                "wrong-total",
                read,
                value=total,
                acknowledged=acknowledged,
                indefinite=indefinite,
                lowest=acknowledged + sums.lowest,
                highest=acknowledged + sums.highest,
            )
    metrics: dict[str, int | float] = {
        "acknowledged_sum": acknowledged,
        "indefinite_adds": len(indefinite),
        "final_reads": len(final.reads),
    }
    return build_result(log.anomalies(), doubt, metrics)


def _parse_integer(value: object, line: int, description: str) -> int:
    if isinstance(value, float) and value.is_integer():
        return int(value)
    if type(value) is not int:
        raise malformed_value(line, description, value, "an integer")
    return value
