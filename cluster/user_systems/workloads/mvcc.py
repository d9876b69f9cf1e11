"""The mvcc workload: the watch workload, with reads at old revisions, compactions, slow watchers and leases.

`cluster.check.workloads.mvcc` describes the operations.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from typing import Any, Final

from cluster.check.workloads.mvcc import RESULT_SHAPES
from cluster.core.types import NodeId, Rng
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.message import Body
from cluster.user_systems.workloads.base import Client, Operation, take_field
from cluster.user_systems.workloads.watch import REWIND_MAX, Watch

# The share of the simulated seeds that use each feature. A bug in deletes, transactions or progress can fail most seeds
# that use them, and crowds are costly.
_FEATURES: Final = {"compact": 0.7, "delete": 0.3, "transaction": 0.15, "progress": 0.15, "crowd": 0.4, "lease": 0.5}
# etcd queues 128 responses for a stream, and then blocks its watchers. A crowd fills that queue with one revision. A
# slow reader would first have to fill megabytes of socket buffers.
_CROWD: Final = 256  # half of them find the queue full
_CROWD_CHANCE: Final = 0.3  # for each new stream
_NEAR: Final = 8  # revisions; most mistakes are at the edges of the history, and a crowd multiplies its replay
_TTLS_S: Final = (2, 4)  # etcd's minimum, and longer than an election
_LEASES_IN_USE: Final = 3  # the older ones are left to expire


class Mvcc(Watch):
    def __init__(self, options: UserNodeOptions, nodes: Sequence[NodeId], rng: Rng) -> None:
        super().__init__(options, nodes, rng)
        self._features = set(_FEATURES)
        # A compaction removes the history of all keys, and a server that faultline did not start has its user's data.
        if options.servers and any(server.is_attached for server in options.servers.servers):
            self._features.discard("compact")
        self._leases = deque[int](maxlen=_LEASES_IN_USE)  # they stay after their end, to show that they are gone
        self._last_lease = 0

    def choose_features(self) -> None:
        self._features &= {name for name, share in _FEATURES.items() if self._rng.random() < share}
        if "delete" not in self._features:
            self._delete_ratio = 0

    def next_operation(self, client: Client) -> Operation:
        choice = self._rng.random()
        if choice < 0.1:
            is_transaction = self._rng.random() < 0.3 and "transaction" in self._features
            values = self._build_change().value if is_transaction else {}
            return _build("read_at", revision=self._choose_revision(), values=values, is_read=not values)
        if choice < 0.13 and "compact" in self._features:
            return _build(
                "compact", revision=max(1, self._newest - self._rng.randrange(2) * self._rng.randrange(_NEAR))
            )
        if choice > 0.8 and "lease" in self._features:
            return self._build_lease_operation()
        operation = super().next_operation(client)
        return self._vary_watch(operation) if operation.f == "watch" else operation

    def _choose_revision(self) -> int:
        edges = (self._oldest, self._newest)
        near = [edge + self._rng.randrange(2 * _NEAR) - _NEAR for edge in edges]
        revisions = [*edges, *near, self._oldest + self._rng.randrange(max(1, self._newest - self._oldest))]
        return max(1, revisions[self._rng.randrange(len(revisions))])

    def _choose_start(self) -> int:
        choice = self._rng.random()
        if choice < 0.15:  # in the future
            return self._newest + 2 + self._rng.randrange(10 * REWIND_MAX)
        if choice < 0.3 and self._oldest > _NEAR:  # compacted
            return self._oldest - 1 - self._rng.randrange(_NEAR)
        return super()._choose_start()

    def _vary_watch(self, operation: Operation) -> Operation:
        assert operation.request is not None
        options: Body = {"progress": self._rng.random() < 0.3 and "progress" in self._features}
        start = operation.value.get("start")
        is_replay_short = start is not None and not self._oldest <= start < self._newest - _NEAR
        if is_replay_short and self._rng.random() < _CROWD_CHANCE and "crowd" in self._features:
            options["crowd"] = _CROWD
        operation.value |= options
        operation.request |= options
        return operation

    def _build_lease_operation(self) -> Operation:
        choice = self._rng.random()
        if choice < 0.12 or not self._leases:
            self._last_lease += 1
            return _build("grant", lease=self._last_lease, ttl=_TTLS_S[self._rng.randrange(len(_TTLS_S))])
        lease = self._leases[-1 - self._rng.randrange(len(self._leases))]
        if choice < 0.2:
            return _build("revoke", lease=lease)
        if choice < 0.5:
            self._last_value += 1
            return _build("attach", lease=lease, values={f"lease{lease}.{self._last_value}": self._last_value})
        return _build("renew", lease=lease, is_read=True)  # no rule depends on a renewal with an unknown outcome

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        if operation.f not in RESULT_SHAPES:
            return super().complete(client, operation, response)
        result = take_field(response, "result", *RESULT_SHAPES[operation.f])
        if isinstance(result, str):
            operation.is_read = True  # so that a refusal does not count as an acknowledged write
        elif operation.f == "grant":
            self._leases.append(operation.value["lease"])
        elif operation.f == "compact":
            self._oldest = max(self._oldest, operation.value["revision"])
        elif operation.f in ("attach", "read_at"):
            events = result if operation.f == "attach" else result["changed"]
            self._newest = max([self._newest, *(event[0] for event in events)])
        return result

    def final_operations(self, client: Client) -> Iterator[Operation]:
        """Also read at both sides of the last compaction."""
        yield from super().final_operations(client)
        for revision in range(max(1, self._oldest - 1), self._oldest + 1):
            yield _build("read_at", revision=revision, values={}, is_read=True)


def _build(f: str, *, is_read: bool = False, **value: Any) -> Operation:
    return Operation(f, value, {"type": f, **value}, is_read)
