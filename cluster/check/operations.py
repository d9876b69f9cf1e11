"""Entries of a written history -> operations, one list per register or key.

Law 1: the order of the history is that of `formats.order`.
Law 2: an operation without a return is pending to the end; a second invocation by a process whose operation is open, or a return
without an invocation, is malformed: a history with a hole proves nothing.
Law 3: a `reset` by no client empties the store: what is open then is lost, and every key begins anew.

A history is *keyed* when its records name a key, or when every client's value is `[key value]`. A key is one register or one object:
that is all the locality needed (Herlihy & Wing 1990, theorem 1). An answer that names no key is about that of its request.
"""

from __future__ import annotations

from collections.abc import Iterable
from copy import copy
from functools import lru_cache
from sys import intern
from typing import Any

import msgspec

from cluster.check.formats.edn import edn_text
from cluster.check.formats.entry import HistoryEntry, Malformed, MissingValue, SkipReasons, name_of
from cluster.check.formats.order import follows_plainly, sorted_entries
from cluster.check.keying import Keying, is_key_value_pair, keying

NEVER = 1 << 62
# What a history may call it -> what it is. `delete` writes "absent".
REGISTER = {"read": "read", "write": "write", "cas": "cas"}
KV = {**REGISTER, "get": "read", "put": "write", "append": "append", "delete": "delete", "del": "delete"}
_MICRO = ("r", "w", "append")  # the operations within a transaction
MODELS = {"register": REGISTER, "cas-register": REGISTER, "kv": KV}


class Operation(msgspec.Struct, gc=False, eq=False):
    """`value`: what it wrote, would set, appended or saw; `expect`: a compare-and-set's condition; both as written, None for absent.

    `begun`, `told` and `ended` are places in the history: of its invocation, of what became known of it, and of its end, which is
    `NEVER` while it is open and when its outcome is unknown.
    """

    number: int
    begun: int
    process: str
    line: int
    said: str
    f: str
    key: str
    node: str
    invoked_ns: int | None
    returned_ns: int | None = None
    told: int = NEVER
    ended: int = NEVER
    outcome: str = ""
    value: str | None = None
    expect: str | None = None

    @property
    def constrains(self) -> bool:
        """A read without a result, and what certainly had no effect, say nothing."""
        return self.outcome == "ok" or (self.outcome != "fail" and self.f != "read")

    def until(self, place: int) -> Operation:
        """As it looked at that place in the history: what returned later is open."""
        if self.told <= place:
            return self
        open_ = copy(self)
        open_.told = NEVER
        open_.ended = NEVER
        open_.outcome = ""
        return open_

    def __repr__(self) -> str:
        return f"{self.said} {self.expect + ' → ' if self.expect else ''}{self.value} [{self.begun}, {self.ended}] {self.outcome}"


def until(operations: Iterable[Operation], place: int) -> list[Operation]:
    """What was known of them at that place in the history."""
    return [operation.until(place) for operation in operations if operation.begun <= place]


class Operations(msgspec.Struct, frozen=True):
    """`by_key` in order of invocation; `count` operations in all, of which `completed` returned ok.

    `passed_over`: what of the history was no operation, or said nothing: the reason, in the plural, and how often.
    """

    model: str
    by_key: dict[str, list[Operation]]
    count: int
    completed: int
    passed_over: dict[str, int] = {}
    emptied: frozenset[str] = frozenset()  # keys that began with a reset, and so absent


def operations_of_entries(
    entries: Iterable[HistoryEntry], model: str = "", passed: SkipReasons | None = None
) -> Operations:
    """The operations of a history. `model` "": the smallest that knows them all. Raises `Malformed`.

    `passed`: what reading passed over so far. Entries of an iterator are let go as they are taken, so that a long history is held once.
    """
    remaining = list(entries)
    model = _model_of(remaining, model)
    remaining = sorted_entries(remaining)
    gathering = _OperationBuilder(model, keying(remaining, KV), SkipReasons() if passed is None else passed)
    remaining.reverse()
    while remaining:
        entry = remaining.pop()
        if entry.process is not None:
            gathering.take(entry)
        elif entry.f == "reset":
            gathering.reset()
    return gathering.finished(model)


def operations_in_order(entries: Iterable[HistoryEntry], model: str, passed: SkipReasons) -> Operations | None:
    """The same, held once: each entry is let go when it was taken. None for a history that must be seen as a whole: its order, or what its
    operations are about, is not plain from the first record on, or it is malformed."""
    known = MODELS[model or "kv"]
    building = _OperationBuilder(model or "kv", Keying(), passed)
    fs: set[str] = set()
    before: HistoryEntry | None = None
    named = 0  # the first line whose record names a key
    try:
        for entry in entries:
            if before is not None and not follows_plainly(before, entry):
                return None
            before = entry
            if entry.process is None:
                if entry.f == "reset":
                    building.reset()
                continue
            if entry.f not in fs:
                if entry.f not in known:
                    return None
                fs.add(entry.f)
            if entry.kind == "invoke":
                if building.count == 0 and entry.key is not None:
                    named = entry.line
                    building.keying = Keying(named=named)
                if (entry.key is None) == bool(named) or (
                    type(entry.value) is tuple and is_key_value_pair(entry.value, known[entry.f])
                ):
                    return None
            building.take(entry)
    except Malformed:
        return None
    return building.finished(model or ("register" if fs <= REGISTER.keys() else "kv"))


def _model_of(entries: Iterable[HistoryEntry], model: str) -> str:
    """The model that knows all operations. Raises `Malformed` for the first one that it does not know."""
    fs = {entry.f for entry in entries if entry.process is not None}
    model = model or ("register" if fs <= REGISTER.keys() else "kv")
    known = MODELS[model]
    if not fs <= known.keys():
        strange = next(entry for entry in entries if entry.process is not None and entry.f not in known)
        who = (
            ""
            if str(strange.process).isdecimal()
            else f"; {strange.process} is treated as a client, like every process except `nemesis`"
        )
        who = "; transactions are not supported: use Elle" if strange.f == "txn" else who
        raise Malformed(strange.line, f"model {model} has no operation {strange.f} (it has {', '.join(known)}){who}")
    return model


class _OperationBuilder:
    def __init__(self, model: str, keying: Keying, passed: SkipReasons) -> None:
        self._known = MODELS[model]
        self.keying = keying
        self._open_operations: dict[str, Operation] = {}
        self._key_names: dict[str, str] = {}  # a key that is text -> its name
        self._place = self._resets = self.count = self.completed = 0
        self.by_key: dict[str, list[Operation]] = {}
        self.passed = passed
        self.emptied: set[str] = set()

    def take(self, entry: HistoryEntry) -> None:
        process = str(entry.process)
        known = self._open_operations.get(process)
        self._place += 1
        if self._place == entry.line:
            self._place = entry.line  # where every line is a record, each number is held once
        if entry.kind == "invoke":
            if known is not None:
                raise Malformed(
                    entry.line,
                    f"process {process} invokes {entry.f} while its {known.said} from line {known.line} is still pending",
                )
            self._open_operations[process] = self._invoked_operation(entry)
            return
        if known is None:
            raise Malformed(entry.line, f"{entry.kind} by process {process}, which has no pending operation")
        if known.said != entry.f:
            raise Malformed(
                entry.line, f"{entry.kind} of {entry.f} by process {process}, whose pending operation is a {known.said}"
            )
        del self._open_operations[process]
        self._record_return(known, entry)

    def reset(self) -> None:
        self._open_operations.clear()
        self._key_names.clear()
        self._resets += 1

    def finished(self, model: str) -> Operations:
        return Operations(model, self.by_key, self.count, self.completed, dict(self.passed), frozenset(self.emptied))

    def _invoked_operation(self, entry: HistoryEntry) -> Operation:
        f = self._known[entry.f]
        if _is_transaction(entry.value):
            raise Malformed(
                entry.line,
                f"{entry.f} of {edn_text(entry.value)[:40]} is a transaction: only single-key operations are supported",
            )
        key, value = self.keying.begun(entry)
        operation = Operation(
            number=self.count,
            begun=self._place,
            process=str(entry.process),
            line=entry.line,
            said=entry.f,
            f="write" if f == "delete" else f,
            key=self._key_name(key),
            node=entry.node,
            invoked_ns=entry.time_ns,
        )
        if f == "cas":
            if not isinstance(value, tuple) or len(value) != 2:
                raise Malformed(entry.line, f"cas of {_text(value)}: expected [expected new]")
            operation.expect, operation.value = _text(value[0]), _text(value[1])
        elif f in ("write", "append"):
            operation.value = _text(value)
            if operation.value is None:
                raise Malformed(entry.line, f"{entry.f} without a value{_misnamed_value_hint(value)}")
        self.count += 1
        self.by_key.setdefault(operation.key, []).append(operation)
        return operation

    def _record_return(self, operation: Operation, entry: HistoryEntry) -> None:
        operation.outcome = entry.kind
        operation.returned_ns = entry.time_ns
        operation.node = entry.node or operation.node
        operation.told = self._place
        if entry.kind != "info":
            operation.ended = self._place
        if entry.key is not None and self._key_name(entry.key) != operation.key:
            raise Malformed(
                entry.line,
                f"{entry.f} of key {_text(entry.key)}, but it was invoked on line {operation.line} with key {operation.key}",
            )
        if entry.kind == "ok":
            self.completed += 1
            self._record_result(operation, entry)

    def _record_result(self, operation: Operation, entry: HistoryEntry) -> None:
        key, value = self.keying.answered(entry, operation.f)
        if operation.f == "read" and isinstance(value, MissingValue):
            raise Malformed(entry.line, f"{entry.f} returned ok without a value{_misnamed_value_hint(value)}")
        # Of a pair that is no read's, only who repeats the value can be meant to repeat the key.
        if (
            key is not entry.key
            and self._key_name(key) != operation.key
            and (operation.f == "read" or _repeats_request(operation, value))
        ):
            raise Malformed(
                entry.line,
                f"{entry.f} of key {_text(key)}, but it was invoked on line {operation.line} with key {operation.key}",
            )
        if operation.f == "read":
            operation.value = _text(value)
        elif operation.f != "cas" and _text(value) not in (None, operation.value):
            self.passed["answers to writes with a value of their own"] += 1

    def _key_name(self, key: Any) -> str:
        """What a key is called; after a reset it is another one."""
        name = self._key_names.get(key) if type(key) is str else None
        if name is None:
            name = _text(key) or ""
            if self._resets:
                name = f"{name} after reset {self._resets}".strip()
                self.emptied.add(name)
            name = intern(name)
            if type(key) is str:
                self._key_names[key] = name
        return name


def _text(value: Any) -> str | None:
    """As written; what is said again soon is held once."""
    if type(value) is str:
        return _quoted_text(value)
    if value is None or isinstance(value, MissingValue):
        return None
    return intern(str(value) if type(value) is int else edn_text(value))


@lru_cache(maxsize=1 << 14)  # a value is seen soon after it was written; a table of all would be larger than the values
def _quoted_text(value: str) -> str:
    return edn_text(value)


def _repeats_request(operation: Operation, value: Any) -> bool:
    """Whether an answer says again what was asked for."""
    if operation.f != "cas":
        return _text(value) == operation.value
    return type(value) is tuple and [_text(part) for part in value] == [operation.expect, operation.value]


def _misnamed_value_hint(value: Any) -> str:
    if not isinstance(value, MissingValue) or not value.instead:
        return ""
    return f": if `{value.instead}` holds the value, rename it to `value`; use null for an absent key"


def _is_transaction(value: Any) -> bool:
    """`[[:r 9 nil] [:w 8 1]]`: what Elle's histories hold, under any name."""
    return (
        type(value) is tuple
        and len(value) > 0
        and all(type(o) is tuple and len(o) == 3 and name_of(o[0]) in _MICRO for o in value)
    )
