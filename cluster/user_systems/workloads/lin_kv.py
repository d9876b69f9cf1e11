"""The lin-kv workload: reads, writes and compare-and-set on a few hot registers.

Every written value is unique, so a stale read cannot pass for a fresh one.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Any

from cluster.core.types import SECOND, Micros, NodeId, Rng
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.errors import ErrorCode
from cluster.user_systems.protocol.message import Body
from cluster.user_systems.workloads.base import Client, KeyPool, Operation, Workload, take_field

_HOT_KEYS = 2
_OPERATIONS_PER_KEY = 200
_NEVER_WRITTEN = 0
_FINAL_CAS_ROUNDS = 3
_INTEGER = re.compile(r"(0|-?[1-9][0-9]{0,17})\Z")


class LinKv(Workload):
    option_names = ("key_count",)

    def __init__(self, options: UserNodeOptions, nodes: Sequence[NodeId], rng: Rng) -> None:
        super().__init__(options, nodes, rng)
        self._keys = KeyPool(options.key_count or _HOT_KEYS, _OPERATIONS_PER_KEY, rng)
        self._last_value = 0
        self._last_seen: dict[str, int] = {}  # by key, so that a compare-and-set often succeeds
        self._final_cas_attempts = _FINAL_CAS_ROUNDS * len(nodes)  # how many remain; 0 once any has succeeded
        # One server's refusal says nothing about the others. Once any has tried a `cas`, it is required of all.
        self._is_cas_optional = options.has_server_rules
        self._without_cas: set[NodeId] = set()

    @property
    def timeout_us(self) -> Micros:
        return max(SECOND, 10 * self._options.latency_us)

    def next_operation(self, client: Client) -> Operation:
        key, _ = self._keys.use()
        choice = self._rng.random()
        if choice < 0.5:
            return build_read(key)
        if choice < 0.75 or client.node in self._without_cas:
            self._last_value += 1
            return build_write(key, self._last_value)
        # Without concurrent writes, only a value that is wrong on purpose shows whether the node compares at all.
        return self._build_cas(key, self._last_seen.get(str(key), _NEVER_WRITTEN) if choice < 0.95 else _NEVER_WRITTEN)

    def _build_cas(self, key: int, expected: int) -> Operation:
        self._last_value += 1
        request = {"type": "cas", "key": key, "from": expected, "to": self._last_value}
        return Operation("cas", (expected, self._last_value), request, key=str(key))

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        values = (take_field(response, "value"),) if operation.is_read else operation.value
        if type(values[-1]) is int:
            self._last_seen[operation.key] = values[-1]
        if operation.f == "cas":
            self._final_cas_attempts = 0
            self._require_cas()
        return values

    def excuse_error(self, client: Client, operation: Operation, code: int) -> bool:
        if operation.f != "cas" or not self._is_cas_optional:
            return False
        if code == ErrorCode.NOT_SUPPORTED:
            self._without_cas.add(client.node)
        elif code in (ErrorCode.KEY_DOES_NOT_EXIST, ErrorCode.PRECONDITION_FAILED, ErrorCode.TXN_CONFLICT):
            self._require_cas()
        return code == ErrorCode.NOT_SUPPORTED

    def _require_cas(self) -> None:
        self._is_cas_optional = False
        self._without_cas.clear()

    def list_unchecked(self) -> dict[str, str]:
        return {"cas": "not supported by the adapter"} if self._without_cas else {}

    def final_operations(self, client: Client) -> Iterator[Operation]:
        """Read the active keys. If no compare-and-set has succeeded, as under heavy contention, also try one now."""
        yield from map(build_read, self._keys.active)
        for key in self._keys.active:
            if self._final_cas_attempts and str(key) in self._last_seen and client.node not in self._without_cas:
                self._final_cas_attempts -= 1
                yield self._build_cas(key, self._last_seen[str(key)])
                yield build_read(key)


def parse_key_or_value(text: str) -> int | str:
    """Return `text` as an integer if it is one, and otherwise unchanged. The workload itself uses only integers."""
    return int(text) if _INTEGER.match(text) else text


def build_read(key: int | str) -> Operation:
    return Operation("read", (), {"type": "read", "key": key}, is_read=True, key=str(key))


def build_write(key: int | str, value: int | str) -> Operation:
    return Operation("write", (value,), {"type": "write", "key": key, "value": value}, key=str(key))
