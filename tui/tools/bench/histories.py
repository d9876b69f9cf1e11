"""Generates the input of `bench check`: reproducible histories of client operations on a correct key-value store.

A history has two JSON records per operation: its invocation ("invoke") and its result ("ok", "fail", or "info" for an
unknown outcome). As in Jepsen, `process` is the client and `f` is the operation type.
"""

import random
from collections.abc import Iterator
from typing import Any

import msgspec

REGISTER_OPERATIONS = ("read", "read", "write", "cas")
APPEND_OPERATIONS = ("get", "get", "put", "append", "append", "append")


class HistorySpec(msgspec.Struct, frozen=True):
    """The shape of a generated history.

    Attributes:
        label: The label in the report.
        operations: The total number of operations, divided evenly among the `keys` keys.
        clients: Concurrent clients per key.
        operation_types: The operation types to sample from. Repeats increase the weight.
        unknown_probability: The probability that a write ends with an unknown outcome.
    """

    label: str
    operations: int
    clients: int
    keys: int
    operation_types: tuple[str, ...]
    unknown_probability: float = 0.0


class _KeySimulation:
    """One key and its clients. Each operation takes effect atomically between its invocation and its response."""

    def __init__(self, spec: HistorySpec, key: int, rng: random.Random) -> None:
        self._spec = spec
        self._name = f"k{key}"
        self._rng = rng
        self._free = [f"{key}.{client}" for client in range(spec.clients)]
        self._pending: list[list[Any]] = []  # [process, f, value, (outcome, result) or None while not applied]
        self._state: str | None = None
        self._written = self._indeterminate_count = 0
        self.operations_left = spec.operations // spec.keys

    @property
    def has_more_records(self) -> bool:
        return bool(self._pending) or self.operations_left > 0

    def next_record(self) -> dict[str, Any]:
        """Return the next invocation or response record."""
        while True:
            if self._free and self.operations_left and (not self._pending or self._rng.random() < 0.5):
                return self._invoke()
            operation = self._rng.choice(self._pending)
            if operation[3] is not None:
                return self._complete(operation, *operation[3])
            if operation[1] not in ("read", "get") and self._rng.random() < self._spec.unknown_probability:
                return self._complete(operation, "info", operation[2])
            operation[3] = self._apply(operation[1], operation[2])

    def _invoke(self) -> dict[str, Any]:
        process = self._free.pop(self._rng.randrange(len(self._free)))
        f = self._rng.choice(self._spec.operation_types)
        self._written += 1
        self.operations_left -= 1
        new = f"<{self._written}>"
        value: Any = new
        if f in ("read", "get"):
            value = None
        elif f == "cas":
            value = [self._state, new]
        self._pending.append([process, f, value, None])
        return {"type": "invoke", "process": process, "f": f, "key": self._name, "value": value}

    def _apply(self, f: str, value: Any) -> tuple[str, Any]:
        if f in ("read", "get"):
            return "ok", self._state
        if f == "cas" and self._state != value[0]:
            return "fail", value
        if f == "append":
            self._state = (self._state or "") + value
        elif f == "cas":
            self._state = value[1]
        else:
            self._state = value
        return "ok", value

    def _complete(self, operation: list[Any], kind: str, value: Any) -> dict[str, Any]:
        self._pending.remove(operation)
        process, f = operation[:2]
        record = {"type": kind, "process": process, "f": f, "key": self._name, "value": value}
        if kind == "info":
            self._indeterminate_count += 1
            process = f"{process.partition('+')[0]}+{self._indeterminate_count}"
        self._free.append(process)
        return record


def generate_history(spec: HistorySpec, seed: int) -> str:
    """Generate a history as JSON lines."""
    return "".join(
        msgspec.json.encode(record).decode() + "\n" for record in _generate_records(spec, random.Random(seed))
    )


def _generate_records(spec: HistorySpec, rng: random.Random) -> Iterator[dict[str, Any]]:
    keys = [_KeySimulation(spec, key, rng) for key in range(spec.keys)]
    while keys:
        key = rng.choice(keys)
        yield key.next_record()
        if not key.has_more_records:
            keys.remove(key)


def generate_concurrent_history(operation_count: int, seed: int) -> str:
    """Generate a register history in which all operations overlap: reads, writes and CAS, with unique values."""
    rng = random.Random(seed)
    state: str | None = None
    begun: list[dict[str, Any]] = []
    ended: list[dict[str, Any]] = []
    for process in range(operation_count):
        f = rng.choice(("read", "write", "cas"))
        new = f"u{process}"
        value: Any = {"read": None, "write": new, "cas": [state, new]}[f]
        begun.append({"type": "invoke", "process": process, "f": f, "value": value})
        state = state if f == "read" else new
        ended.append({"type": "ok", "process": process, "f": f, "value": state if f == "read" else value})
    rng.shuffle(begun)
    rng.shuffle(ended)
    return "".join(msgspec.json.encode(record).decode() + "\n" for record in (*begun, *ended))


def with_late_stale_read(history: str) -> str:
    """Corrupt a register history, so that a read near the end returns the stale value of the first write."""
    lines = history.splitlines(keepends=True)
    old = next(record["value"] for line in lines if (record := msgspec.json.decode(line))["f"] == "write")
    for number in range(len(lines) * 99 // 100, len(lines)):
        record = msgspec.json.decode(lines[number])
        if (record["type"], record["f"]) == ("ok", "read"):
            lines[number] = msgspec.json.encode({**record, "value": old}).decode() + "\n"
            break
    return "".join(lines)
