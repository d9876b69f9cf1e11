"""Loads a history of one of the *non-register* workloads in `WORKLOADS`, such as sets, counters and transactions.

A history is a Jepsen-style log of client operations, in JSON or in EDN (Jepsen's data notation). This module converts
its entries to operations with JSON values, and detects which workload they belong to.

Histories of registers (keys that each hold one value) are loaded by `cluster.check.operations` instead.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import chain, islice
from typing import Any, Final

from cluster.check.formats.edn import EdnError, EdnSet, Keyword, Symbol, edn_text, parse_single_value
from cluster.check.formats.entry import HistoryEntry, Malformed, MissingValue, SkipReasons
from cluster.check.formats.order import sort_entries
from cluster.check.formats.records import FINAL_FIELDS, UNKNOWN_FIELD_PREFIX
from cluster.check.workloads.history import History, Operation, Outcome
from cluster.check.workloads.registry import WORKLOADS
from cluster.check.workloads.values import is_array

_PEEKED_MAX = 20_000  # the most entries that `peek_is_non_register` examines
_READ = "read"  # the only operation that occurs in both register and non-register histories
_NON_REGISTER_OPERATION_NAMES = {f for workload in WORKLOADS.values() for f in workload.functions}
# Narrows the type of an entry's `kind` from `str` to `Outcome`.
_OUTCOMES: Final[dict[str, Outcome]] = {"ok": "ok", "fail": "fail", "info": "info"}
_SCALARS = frozenset((int, str, float, bool, type(None)))


def peek_is_non_register(entries: Iterator[HistoryEntry]) -> tuple[bool, Iterator[HistoryEntry]]:
    """Detect from its first entries whether a history belongs to a non-register workload.

    The first operation other than a read decides. Return the result and an iterator over all entries, including the
    consumed ones. Use that iterator in place of `entries`.
    """
    peeked = []
    for entry in islice(entries, _PEEKED_MAX):
        peeked.append(entry)
        if entry.f != _READ:
            return entry.f in _NON_REGISTER_OPERATION_NAMES, chain(peeked, entries)
    return False, chain(peeked, entries)


def load_operations(entries: Iterable[HistoryEntry], skipped: SkipReasons) -> list[Operation]:
    """Pair each invocation with its completion, in history order. Raise `Malformed` for an invalid history.

    `skipped` counts the input that the parser ignored. Its counts of the fields `final` and `final?` are deleted,
    because these workloads do use those fields.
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
            operation = history.invoke(entry.process, entry.f, value, time_ns=entry.time_ns, line=entry.line)
        else:
            outcome = _OUTCOMES[entry.kind]
            operation = history.complete(entry.process, outcome, value, time_ns=entry.time_ns, line=entry.line)
            _check_completion(operation, entry)
        operation.node = entry.node or operation.node
        operation.is_final |= entry.is_final
    for field in FINAL_FIELDS:
        del skipped[f"{UNKNOWN_FIELD_PREFIX}{field}"]
    return history.operations


def _check_completion(operation: Operation, entry: HistoryEntry) -> None:
    if operation.f != entry.f:
        raise Malformed(
            entry.line,
            f"unexpected `{entry.kind}` record for {entry.f}: "
            f"the pending operation of process {entry.process} is {operation.f}",
        )
    if entry.kind == "ok" and entry.f in (_READ, "generate", "echo") and isinstance(entry.value, MissingValue):
        raise Malformed(entry.line, f"{entry.f} returned ok without a value: record its result in `value`")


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
    f = next(
        operation.f for operation in operations if operation.f != _READ and operation.f in _NON_REGISTER_OPERATION_NAMES
    )
    if f == "txn":
        return "txn-list-append" if _is_list_append(operations) else "txn-rw-register"
    if f != "add":
        return next(name for name, workload in WORKLOADS.items() if f in workload.functions)
    results = (operation.result for operation in operations if operation.f == _READ)
    if is_array(next((result for result in results if result is not None), ())):
        return "g-set"
    deltas = (operation.value for operation in operations if operation.f == "add")
    return "pn-counter" if any(isinstance(delta, int | float) and delta < 0 for delta in deltas) else "g-counter"


def _is_list_append(operations: Sequence[Operation]) -> bool:
    """Return whether the transactions append to lists, judging by the first write. Return True if there is none."""
    for operation in operations:
        for step in operation.value if is_array(operation.value) else ():
            if is_array(step) and step and step[0] != "r":
                return bool(step[0] == "append")
    return True
