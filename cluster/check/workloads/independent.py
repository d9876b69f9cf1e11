"""Checks a history of several sets or counters key by key, like Jepsen's `independent` checker.

In such a history, each value is a `[key, value]` pair, so a read request is `[key, null]`.
"""

from collections.abc import Callable, Hashable, Sequence
from typing import Any

from msgspec.structs import replace

from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import Anomaly, Result, build_result
from cluster.check.workloads.values import identify, is_array, malformed_value, value_of


def check_each_key(check: Callable[[Sequence[Operation]], Result], operations: Sequence[Operation]) -> Result:
    """Run `check` on the operations of each key, or on the whole history if it has no keys."""
    if not has_keys(operations):
        return check(operations)
    by_key: dict[Hashable, list[Operation]] = {}
    for operation in operations:
        by_key.setdefault(identify(_split_pair(operation)[0]), []).append(strip_key(operation))
    results = {key: check(key_operations) for key, key_operations in by_key.items()}
    return build_result(
        _merge({key: result.anomalies for key, result in results.items()}),
        next((result.reason for result in results.values() if result.reason), None),
        {"keys": len(results), "inconclusive_keys": sum(result.reason is not None for result in results.values())},
        _merge({key: result.warnings for key, result in results.items()}),
    )


def has_keys(operations: Sequence[Operation]) -> bool:
    request = next((operation.value for operation in operations if operation.f == "read"), None)
    return is_array(request) and len(request) == 2 and request[1] is None


def strip_key(operation: Operation) -> Operation:
    """Return a copy of the operation without its key. A read's result need not repeat the key."""
    key, value = _split_pair(operation)
    result = operation.result
    if is_array(result) and len(result) == 2 and identify(result[0]) == identify(key):
        result = result[1]
    return replace(operation, value=value, result=result)


def _split_pair(operation: Operation) -> tuple[Any, Any]:
    if not is_array(operation.value) or len(operation.value) != 2:
        expected = "[key, value], because the reads have keys"
        raise malformed_value(operation.line, f"{operation.f} request", operation.value, expected)
    return operation.value[0], operation.value[1]


def _merge(anomalies_by_key: dict[Hashable, tuple[Anomaly, ...]]) -> list[Anomaly]:
    """Keep the first witness of each anomaly name, with its key, and add up the counts."""
    merged: dict[str, Anomaly] = {}
    for key, anomalies in anomalies_by_key.items():
        for anomaly in anomalies:
            first = merged.get(anomaly.name)
            if first is None:
                merged[anomaly.name] = replace(anomaly, details={"key": value_of(key), **anomaly.details})
            else:
                merged[anomaly.name] = replace(first, count=first.count + anomaly.count)
    return list(merged.values())
