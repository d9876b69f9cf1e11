"""Register histories for tests (literal, random or from a correct register) and a brute-force reference checker."""

import random
from dataclasses import dataclass
from typing import Any

from hypothesis import strategies as st

from cluster.telemetry.history.history_line import HistoryLine

Value = str | None
SHAPES = {"r": "read", "w": "write", "c": "cas"}


def history(text: str, key: str = "x") -> list[HistoryLine]:
    """One line per record: `process kind f values…`, `-` for None; times count up in milliseconds."""
    lines = []
    for number, record in enumerate(line for line in text.splitlines() if line.strip()):
        process, kind, f, *values = record.split()
        value = tuple(None if word == "-" else word for word in values)
        lines.append(
            HistoryLine(int(process), kind, SHAPES[f], key, value, (number + 1) * 1_000, f"n{int(process) % 3 + 1}")
        )
    return lines


@dataclass
class _Seen:
    f: str
    value: tuple[Value, ...]
    invoked_at: int
    returned_at: float = float("inf")
    outcome: str = ""


def linearizable(lines: list[HistoryLine], first: Value = None) -> bool:
    """Try every order from the initial value `first` (Herlihy & Wing 1990). Exponential: for tiny histories only."""
    operations: list[_Seen] = []
    open_: dict[int, _Seen] = {}
    for at, line in enumerate(lines):
        if line.kind == "invoke":
            open_[line.process] = _Seen(line.f, line.value, at)
            operations.append(open_[line.process])
            continue
        operation = open_.pop(line.process)
        operation.outcome = line.kind
        if line.kind == "ok":
            operation.returned_at = at
            operation.value = line.value
    effective = [o for o in operations if o.outcome != "fail" and (o.f != "read" or o.outcome == "ok")]
    return _explained(effective, first)


def _explained(left: list[_Seen], state: Value) -> bool:
    if all(operation.outcome != "ok" for operation in left):
        return True
    limit = min(operation.returned_at for operation in left)
    for number, operation in enumerate(left):
        if operation.invoked_at > limit or (operation.f != "write" and operation.value[0] != state):
            continue
        after = state if operation.f == "read" else operation.value[-1]
        if _explained(left[:number] + left[number + 1 :], after):
            return True
    return False


def first_inexplicable(lines: list[HistoryLine], first: Value = None) -> int | None:
    """Return the time of the record that ends the shortest non-linearizable prefix, or None."""
    for end, line in enumerate(lines, 1):
        if line.kind in ("ok", "fail") and not linearizable(lines[:end], first):
            return line.at_us
    return None


def random_history(rng: random.Random, operations: int, processes: int, values: list[str]) -> list[HistoryLine]:
    """Generate operations with arbitrary results. Most such histories are not linearizable, but many are."""
    lines: list[HistoryLine] = []
    open_: dict[int, tuple[str, tuple[Value, ...]]] = {}
    free, started, next_process = list(range(processes)), 0, processes
    while started < operations or open_:
        at_us = (len(lines) + 1) * 1_000
        if free and started < operations and (not open_ or rng.random() < 0.55):
            process = free.pop(rng.randrange(len(free)))
            started += 1
            f = rng.choice(["read", "write", "cas"])
            value: tuple[Value, ...] = tuple(rng.choice(values) for _ in range({"read": 0, "write": 1, "cas": 2}[f]))
            open_[process] = (f, value)
            lines.append(HistoryLine(process, "invoke", f, "x", value, at_us, "n1"))
            continue
        if started >= operations and rng.random() < 0.1:
            break  # some never return
        process = rng.choice(list(open_))
        f, asked = open_.pop(process)
        kind = rng.choices(["ok", "fail", "info"], [8, 1, 1.5])[0]
        seen = (rng.choice([*values, None]),) if f == "read" and kind == "ok" else asked
        lines.append(HistoryLine(process, kind, f, "x", seen, at_us, "n1"))
        free.append(next_process if kind == "info" else process)
        next_process += kind == "info"
    return lines


def with_distinct_writes(rng: random.Random, lines: list[HistoryLine]) -> list[HistoryLine]:
    """Rewrite the history so that written values are distinct and reads return a recent one."""
    written: list[Value] = [None]
    asked: dict[int, tuple[Value, ...]] = {}
    changed = []
    for line in lines:
        if line.kind == "invoke" and line.f != "read":
            new = f"v{len(written)}"
            asked[line.process] = (rng.choice(written[-4:]), new) if line.f == "cas" else (new,)
            written.append(new)
        seen = line.f == "read" and line.kind == "ok"
        value = (rng.choice(written[-4:]),) if seen else asked.get(line.process, ()) if line.f != "read" else ()
        changed.append(HistoryLine(line.process, line.kind, line.f, line.key, value, line.at_us, line.node))
    return changed


@st.composite
def small_histories(draw: Any) -> list[HistoryLine]:
    """Up to nine operations of up to four processes over up to three values."""
    rng = random.Random(draw(st.integers(0, 2**32)))
    values = ["a", "b", "c"][: draw(st.integers(1, 3))]
    return random_history(rng, draw(st.integers(2, 9)), draw(st.integers(2, 4)), values)


class CorrectRegisters:
    """Correct registers. `values` limits the distinct values and disables CAS; by default every value is unique."""

    def __init__(self, seed: int, clients: int, keys: int, unknown: float = 0.0, values: int = 0) -> None:
        self.rng, self.unknown, self.keys, self.values = random.Random(seed), unknown, keys, values
        self.lines: list[HistoryLine] = []
        self.now = 0
        self._store: dict[str, Value] = {}
        self._free = list(range(clients))
        self._next_process = clients
        self._written = 0
        self._busy: list[list[Any]] = []  # process, f, key, value, result or None
        self._adrift: list[list[Any]] = []  # unknown to their client; they may yet take effect

    def run(self, operations: int) -> list[HistoryLine]:
        returned = 0
        while returned < operations:
            self.now += 250
            if self._free and (not self._busy or self.rng.random() < 0.55):
                self._begin()
                continue
            operation = self.rng.choice(self._busy)
            if operation[4] is not None:
                self._return(operation)
                returned += 1
            elif self.rng.random() < self.unknown:
                self._set_adrift(operation)
                returned += 1
            else:
                self._take_effect(operation)
            if self._adrift and self.rng.random() < 0.3:
                self._take_effect(self._adrift.pop())
        return self.lines

    def _begin(self) -> None:
        process = self._free.pop(self.rng.randrange(len(self._free)))
        key, draw = f"k{self.rng.randrange(self.keys)}", self.rng.random()
        self._written += 1
        new = f"v{self._written % self.values if self.values else self._written}"
        f = "read" if draw < 0.45 else "write" if draw < 0.8 or self.values else "cas"
        value: tuple[Value, ...] = {"read": (), "write": (new,), "cas": (self._store.get(key), new)}[f]
        self._busy.append([process, f, key, value, None])
        self._line(process, "invoke", f, key, value)

    def _take_effect(self, operation: list[Any]) -> None:
        _, f, key, value, _ = operation
        if f == "read":
            operation[4] = ("ok", (self._store.get(key),))
        elif f == "write" or self._store.get(key) == value[0]:
            self._store[key] = value[-1]
            operation[4] = ("ok", value)
        else:
            operation[4] = ("fail", value)

    def _return(self, operation: list[Any]) -> None:
        self._busy.remove(operation)
        process, f, key, _, (kind, value) = operation
        self._line(process, kind, f, key, value)
        self._free.append(process)

    def _set_adrift(self, operation: list[Any]) -> None:
        self._busy.remove(operation)
        self._line(operation[0], "info", operation[1], operation[2], operation[3])
        self._free.append(self._next_process)
        self._next_process += 1
        if self.rng.random() < 0.7:
            self._adrift.append(operation)

    def _line(self, process: int, kind: str, f: str, key: str, value: tuple[Value, ...]) -> None:
        self.lines.append(HistoryLine(process, kind, f, key, value, self.now, f"n{process % 5 + 1}"))


def concurrent_history(
    rng: random.Random, operations: int, shares: tuple[float, float, float], values: list[str]
) -> list[HistoryLine]:
    """Generate fully concurrent operations on one correct register. `shares` weights read, write and CAS."""
    state: Value = None
    invoked_at: list[HistoryLine] = []
    returned_at: list[HistoryLine] = []
    for process in range(operations):
        f = rng.choices(["read", "write", "cas"], shares)[0]
        new = rng.choice(values) if values else f"u{process}"
        expect = state if rng.random() < 0.6 else rng.choice(values or ["?"])
        value: tuple[Value, ...] = {"read": (), "write": (new,), "cas": (expect, new)}[f]
        invoked_at.append(HistoryLine(process, "invoke", f, "x", value, 0, "n1"))
        refused = f == "cas" and expect != state
        if f != "read" and not refused:
            state = new
        seen = (state,) if f == "read" else value
        returned_at.append(HistoryLine(process, "fail" if refused else "ok", f, "x", seen, 1_000, "n1"))
    rng.shuffle(invoked_at)
    rng.shuffle(returned_at)
    return invoked_at + returned_at
