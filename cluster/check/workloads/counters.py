"""Checks an eventually consistent counter.

Each final read (see `final_reads`) must equal the sum of all acknowledged adds plus some subset of the indefinite
adds. Any other value is the anomaly `wrong-total`.

Besides an add with an unknown outcome, an add counts as indefinite if it was acknowledged after the first final read
began.

Any read of a grow-only counter that is above the sum of all attempted adds is the anomaly `excess-total`.

If no read is marked as final, the history may come from Jepsen's `counter` test, which also bounds every read from
below. A read below the sum of the acknowledged adds is then the warning `stale-read`, which is no anomaly because an
eventually consistent counter allows it.
"""

import math
from bisect import bisect_left
from collections import Counter
from collections.abc import Sequence
from itertools import accumulate

from cluster.check.workloads.final_reads import select_final_reads
from cluster.check.workloads.history import NEVER, Operation
from cluster.check.workloads.result import AnomalyLog, Reason, Result, build_result
from cluster.check.workloads.values import malformed_value

# The most bits in the bitset of `SubsetSums`. It has one bit per possible sum, in steps of the greatest common divisor
# of the integers.
SUM_RANGE_MAX = 1_000_000
# Well below Python's limit for converting an integer to text, so that a sum of deltas can be printed too.
_DELTA_DIGITS_MAX = 4_000
_DELTA_BOUND = 10**_DELTA_DIGITS_MAX
_TEMPLATES = {
    "wrong-total": "a final read returned {value}{on_key}, but the acknowledged adds sum to {acknowledged}",
    "excess-total": "a read returned {value}{on_key}, but clients had tried to add only {attempted} in all",
    "stale-read": "a read returned {value}{on_key}, although adds that sum to {acknowledged} had been acknowledged",
}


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
        if operation.f == "add" and _parse_delta(operation) < 0:
            raise malformed_value(
                operation.line, "delta", operation.value, "at least 0 (pn-counter allows negative deltas)"
            )
    result = check_counter(operations)
    if result.anomalies:
        return result
    log = AnomalyLog(_TEMPLATES)
    warnings = AnomalyLog(_TEMPLATES)
    has_observed_add = _check_bounds(operations, log, warnings)
    if any(operation.is_final for operation in operations):
        return build_result(log.anomalies(), result.reason, result.metrics)
    # Reads that are all up to date need no final read. But if the history names nodes, each must show convergence.
    is_up_to_date = has_observed_add and not warnings.anomalies() and not any(one.node for one in operations)
    reason = None if result.reason is Reason.NO_FINAL_READ and is_up_to_date else result.reason
    return build_result(log.anomalies(), reason, result.metrics, warnings.anomalies())


def _check_bounds(operations: Sequence[Operation], log: AnomalyLog, warnings: AnomalyLog) -> bool:
    """Check each read against the adds before it. Return whether some read followed an acknowledged increment."""
    attempted = [one for one in operations if one.f == "add" and one.outcome != "fail"]
    acknowledged = sorted((add for add in attempted if add.outcome == "ok"), key=lambda add: add.completed_at)
    attempted_sums = [0, *accumulate(map(_parse_delta, attempted))]
    acknowledged_sums = [0, *accumulate(map(_parse_delta, acknowledged))]
    lowest = 0
    for read, total in _parse_totals(operations).items():
        lowest = acknowledged_sums[bisect_left(acknowledged, read.invoked_at, key=lambda add: add.completed_at)]
        highest = attempted_sums[bisect_left(attempted, read.completed_at, key=lambda add: add.invoked_at)]
        if total > highest:
            log.add("excess-total", read, value=total, attempted=highest)
        elif total < lowest:
            warnings.add("stale-read", read, value=total, acknowledged=lowest)
    return lowest > 0


def check_counter(operations: Sequence[Operation]) -> Result:
    """Check a counter whose adds may be positive or negative."""
    adds = [operation for operation in operations if operation.f == "add"]
    final = select_final_reads([operation for operation in operations if operation.f == "read"], adds)
    reads_start = final.reads[0].invoked_at if final.reads else NEVER
    acknowledged = 0
    indefinite = []
    for add in adds:
        delta = _parse_delta(add)
        if add.outcome == "ok" and add.completed_at < reads_start:
            acknowledged += delta
        elif add.outcome != "fail":
            indefinite.append(delta)

    sums = SubsetSums(indefinite)
    log = AnomalyLog(_TEMPLATES)
    doubt = final.inconclusive_reason
    totals = _parse_totals(operations)
    for read in final.reads:
        total = totals[read]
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


def _parse_totals(operations: Sequence[Operation]) -> dict[Operation, int]:
    reads = (operation for operation in operations if operation.f == "read" and operation.outcome == "ok")
    return {read: _parse_integer(read.result, read.completion_line, "read result") for read in reads}


def _parse_delta(add: Operation) -> int:
    delta = _parse_integer(add.value, add.line, "delta")
    if abs(delta) >= _DELTA_BOUND:
        raise malformed_value(add.line, "delta", delta, f"at most {_DELTA_DIGITS_MAX:,} digits")
    return delta


def _parse_integer(value: object, line: int, description: str) -> int:
    if isinstance(value, float) and value.is_integer():
        return int(value)
    if type(value) is not int:
        raise malformed_value(line, description, value, "an integer")
    return value
