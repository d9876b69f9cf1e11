"""Pairs the entries of a history file into operations, grouped by key, for the linearizability checker.

For example, the entries "process 0 invokes a read of x" and "process 0 gets 1" become one `Operation`. Each key can be
checked by itself, because a history is linearizable if the history of every key is (Herlihy & Wing 1990, theorem 1).

A `reset` entry reports that the fault injector emptied the store. From then on, each key is treated as a new key that
starts absent: `"x"` becomes `"x" after reset 1`.

Invariant: a process has at most one pending operation, and every completion has an invocation. Any other history raises
`Malformed`.
"""

import re
from collections.abc import Iterable
from copy import copy
from functools import lru_cache
from sys import intern
from typing import Any

import msgspec

from cluster.check.formats.edn import edn_text
from cluster.check.formats.entry import HistoryEntry, Malformed, MissingValue, SkipReasons, extract_name
from cluster.check.formats.order import is_in_order, sort_entries
from cluster.check.key_layout import KeyLayout, detect_key_layout, is_key_value_pair
from cluster.telemetry.history.history_line import NOT_SWAPPED

Position = int  # an entry's index in the sorted history, starting at 1
NEVER = 1 << 62  # a position after every entry
# A *model* is a set of supported operations. Each table maps the names that a history may use to the standard names.
REGISTER_FUNCTIONS = {"read": "read", "write": "write", "cas": "cas"}
KV_FUNCTIONS = {
    **REGISTER_FUNCTIONS,
    "get": "read",
    "put": "write",
    "append": "append",
    "delete": "delete",
    "del": "delete",
}
_TRANSACTION_STEPS = ("r", "w", "append")  # the operations within a transaction
MODELS = {"register": REGISTER_FUNCTIONS, "cas-register": REGISTER_FUNCTIONS, "kv": KV_FUNCTIONS}
# Maelstrom's errors, `[:code "text"]`, for a compare-and-set that found another value or none.
_REFUSAL_CODE = re.compile(r'[\[:"]*(?:precondition-failed|key-does-not-exist)(?![\w-])')


class Operation(msgspec.Struct, gc=False, eq=False):
    """An invocation and its completion. Values are text in EDN; None means absent.

    Attributes:
        number: The operation's index among all operations, in invocation order.
        line: The line of the invocation in the history file.
        name: What the history calls the operation, such as "get" or "delete".
        f: Its function, as in Jepsen: "read", "write", "cas" or "append". A delete is a write of None.
        completed_at: Where the completion is, or `NEVER` while pending.
        effective_by: The latest position at which the operation can take effect. This is its completion, unless the
            outcome is unknown or the operation is pending; then it is `NEVER`.
        outcome: "ok", "fail" or "info"; "" while pending.
        value: The value written, appended or read.
        expect: The expected value of a compare-and-set.
        is_refused: Whether this is a compare-and-set that failed because it did not find the expected value.
    """

    number: int
    invoked_at: Position
    process: str
    line: int
    name: str
    f: str
    key: str
    node: str
    invoked_ns: int | None
    completed_ns: int | None = None
    completed_at: Position = NEVER
    effective_by: Position = NEVER
    outcome: str = ""
    value: str | None = None
    expect: str | None = None
    is_refused: bool = False

    @property
    def affects_linearizability(self) -> bool:
        """False for failed operations and for reads without a result, which any linearization allows."""
        return self.outcome == "ok" or (self.outcome != "fail" and self.f != "read")

    def as_of(self, position: Position) -> Operation:
        """Return the operation as of `position`: pending, if it completed later."""
        if self.completed_at <= position:
            return self
        pending = copy(self)
        pending.completed_at = NEVER
        pending.effective_by = NEVER
        pending.outcome = ""
        pending.is_refused = False
        return pending

    def __repr__(self) -> str:
        expected = f"{self.expect} → " if self.expect else ""
        return f"{self.name} {expected}{self.value} [{self.invoked_at}, {self.effective_by}] {self.outcome}"


def history_prefix(operations: Iterable[Operation], position: Position) -> list[Operation]:
    """Return the prefix of the history up to `position`."""
    return [operation.as_of(position) for operation in operations if operation.invoked_at <= position]


class Operations(msgspec.Struct, frozen=True):
    """All operations of a history.

    Attributes:
        model: The name of the set of operations that the keys support: a key of `MODELS`.
        by_key: The operations of each key, in invocation order.
        count: The total number of operations.
        completed: The number of operations with the outcome "ok".
        passed_over: The amount of skipped input by category, such as "lines of comment".
        emptied: The keys that follow a `reset` entry, and are therefore known to start absent.
    """

    model: str
    by_key: dict[str, list[Operation]]
    count: int
    completed: int
    passed_over: dict[str, int] = {}
    emptied: frozenset[str] = frozenset()


def build_operations(
    entries: Iterable[HistoryEntry], model: str = "", skipped: SkipReasons | None = None
) -> Operations:
    """Sort the entries and pair them into operations.

    `model` is a key of `MODELS`, or "" for the smallest model that supports all operations. Skipped input is counted in
    `skipped`.
    """
    remaining = list(entries)
    model = _select_model(remaining, model)
    remaining = sort_entries(remaining)
    builder = _OperationBuilder(
        model, detect_key_layout(remaining, KV_FUNCTIONS), SkipReasons() if skipped is None else skipped
    )
    # Release each entry as it is consumed, so that a long history is not held in memory twice.
    remaining.reverse()
    while remaining:
        entry = remaining.pop()
        if entry.process is not None:
            builder.add_entry(entry)
        elif entry.f == "reset":
            builder.reset()
    return builder.build(model)


def build_operations_streaming(entries: Iterable[HistoryEntry], model: str, skipped: SkipReasons) -> Operations | None:
    """Do the work of `build_operations` in one pass, without keeping the entries.

    Return None if one pass is not enough; the caller must then use `build_operations`. One pass is not enough if:
    - The entries appear to be out of order.
    - The key may be part of each entry's value, as in `[key value]`, instead of a separate field.
    - An entry is malformed.
    """
    known = MODELS[model or "kv"]
    builder = _OperationBuilder(model or "kv", KeyLayout(), skipped)
    operation_names: set[str] = set()
    before: HistoryEntry | None = None
    key_field_line = 0  # the first line whose record names a key
    try:
        for entry in entries:
            if before is not None and not is_in_order(before, entry):
                return None
            before = entry
            if entry.process is None:
                if entry.f == "reset":
                    builder.reset()
                continue
            if entry.f not in operation_names:
                if entry.f not in known:
                    return None
                operation_names.add(entry.f)
            if entry.kind == "invoke":
                if builder.count == 0 and entry.key is not None:
                    key_field_line = entry.line
                    builder.key_layout = KeyLayout(key_field_line=key_field_line)
                if (entry.key is None) == bool(key_field_line) or (
                    type(entry.value) is tuple and is_key_value_pair(entry.value, known[entry.f])
                ):
                    return None
            builder.add_entry(entry)
    except Malformed:
        return None
    return builder.build(model or ("register" if operation_names <= REGISTER_FUNCTIONS.keys() else "kv"))


def _select_model(entries: Iterable[HistoryEntry], model: str) -> str:
    """Return `model`, or infer one if it is empty. Raise `Malformed` for the first unsupported operation."""
    operation_names = {entry.f for entry in entries if entry.process is not None}
    model = model or ("register" if operation_names <= REGISTER_FUNCTIONS.keys() else "kv")
    known = MODELS[model]
    if not operation_names <= known.keys():
        unsupported = next(entry for entry in entries if entry.process is not None and entry.f not in known)
        hint = ""
        if unsupported.f == "txn":
            hint = "; put transactions in a separate history, and check it without --model"
        elif not str(unsupported.process).isdecimal():
            hint = f"; if process {unsupported.process!r} injects faults, rename it to `nemesis`"
        raise Malformed(
            unsupported.line,
            f"model {model} does not support operation {unsupported.f!r} (supported: {', '.join(known)}){hint}",
        )
    return model


class _OperationBuilder:
    """Pairs entries, given in history order, into operations. `key_layout` says where an entry holds its key."""

    def __init__(self, model: str, key_layout: KeyLayout, skipped: SkipReasons) -> None:
        self._model_functions = MODELS[model]
        self.key_layout = key_layout
        self._pending: dict[str, Operation] = {}
        self._key_names: dict[str, str] = {}  # cache of `_key_name` for string keys
        self._position = self._resets = self.count = self.ok_count = 0
        self.by_key: dict[str, list[Operation]] = {}
        self.skipped = skipped
        self.keys_after_reset: set[str] = set()

    def add_entry(self, entry: HistoryEntry) -> None:
        """Start an operation, or complete the pending one. Raise `Malformed` if the entry is invalid or unexpected."""
        process = str(entry.process)
        known = self._pending.get(process)
        self._position += 1
        if self._position == entry.line:
            self._position = entry.line  # share the int object to save memory
        if entry.kind == "invoke":
            if known is not None:
                raise Malformed(
                    entry.line,
                    f"process {process} invokes {entry.f} "
                    f"while its {known.name} from line {known.line} is still pending",
                )
            self._pending[process] = self._start_operation(entry)
            return
        if known is None:
            raise Malformed(entry.line, f"unexpected `{entry.kind}` record: process {process} has no pending operation")
        if known.name != entry.f:
            raise Malformed(
                entry.line,
                f"unexpected `{entry.kind}` record for {entry.f}: "
                f"the pending operation of process {process} is {known.name}",
            )
        del self._pending[process]
        self._record_completion(known, entry)

    def reset(self) -> None:
        """Handle a `reset` entry: abandon the pending operations, and treat every key as new from now on."""
        self._pending.clear()
        self._key_names.clear()
        self._resets += 1

    def build(self, model: str) -> Operations:
        return Operations(
            model, self.by_key, self.count, self.ok_count, dict(self.skipped), frozenset(self.keys_after_reset)
        )

    def _start_operation(self, entry: HistoryEntry) -> Operation:
        f = self._model_functions[entry.f]
        if _is_transaction(entry.value):
            raise Malformed(
                entry.line,
                f"{entry.f} of {edn_text(entry.value)[:40]} is a transaction: only single-key operations are supported",
            )
        key, value = self.key_layout.split_invocation(entry)
        operation = Operation(
            number=self.count,
            invoked_at=self._position,
            process=str(entry.process),
            line=entry.line,
            name=entry.f,
            f="write" if f == "delete" else f,
            key=self._key_name(key),
            node=entry.node,
            invoked_ns=entry.time_ns,
        )
        if f == "cas":
            if not isinstance(value, tuple) or len(value) != 2:
                raise Malformed(
                    entry.line, f"invalid cas value {_to_edn_text(value)}: it must be a pair, [expected new]"
                )
            operation.expect = _to_edn_text(value[0])
            operation.value = _to_edn_text(value[1])
        elif f in ("write", "append"):
            operation.value = _to_edn_text(value)
            if operation.value is None:
                raise Malformed(entry.line, f"this {entry.f} has no value{_misnamed_value_hint(value)}")
        self.count += 1
        self.by_key.setdefault(operation.key, []).append(operation)
        return operation

    def _record_completion(self, operation: Operation, entry: HistoryEntry) -> None:
        operation.outcome = entry.kind
        operation.completed_ns = entry.time_ns
        operation.node = entry.node or operation.node
        operation.completed_at = self._position
        if entry.kind != "info":
            operation.effective_by = self._position
        # A completion without a key belongs to the key of its invocation.
        if entry.key is not None and self._key_name(entry.key) != operation.key:
            raise Malformed(
                entry.line,
                f"this {entry.f} completes with key {_to_edn_text(entry.key)}, "
                f"but it was invoked on line {operation.line} with key {operation.key}",
            )
        if entry.kind == "ok":
            self.ok_count += 1
            self._record_result(operation, entry)
        elif entry.error and entry.kind == "fail" and operation.f == "cas":
            operation.is_refused = entry.error == NOT_SWAPPED or _REFUSAL_CODE.match(entry.error) is not None

    def _record_result(self, operation: Operation, entry: HistoryEntry) -> None:
        """Check the value of an `ok` completion, and store it in `operation` if that is a read."""
        key, value = self.key_layout.split_completion(entry, operation.f)
        if operation.f == "read" and isinstance(value, MissingValue):
            raise Malformed(entry.line, f"{entry.f} returned ok without a value{_misnamed_value_hint(value)}")
        # The result of a mutation is read as `[key value]` only if it repeats the requested value.
        if (
            key is not entry.key
            and self._key_name(key) != operation.key
            and (operation.f == "read" or _echoes_invocation(operation, value))
        ):
            raise Malformed(
                entry.line,
                f"this {entry.f} completes with key {_to_edn_text(key)}, "
                f"but it was invoked on line {operation.line} with key {operation.key}",
            )
        if operation.f == "read":
            operation.value = _to_edn_text(value)
        elif operation.f != "cas" and _to_edn_text(value) not in (None, operation.value):
            self.skipped["answers to writes with a value of their own"] += 1

    def _key_name(self, key: Any) -> str:
        """Return the display name of a key, such as `"x"` or `"x" after reset 1`."""
        name = self._key_names.get(key) if type(key) is str else None
        if name is None:
            name = _to_edn_text(key) or ""
            if self._resets:
                name = f"{name} after reset {self._resets}".strip()
                self.keys_after_reset.add(name)
            name = intern(name)
            if type(key) is str:
                self._key_names[key] = name
        return name


def _to_edn_text(value: Any) -> str | None:
    """Return the canonical EDN text of a value, sharing repeated strings; None for nil or a missing value."""
    if type(value) is str:
        return _quoted_text(value)
    if value is None or isinstance(value, MissingValue):
        return None
    return intern(str(value) if type(value) is int else edn_text(value))


# Values are read soon after they are written, and an unbounded cache would use more memory than it saves.
@lru_cache(maxsize=1 << 14)
def _quoted_text(value: str) -> str:
    return edn_text(value)


def _echoes_invocation(operation: Operation, value: Any) -> bool:
    if operation.f != "cas":
        return _to_edn_text(value) == operation.value
    return type(value) is tuple and [_to_edn_text(part) for part in value] == [operation.expect, operation.value]


def _misnamed_value_hint(value: Any) -> str:
    """Return advice to append to an error if an entry's value seems to be in a field with another name, or else ""."""
    if not isinstance(value, MissingValue) or not value.candidate_field:
        return ""
    return f": if `{value.candidate_field}` holds the value, rename it to `value`; use null for an absent key"


def _is_transaction(value: Any) -> bool:
    """Return whether the value is a list of transaction steps, such as `[[:r 9 nil] [:w 8 1]]`."""
    return (
        type(value) is tuple
        and len(value) > 0
        and all(type(o) is tuple and len(o) == 3 and extract_name(o[0]) in _TRANSACTION_STEPS for o in value)
    )
