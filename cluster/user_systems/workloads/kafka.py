"""The kafka workload: append to keyed logs, poll them, and commit the polled offsets.

Each key names an append-only log. As in Kafka, a client must be *assigned* logs before it polls them, and *commits* an
offset to record how far it has read.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from cluster.core.types import SECOND, NodeId, Rng
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.message import Body
from cluster.user_systems.workloads.base import Client, KeyPool, Operation, Workload, take_field

_DEFAULT_KEY_COUNT = 4
_DEFAULT_WRITES_PER_KEY = 128
_REASSIGN_PROBABILITY = 0.02  # the chance that a client restarts from the committed offsets instead of reading on


@dataclass(slots=True)
class _Consumer:
    """The logs that one client polls, and its progress in them."""

    process: int  # the client's ID in the history when the logs were assigned; a timeout gives the client a new ID
    positions: dict[str, int]  # the next offset to poll, by key
    uncommitted: dict[str, int] = field(default_factory=dict)  # the last polled offset, until it is committed
    has_advanced: bool = True  # False if the last poll returned nothing new


class Kafka(Workload):
    """Generates a random mix of sends, polls, offset commits and queries for the committed offsets."""

    option_names = ("key_count", "max_writes_per_key")
    convergence_timeout_us = 20 * SECOND  # after its wait, Maelstrom polls for another 10 s

    def __init__(self, options: UserNodeOptions, nodes: Sequence[NodeId], rng: Rng) -> None:
        super().__init__(options, nodes, rng)
        self._keys = KeyPool(
            options.key_count or _DEFAULT_KEY_COUNT, options.max_writes_per_key or _DEFAULT_WRITES_PER_KEY, rng
        )
        self._consumers: dict[Client, _Consumer] = {}
        self._committed: dict[str, int] = {}
        self._highest_sent: dict[str, int] = {}  # the highest acknowledged offset of each key
        self._last_message = 0

    def next_operation(self, client: Client) -> Operation:
        choice = self._rng.random()
        if choice < 0.5:
            key = str(self._keys.use()[0])
            self._last_message += 1
            message = self._last_message
            return Operation("send", [["send", key, message]], {"type": "send", "key": key, "msg": message})
        keys = [str(key) for key in self._keys.active]
        consumer = self._consumers.get(client)
        if consumer is None:  # as in Maelstrom, a client can poll before it is assigned any log
            self._consumers[client] = _Consumer(client.process, {})
            return _build_poll({})
        if (
            consumer.process != client.process
            or list(consumer.positions) != keys
            or self._rng.random() < _REASSIGN_PROBABILITY
        ):
            # A node may list -1 for a log without a commit. Maelstrom never polls a negative offset.
            return self._assign_logs(client, {key: max(0, self._committed.get(key, 0)) for key in keys})
        if choice < 0.55:
            return _build_list_committed(keys)
        if choice < 0.7 and consumer.uncommitted:
            offsets = consumer.uncommitted
            consumer.uncommitted = {}
            return Operation("commit_offsets", offsets, {"type": "commit_offsets", "offsets": offsets})
        return _build_poll(consumer.positions)

    def _assign_logs(self, client: Client, positions: dict[str, int]) -> Operation:
        """Make `client` poll from `positions`. Return an `assign` operation, which is recorded but not sent."""
        self._consumers[client] = _Consumer(client.process, positions)
        return Operation("assign", list(positions), None)

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        if operation.f == "send":
            _, key, message = operation.value[0]
            offset = take_field(response, "offset", int, "an integer")
            self._highest_sent[key] = max(offset, self._highest_sent.get(key, offset))
            return [["send", key, [offset, message]]]
        if operation.f == "poll":
            return [["poll", self._complete_poll(self._consumers[client], response)]]
        if operation.f == "list_committed_offsets":
            offsets = take_field(response, "offsets", dict[str, int | None] | None, "an object of integers")
            if offsets is None or None in offsets.values():
                response["offsets"] = offsets  # as a field that Maelstrom rejects
            offsets = {key: offset for key, offset in (offsets or {}).items() if offset is not None}
            self._committed |= offsets
            return offsets
        return operation.value

    def _complete_poll(self, consumer: _Consumer, response: Body) -> dict[str, list[Any]]:
        """Advance the consumer past the polled messages, and return those messages by key."""
        shape = dict[str, list[tuple[int, Any]] | None] | None
        logs = take_field(response, "msgs", shape, "an object of [[offset, msg], …] arrays")
        if logs is None:
            response["msgs"] = None  # as a field that Maelstrom rejects
        polled = {key: entries for key, entries in (logs or {}).items() if entries}
        consumer.has_advanced = False
        for key in polled.keys() & consumer.positions.keys():
            last = max(offset for offset, _ in polled[key])
            consumer.has_advanced |= last >= consumer.positions[key]
            consumer.positions[key] = max(consumer.positions[key], last + 1)
            consumer.uncommitted[key] = last
        return polled

    def final_operations(self, client: Client) -> Iterator[Operation]:
        """Poll every log from its start, so that the checker can detect lost messages."""
        keys = [str(key) for key in range(self._keys.created)]
        yield self._assign_logs(client, dict.fromkeys(keys, 0))
        consumer = self._consumers[client]
        while consumer.has_advanced:
            yield _build_poll(consumer.positions)
        yield _build_list_committed(keys)

    def has_converged(self, nodes: Sequence[NodeId]) -> bool:
        """Return whether, for every log, some client has polled past the highest acknowledged offset."""
        consumers = list(self._consumers.values())
        return all(
            any(consumer.positions.get(key, 0) > offset for consumer in consumers)
            for key, offset in self._highest_sent.items()
        )


def _build_poll(positions: dict[str, int]) -> Operation:
    return Operation("poll", [["poll"]], {"type": "poll", "offsets": dict(positions)}, is_read=True)


def _build_list_committed(keys: list[str]) -> Operation:
    return Operation("list_committed_offsets", keys, {"type": "list_committed_offsets", "keys": keys}, is_read=True)
