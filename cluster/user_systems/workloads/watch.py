"""The watch workload: put and delete a few keys, list them, and follow their changes on streams, as in etcd.

Each client has two streams. It keeps the first for as long as possible, and then resumes it. It often replaces the
second with one that starts elsewhere. `cluster.check.workloads.watches` describes the operations.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from cluster.check.workloads.watches import Delivery, Event, Listing
from cluster.core.types import SECOND, Micros, NodeId, Rng
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.message import Body
from cluster.user_systems.workloads.base import Client, Operation, Workload, take_field

_DEFAULT_KEY_COUNT: Final = 4
_DELETE_RATIO: Final = 0.4
_NOW: Final = 0  # as a start revision
REWIND_MAX: Final = 30  # revisions; replaying every event on every stream would make the history quadratic
_RESULT_SHAPES: Final = {
    "change": (list[Event], "an array of [revision, key, value]"),
    "list": (Listing, 'an object with "revision" and "events"'),
    "watch": (Delivery, 'an object with "start", "batches" and "compacted"'),
}


@dataclass(slots=True)
class _Stream:
    position: int = _NOW  # the next revision to receive
    number: int = 0  # 0 while it is closed


class Watch(Workload):
    option_names = ("key_count",)
    reads_every_node = True

    def __init__(self, options: UserNodeOptions, nodes: Sequence[NodeId], rng: Rng) -> None:
        super().__init__(options, nodes, rng)
        self._keys = [f"k{number}" for number in range(options.key_count or _DEFAULT_KEY_COUNT)]
        self._delete_ratio = _DELETE_RATIO
        self._streams: list[_Stream] = []
        self._slots: dict[Client, int] = {}  # the index of each client's first stream
        self._final_streams: dict[NodeId, _Stream] = {}
        self._last_stream = 0
        self._last_value = 0
        self._newest = 0  # the highest acknowledged revision
        self._oldest = 1  # the lowest revision that is not known to be compacted

    @property
    def timeout_us(self) -> Micros:
        return max(SECOND, 10 * self._options.latency_us)

    def next_operation(self, client: Client) -> Operation:
        slot = self._find_slot(client)
        choice = self._rng.random()
        if choice < 0.5:
            return self._build_change()
        if choice < 0.55:
            return _build_list()
        if choice < 0.8:
            return self._build_watch(slot)
        if choice < 0.9:
            self._streams[slot + 1] = _Stream(self._choose_start())
        return self._build_watch(slot + 1)

    def _find_slot(self, client: Client) -> int:
        if client not in self._slots:
            self._slots[client] = len(self._streams)
            self._streams += [_Stream(), _Stream()]
        return self._slots[client]

    def _choose_start(self) -> int:
        resumed = self._streams[self._rng.randrange(len(self._streams))].position  # usually from another member
        starts = [_NOW, resumed, max(1, self._newest - self._rng.randrange(REWIND_MAX))]
        if self._rng.randrange(max(1, self._newest - self._oldest)) < 10 * REWIND_MAX:  # a long replay is rarer
            starts.append(self._oldest)
        return starts[self._rng.randrange(len(starts))]

    def _build_change(self, *, may_delete: bool = True) -> Operation:
        delete_ratio = self._delete_ratio if may_delete else 0
        self._last_value += 1
        keys = self._rng.sample(self._keys, min(len(self._keys), max(1, self._rng.randrange(4))))
        values = {key: None if self._rng.random() < delete_ratio else self._last_value for key in keys}
        return Operation("change", values, {"type": "change", "values": values})

    def _build_watch(self, slot: int) -> Operation:
        stream = self._streams[slot]
        value = {"stream": stream.number}
        if not stream.number:
            self._last_stream += 1
            value = {"stream": self._last_stream, "start": stream.position}
        stream.number = 0  # until the response: without one, events may have been consumed
        return Operation("watch", value, {"type": "watch", "slot": slot, **value}, is_read=True)

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        result = take_field(response, "result", *_RESULT_SHAPES[operation.f])
        if operation.f == "change" and result:
            self._newest = max(self._newest, result[0][0])
        elif operation.f == "watch":
            assert operation.request is not None
            stream = self._streams[operation.request["slot"]]
            following = [batch[-1][0] + 1 for batch in result["batches"] if batch]
            stream.position = max(stream.position, result["start"], result["compacted"], *following)
            stream.number = 0 if result["compacted"] else operation.value["stream"]
            self._oldest = max(self._oldest, result["compacted"])
        return result

    def final_operations(self, client: Client) -> Iterator[Operation]:
        """List the keys, drain the node's open streams, and replay all events that are not compacted."""
        yield _build_list()
        if client not in self._slots:
            self._final_streams[client.node] = self._streams[self._find_slot(client)] = _Stream(1)
            yield self._build_change(may_delete=False)  # only a later event shows that a stream has missed the last one
        for slot in [slot for each, slot in self._slots.items() if each.node == client.node and each is not client]:
            yield from (self._build_watch(each) for each in (slot, slot + 1) if self._streams[each].number)
        yield self._build_watch(self._slots[client])

    def has_converged(self, nodes: Sequence[NodeId]) -> bool:
        streams = [self._final_streams[node] for node in nodes]
        return all(stream.number and stream.position > self._newest for stream in streams)


def _build_list() -> Operation:
    return Operation("list", None, {"type": "list"}, is_read=True)
