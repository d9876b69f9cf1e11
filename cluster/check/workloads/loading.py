"""Loads a history of one of the *non-register* workloads in `WORKLOADS`, such as sets, counters and transactions.

This module converts the history's entries to operations with JSON values, and detects which workload they belong to.

Histories of registers (keys that each hold one value) are loaded by `cluster.check.operations` instead.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import chain, islice
from typing import Any, Final

from msgspec.structs import replace

from cluster.check.formats.edn import EdnError, EdnSet, Keyword, Symbol, edn_text, parse_single_value
from cluster.check.formats.entry import HistoryEntry, Malformed, MissingValue, SkipReasons
from cluster.check.formats.order import sort_entries
from cluster.check.formats.records import FINAL_FIELDS, UNKNOWN_FIELD_PREFIX
from cluster.check.formats.unsupported_models import SAMPLE_ENTRIES, reject_unsupported_model
from cluster.check.operations import KV_FUNCTIONS
from cluster.check.workloads.history import History, Operation, Outcome
from cluster.check.workloads.independent import has_keys, strip_key
from cluster.check.workloads.log_records import is_unrecorded
from cluster.check.workloads.registry import WORKLOADS
from cluster.check.workloads.result import Anomaly, Result
from cluster.check.workloads.values import is_array

_PEEKED_MAX = 20_000  # the most entries that `peek_is_non_register` examines
_READ = "read"  # the only operation that occurs in both register and non-register histories
# Without the registers' names, or a workload with a `write` would claim every history of registers.
_NON_REGISTER_OPERATION_NAMES = {f for workload in WORKLOADS.values() for f in workload.functions} - KV_FUNCTIONS.keys()
# Narrows the type of an entry's `kind` from `str` to `Outcome`.
_OUTCOMES: Final[dict[str, Outcome]] = {"ok": "ok", "fail": "fail", "info": "info"}
_SCALARS = frozenset((int, str, float, bool, type(None)))


def peek_is_non_register(entries: Iterator[HistoryEntry]) -> tuple[bool, Iterator[HistoryEntry]]:
    """Detect from its first entries whether a history belongs to a non-register workload.

    The first operation other than a read decides. Return the result and an iterator over all entries, including the
    consumed ones. Use that iterator in place of `entries`. Raise `Malformed` for a model that is not supported.
    """
    peeked = list(islice(entries, SAMPLE_ENTRIES))
    reject_unsupported_model(peeked)
    f = next((entry.f for entry in peeked if entry.f != _READ), _READ)
    while f == _READ and len(peeked) < _PEEKED_MAX and (entry := next(entries, None)) is not None:
        peeked.append(entry)
        f = entry.f
    return f in _NON_REGISTER_OPERATION_NAMES, chain(peeked, entries)


def load_operations(
    entries: Iterable[HistoryEntry], skipped: SkipReasons, *, is_jepsen: bool = False
) -> list[Operation]:
    """Pair each invocation with its completion, in history order. Raise `Malformed` for an invalid history.

    `skipped` counts the input that the parser ignored. Its counts of the `FINAL_FIELDS` are deleted, because these
    workloads do use those fields. `is_jepsen` says that Jepsen's clients wrote the history.
    """
    remaining = sort_entries(list(entries))
    remaining.reverse()  # popping frees each entry once it is converted
    history = History()
    while remaining:
        entry = remaining.pop()
        if entry.process is None or entry.key is not None:
            raise Malformed(entry.line, "`key` fields and resets are supported only in register histories")
        value = _to_json(entry.value)
        if entry.kind == "invoke":
            _check_invocation(entry)
            operation = history.invoke(entry.process, entry.f, value, time_ns=entry.time_ns, line=entry.line)
        else:
            outcome = _OUTCOMES[entry.kind]
            operation = history.complete(entry.process, outcome, value, time_ns=entry.time_ns, line=entry.line)
            _check_completion(operation, entry)
        operation.node = entry.node or operation.node
        operation.is_final |= entry.is_final
        operation.keeps_positions = is_jepsen and entry.f == "assign" and not operation.is_final
    for field in FINAL_FIELDS:
        del skipped[f"{UNKNOWN_FIELD_PREFIX}{field}"]
    return history.operations


def _check_invocation(entry: HistoryEntry) -> None:
    if entry.f in ("add", "broadcast", "echo") and isinstance(entry.value, MissingValue):
        raise Malformed(entry.line, f"{entry.f} has no `value`: is it in the field `{entry.value.candidate_field}`?")


def _check_completion(operation: Operation, entry: HistoryEntry) -> None:
    if operation.f != entry.f:
        raise Malformed(
            entry.line,
            f"unexpected `{entry.kind}` record for {entry.f}: "
            f"the pending operation of process {entry.process} is {operation.f}",
        )
    if entry.kind == "ok" and entry.f in (_READ, "generate", "echo") and isinstance(entry.value, MissingValue):
        raise Malformed(entry.line, f"{entry.f} returned ok without a value: record its result in `value`")


def restore_poll_results(operations: Sequence[Operation], copy: Sequence[Operation]) -> None:
    """Fill in the unrecorded results of polls from `copy`, if it has the same operations in the same order."""
    if list(map(_summarize, operations)) == list(map(_summarize, copy)):
        for operation, twin in zip(operations, copy, strict=True):
            if is_unrecorded(operation):
                operation.result = twin.result


def _summarize(operation: Operation) -> tuple[Any, ...]:
    result = operation.result if operation.f == "send" else None
    return operation.process, operation.f, operation.completed_at, operation.outcome, result


def warn_if_unfinished(result: Result, operations: Sequence[Operation]) -> Result:
    """Add a warning for operations without a result record. Jepsen records a result for every operation."""
    unfinished = [operation for operation in operations if not operation.completion_line]
    if not unfinished:
        return result
    return replace(result, warnings=(*result.warnings, Anomaly("unfinished", (unfinished[-1],), count=len(unfinished))))


def _to_json(value: Any) -> Any:
    """Convert an EDN value to JSON. Keywords, symbols and map keys become strings, and sets become arrays."""
    kind = type(value)
    if kind is tuple:
        if _SCALARS.issuperset(map(type, value)):
            return value
        return tuple([item if type(item) in _SCALARS else _to_json(item) for item in value])
    if kind is Keyword or kind is Symbol:
        return value.name
    if kind is dict:
        return {_convert_map_key(key): _to_json(item) for key, item in value.items()}
    if kind is EdnSet:
        return tuple(map(_convert_edn_text, value.elements))
    if kind is MissingValue:
        return None
    return value if kind in _SCALARS else edn_text(value)


@lru_cache(maxsize=1 << 16)
def _convert_edn_text(text: str) -> Any:
    try:
        return _to_json(parse_single_value(text))
    except EdnError:  # a JSON object's key can have escapes that EDN lacks
        return text


def _convert_map_key(text: str) -> str:
    key = _convert_edn_text(text)
    return key if isinstance(key, str) else text


def detect_workload(operations: Sequence[Operation]) -> str:
    """Return the name of the workload of a non-register history."""
    f = next(operation.f for operation in operations if operation.f in _NON_REGISTER_OPERATION_NAMES)
    if f == "txn":
        return "txn-list-append" if _is_list_append(operations) else "txn-rw-register"
    if f in WORKLOADS["watch"].functions:
        extra = set(WORKLOADS["mvcc"].functions) - set(WORKLOADS["watch"].functions)
        return "mvcc" if any(operation.f in extra for operation in operations) else "watch"
    if f != "add":
        return next(name for name, workload in WORKLOADS.items() if f in workload.functions)
    if has_keys(operations):
        operations = [strip_key(operation) for operation in operations]
    results = (operation.result for operation in operations if operation.f == _READ)
    result = next((result for result in results if result is not None), None)
    values = [operation.value for operation in operations if operation.f == "add"]
    is_numeric = all(type(value) in (int, float) for value in values)
    # Without a read, rely on the fact that clients add each element to a set only once.
    if is_array(result) or (result is None and not (is_numeric and len(set(values)) < len(values))):
        return "g-set"
    return "pn-counter" if is_numeric and min(values) < 0 else "g-counter"


def _is_list_append(operations: Sequence[Operation]) -> bool:
    """Return whether the transactions append to lists, judging by the first write. Return True if there is none."""
    for operation in operations:
        for step in operation.value if is_array(operation.value) else ():
            if is_array(step) and step and step[0] != "r":
                return bool(step[0] == "append")
    return True
