"""Checks a grow-only set, which is also the model of the broadcast workload. It follows Jepsen's `set-full` checker.

An element that a client tried to add becomes *known* when the add is acknowledged or a read returns the element. The
anomalies are:
- `lost`: a final read lacks an element that was known when the read began.
- `never-added`: a read returns an element before any client tried to add it.
- `aborted-read`: a read returns an element although every attempt to add it failed.

A read that returns an element twice causes only the warning `duplicate`, because Jepsen converts each read to a set.
"""

import math
from collections import Counter
from collections.abc import Hashable, Iterable, Sequence

from cluster.check.workloads.final_reads import select_final_reads
from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import Anomaly, AnomalyLog, Reason, Result, build_result
from cluster.check.workloads.values import identify, identify_all, is_array, malformed_value, value_of

_LOST_LISTED_MAX = 1_000
_QUANTILES = {"p50": 0.5, "p99": 0.99, "max": 1.0}

OperationByElement = dict[Hashable, Operation]


def check_set(operations: Sequence[Operation]) -> Result:
    """Check a history of reads and adds. Every operation other than `read` is an add."""
    adds = [operation for operation in operations if operation.f != "read"]
    reads = [operation for operation in operations if operation.f == "read"]
    successful_reads = [read for read in reads if read.outcome == "ok"]
    log = AnomalyLog()
    warnings = AnomalyLog()
    first_reads = _find_first_reads(successful_reads, warnings)
    _check_origins(first_reads, adds, log)

    attempted = {identify(add.value) for add in adds}
    known = {element: read for element, read in first_reads.items() if element in attempted}
    for add in adds:
        element = identify(add.value)
        if add.outcome == "ok" and (element not in known or add.completed_at < known[element].completed_at):
            known[element] = add

    final = select_final_reads(reads, adds)
    lost = _find_last_misses(known, final.reads)
    stale = _find_last_misses(known, successful_reads)
    stable = [element for element in known if element not in lost]
    metrics: dict[str, int | float] = {
        "elements": len(known),
        "lost": len(lost),
        "stale": sum(element in stale for element in stable),
        "final_reads": len(final.reads),
        **_measure_propagation(stable, known, stale),
    }
    reason = final.inconclusive_reason or (None if first_reads else Reason.NO_READ)
    return build_result([*_report_lost(lost, known), *log.anomalies()], reason, metrics, warnings.anomalies())


def _read_elements(read: Operation) -> tuple[Hashable, ...]:
    """Return the elements of a successful read. Null counts as empty, because Go encodes a nil slice as null."""
    if read.value is not None:
        raise malformed_value(read.line, "read request", read.value, "null, or [key, null] in every read")
    if read.result is None:
        return ()
    if not is_array(read.result):
        raise malformed_value(read.completion_line, "read result", read.result, "a list of elements")
    return identify_all(read.result)


def _find_first_reads(reads: Iterable[Operation], warnings: AnomalyLog) -> OperationByElement:
    """Map each element to the first completed read that returned it, and warn of duplicates."""
    first_reads: OperationByElement = {}
    for read in sorted(reads, key=lambda read: read.completed_at):
        elements = _read_elements(read)
        if len(set(elements)) < len(elements):
            for element, count in Counter(elements).items():
                if count > 1:
                    warnings.add_once(element, "duplicate", read, element=value_of(element))
        first_reads.update({element: read for element in elements if element not in first_reads})
    return first_reads


def _check_origins(first_reads: OperationByElement, adds: Iterable[Operation], log: AnomalyLog) -> None:
    """Report elements that were read but never added, or whose adds all failed."""
    attempts: dict[Hashable, list[Operation]] = {}
    for add in adds:
        attempts.setdefault(identify(add.value), []).append(add)
    for element, read in first_reads.items():
        earlier = [add for add in attempts.get(element, ()) if add.invoked_at < read.completed_at]
        if not earlier:
            log.add("never-added", read, element=value_of(element))
        elif all(add.outcome == "fail" for add in earlier):
            log.add("aborted-read", earlier[0], read, element=value_of(element))


def _find_last_misses(known: OperationByElement, reads: Sequence[Operation]) -> OperationByElement:
    """Return, for each element, the last read that lacks it although it was known when that read began.

    The reads are scanned from last to first, and an element is dropped from the scan at the first read that lacks it.
    The time is therefore linear in the size of the history.
    """
    misses: OperationByElement = {}
    remaining = list(known)
    for read in reversed(reads):
        present = set(_read_elements(read))
        for element in remaining:
            if element not in present and known[element].completed_at < read.invoked_at:
                misses[element] = read
        remaining = [element for element in remaining if element in present]
        if not remaining:
            break
    return misses


def _report_lost(lost: OperationByElement, known: OperationByElement) -> list[Anomaly]:
    if not lost:
        return []
    elements = sorted(lost, key=lambda element: known[element].completed_at)
    first = elements[0]
    details = {"element": value_of(first), "elements": [value_of(element) for element in elements[:_LOST_LISTED_MAX]]}
    return [Anomaly("lost", (known[first], lost[first]), details, count=len(lost))]


def _measure_propagation(
    elements: Iterable[Hashable], known: OperationByElement, last_misses: OperationByElement
) -> dict[str, float]:
    """Return quantiles of the elements' propagation times.

    A propagation time starts when the element becomes known, and ends at the start of the last read that lacks it.
    This is Maelstrom's `stable-latencies`. The result is empty if the history has no timestamps.
    """
    delays_ns = []
    for element in elements:
        known_ns = known[element].completed_ns
        missed_ns = last_misses[element].invoked_ns if element in last_misses else known_ns
        if known_ns is not None and missed_ns is not None:
            delays_ns.append(max(0, missed_ns - known_ns))
    if not delays_ns:
        return {}
    delays_ns.sort()
    return {
        f"propagation_{name}_ms": round(delays_ns[math.ceil(quantile * len(delays_ns)) - 1] / 1e6, 3)
        for name, quantile in _QUANTILES.items()
    }
