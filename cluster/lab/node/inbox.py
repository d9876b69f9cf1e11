"""Bounded queues of a node's inputs. I/O callbacks add inputs, and the node's main loop takes them in batches.

There are three queues: messages from peers, client requests, and *control inputs* from the supervisor (operator
commands, node lists and policy changes). The inbox also remembers which disk writes have become durable.

Invariants:
- I/O callbacks only enqueue. The main loop reads the clock before it handles any input, in order to detect whether the
  process was paused.
- When a queue is full, peer messages are dropped (Raft and gossip retransmit) and client requests are rejected. Both
  are counted.
- Disk completions are never dropped. They cannot accumulate, because each replaces the previous one.
- Cancellations of a watch are never dropped. The number of watches is limited.
"""

from collections.abc import Callable, Sequence
from typing import Final

import msgspec

from cluster.core.effects import (
    FORGET,
    ClientBatch,
    FromClient,
    FromGossip,
    FromPeer,
    NodesDiscovered,
    OperatorCommand,
    ReplicaInput,
    Retune,
)
from cluster.core.gossip.messages import GossipMessage
from cluster.core.kv.ops import Acknowledge, Unwatch
from cluster.core.raft.messages import RaftMessage
from cluster.core.raft.ready import Persisted
from cluster.core.types import NodeId

MESSAGES_MAX: Final = 8_192
CLIENT_REQUESTS_MAX: Final = 8_192
CONTROL_INPUTS_MAX: Final = 64
# Inputs per queue and batch. Limits how long the event loop goes without reading its sockets.
BATCH_INPUTS_MAX: Final = 512


class AwaitedCommand(msgspec.Struct, frozen=True):
    """An operator command whose result the node must report to the supervisor, under `request_id`."""

    command: OperatorCommand
    request_id: int


class Inbox:
    """The node's input queues. `wake` is called whenever an input is added."""

    def __init__(self, wake: Callable[[], None]) -> None:
        self.received = 0
        self.overflowed = 0
        self._wake = wake
        self._messages: list[FromPeer | FromGossip] = []
        self._clients: list[FromClient] = []
        self._control_inputs: list[OperatorCommand | NodesDiscovered | Retune | AwaitedCommand] = []
        self._durable_write_token = 0

    def __len__(self) -> int:
        return len(self._messages) + len(self._clients) + len(self._control_inputs) + (self._durable_write_token > 0)

    def add_peer_messages(self, sender: NodeId, messages: Sequence[RaftMessage]) -> None:
        """Queue the messages from one read of a peer's connection."""
        self._add_messages([FromPeer(sender, message) for message in messages])

    def add_gossip(self, sender: NodeId, message: GossipMessage) -> None:
        self._add_messages([FromGossip(sender, message)])

    @property
    def free_request_slots(self) -> int:
        """The number of client requests that still fit."""
        return CLIENT_REQUESTS_MAX - len(self._clients)

    def add_client_requests(self, requests: list[FromClient]) -> None:
        """Queue client requests. The caller must check the capacity first, and reject the excess."""
        assert len(requests) <= self.free_request_slots, "the caller checks for room first"
        self._clients += requests
        self._wake()

    def count_rejection(self) -> None:
        """Count a client request that was rejected because the queue was full."""
        self.overflowed += 1

    def add_watch_request(self, watch_id: int, request: Acknowledge | Unwatch) -> None:
        """Queue a watch's acknowledgement or cancellation as a client request."""
        if isinstance(request, Unwatch) or len(self._clients) < CLIENT_REQUESTS_MAX:
            self._clients.append(FromClient(watch_id, request))
            self._wake()
        else:  # the acknowledgement is dropped, and the watch is later cancelled as too slow
            self.overflowed += 1

    def add_operator_command(self, verb: str, argument: str, request_id: int = 0) -> None:
        """Queue a command such as a leadership transfer. With a `request_id`, its result is reported."""
        if len(self._control_inputs) >= CONTROL_INPUTS_MAX:
            self.overflowed += 1
            return
        command = OperatorCommand(verb, argument)
        self._control_inputs.append(AwaitedCommand(command, request_id) if request_id else command)
        self._wake()

    def add_known_nodes(self, nodes: tuple[NodeId, ...], forgotten: Sequence[NodeId] = ()) -> None:
        """Queue an updated list of the cluster's nodes, and the nodes that have left it. Neither is ever dropped."""
        self._control_inputs += [OperatorCommand(FORGET, node) for node in forgotten]
        self._control_inputs.append(NodesDiscovered(nodes))
        self._wake()

    def add_policy_change(self, retune: Retune) -> None:
        """Queue new gossip and failure detector policies, as a control input that replaces any queued ones."""
        self._control_inputs = [input for input in self._control_inputs if not isinstance(input, Retune)]
        self._control_inputs.append(retune)
        self._wake()

    def mark_durable(self, write_token: int) -> None:
        """Record that disk write number `write_token` and all earlier writes are durable. Numbers start at 1."""
        self._durable_write_token = write_token
        self._wake()

    def take(self) -> list[ReplicaInput | AwaitedCommand]:
        """Remove and return the next batch: disk completion, control inputs, peer messages, then client requests."""
        inputs: list[ReplicaInput | AwaitedCommand] = []
        if self._durable_write_token:
            inputs.append(Persisted(self._durable_write_token))
            self._durable_write_token = 0
        if self._control_inputs:
            inputs += self._control_inputs
            self._control_inputs.clear()
        if self._messages:
            messages = _take_batch(self._messages)
            inputs += messages
        if self._clients:
            inputs.append(ClientBatch(tuple(_take_batch(self._clients))))
        return inputs

    def put_back(self, inputs: Sequence[ReplicaInput | AwaitedCommand]) -> None:
        """Put inputs that were taken but not handled back at the front of their queues."""
        self._messages[:0] = [input for input in inputs if isinstance(input, FromPeer | FromGossip)]
        self._control_inputs[:0] = [
            input for input in inputs if isinstance(input, OperatorCommand | NodesDiscovered | Retune | AwaitedCommand)
        ]
        for input in inputs:
            if isinstance(input, Persisted):
                self._durable_write_token = max(self._durable_write_token, input.token)
            elif isinstance(input, ClientBatch):
                self._clients[:0] = input.requests

    def _add_messages(self, messages: list[FromPeer | FromGossip]) -> None:
        self.received += len(messages)
        room = MESSAGES_MAX - len(self._messages)
        if len(messages) > room:
            self.overflowed += len(messages) - room
            del messages[room:]
        self._messages += messages
        self._wake()


def _take_batch[T](waiting: list[T]) -> list[T]:
    """Remove and return as many items as fit in one batch."""
    taken = waiting[:BATCH_INPUTS_MAX]
    del waiting[:BATCH_INPUTS_MAX]
    return taken
