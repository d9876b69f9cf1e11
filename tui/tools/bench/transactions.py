"""Generates transaction histories for the checker benchmark, as EDN in the layout of Jepsen's `history.edn`.

A transaction is a list of *steps* (Jepsen's micro-operations). For example, `[[:append 3 1] [:r 4 nil]]` appends 1 to
key 3 and reads key 4. The history has two records per transaction: its invocation and its outcome.
"""

from collections.abc import Iterator
from itertools import count
from random import Random
from typing import Any, NamedTuple

CLIENTS = 10
_ACTIVE_KEYS = 10  # the number of keys in use at any time
_WRITES_PER_KEY_MAX = 16  # after this many writes, a key is replaced by a new one
_STEPS_MAX = 4
_INDEFINITE_RATIO = 0.01  # the share of transactions that end with an unknown outcome ("info")
# With the isolation level "stale", transactions read a snapshot that is this many commits old.
_STALE_SNAPSHOT_AGE = 50

Step = tuple[str, int, Any]  # function, key, value


class DatabaseSpec(NamedTuple):
    """The behavior of a simulated database.

    Attributes:
        write_function: "append" if keys hold lists, or "w" if a write replaces the key's value.
        isolation: "strict" runs each transaction atomically. "snapshot" is snapshot isolation. "stale" is deliberately
            broken: it reads old data and detects no conflicts.
    """

    write_function: str
    isolation: str = "strict"


class _Simulation:
    """Clients that each invoke, commit and complete one transaction after another, interleaved at random."""

    def __init__(self, database: DatabaseSpec, seed: int) -> None:
        self._store = database
        self._rng = Random(seed)
        self._keys = list(range(_ACTIVE_KEYS))
        self._new_keys = count(_ACTIVE_KEYS)
        self._new_processes = count(CLIENTS)
        self._writes_requested: dict[int, int] = {}
        self._versions: dict[int, list[tuple[int, int]]] = {}  # (commit number, value) by key
        self._commits = 0

    def run(self, transaction_count: int) -> Iterator[tuple[str, int, list[Step]]]:
        """Yield each record as (type, client number, steps). The type is "invoke", "ok", "fail" or "info"."""
        tickets = iter(range(transaction_count))
        clients = [self._run_client(process, tickets) for process in range(CLIENTS)]
        while clients:
            client = self._rng.choice(clients)
            try:
                record = next(client)
            except StopIteration:
                clients.remove(client)
                continue
            if record is not None:
                yield record

    def _run_client(
        self, process: int, remaining_transactions: Iterator[int]
    ) -> Iterator[tuple[str, int, list[Step]] | None]:
        for _ in remaining_transactions:
            request = [self._sample_step() for _ in range(self._rng.randint(1, _STEPS_MAX))]
            snapshot = self._commits
            yield "invoke", process, request
            result = self._commit(request, snapshot)
            yield None
            if self._rng.random() < _INDEFINITE_RATIO:
                yield "info", process, request
                process = next(self._new_processes)
            else:
                yield ("fail", process, request) if result is None else ("ok", process, result)

    def _sample_step(self) -> Step:
        slot = self._rng.randrange(_ACTIVE_KEYS)
        key = self._keys[slot]
        if self._rng.random() < 0.5:
            return "r", key, None
        value = self._writes_requested[key] = self._writes_requested.get(key, 0) + 1
        if value == _WRITES_PER_KEY_MAX:
            self._keys[slot] = next(self._new_keys)
        return self._store.write_function, key, value

    def _commit(self, request: list[Step], start_commit: int) -> list[Step] | None:
        """Execute a transaction, and return its steps with the values that it read, or None if it aborts.

        `start_commit` is the number of transactions that had committed when this one was invoked.
        """
        isolation = self._store.isolation
        # With "stale", nearly all transactions form one strongly connected component of the dependency graph.
        snapshot = {"strict": self._commits, "snapshot": start_commit, "stale": start_commit - _STALE_SNAPSHOT_AGE}[
            isolation
        ]
        written = (key for name, key, _ in request if name != "r")
        if isolation == "snapshot" and any(
            at > start_commit for key in written for at, _ in self._versions.get(key, ())
        ):
            return None
        self._commits += 1
        result: list[Step] = []
        for name, key, value in request:
            versions = self._versions.setdefault(key, [])
            if name != "r":
                versions.append((self._commits, value))
                result.append((name, key, value))
                continue
            has_written = bool(versions) and versions[-1][0] == self._commits
            visible = [element for at, element in versions if at <= snapshot or has_written]
            result.append(
                (name, key, (visible if self._store.write_function == "append" else visible[-1]) if visible else None)
            )
        return result


def generate_transactions(database: DatabaseSpec, transaction_count: int, seed: int = 1) -> Iterator[str]:
    """Yield the lines of a history of a simulated database."""
    for index, (kind, process, steps) in enumerate(_Simulation(database, seed).run(transaction_count)):
        yield _format_record(index, kind, process, steps)


def generate_single_cycle(transaction_count: int) -> Iterator[str]:
    """Yield the lines of a history whose dependency graph is one cycle through all transactions.

    Each transaction reads a key without seeing the next transaction's append to it.
    """
    for number in range(transaction_count):
        steps: list[Step] = [("append", number, 1), ("r", (number + 1) % transaction_count, None)]
        yield _format_record(2 * number, "invoke", number % CLIENTS, steps)
        yield _format_record(2 * number + 1, "ok", number % CLIENTS, steps)


def _format_record(index: int, kind: str, process: int, steps: list[Step]) -> str:
    value = " ".join(f"[:{name} {key} {_format_value(value)}]" for name, key, value in steps)
    return f"{{:index {index}, :time {index * 1_000}, :type :{kind}, :process {process}, :f :txn, :value [{value}]}}\n"


def _format_value(value: Any) -> str:
    if isinstance(value, list):
        return f"[{' '.join(map(str, value))}]"
    return "nil" if value is None else str(value)
