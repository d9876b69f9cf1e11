"""Bounded queues of the inputs for a node's next *step*: the batch of inputs that it handles together.

The node's I/O callbacks add inputs, and its main loop, the *driver*, takes them and passes them to the state machine.

An *order* is an operator's command for this node, such as a leadership transfer. A *watch* is a client's subscription
to changes in the key-value store. A *disk completion* reports that writes have become durable.

Invariants:
- I/O callbacks only enqueue. No input is handled until the driver has read the clock.
- When a queue is full, peer messages are dropped (Raft and gossip retransmit) and client requests are rejected. Both
  are counted.
- Disk completions and watch cancellations are never dropped. They cannot accumulate: a completion replaces the previous
  one, and the number of watches is limited.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final, TypeVar

import msgspec

from cluster.core.effects import FromClient, FromClients, FromGossip, FromPeer, Met, Order, ReplicaInput, Retune
from cluster.core.gossip.messages import GossipMessage
from cluster.core.kv.ops import Acknowledge, Unwatch
from cluster.core.raft.messages import RaftMessage
from cluster.core.raft.ready import Persisted
from cluster.core.types import NodeId

# The capacities of the three queues: peer and gossip messages, client requests, and orders.
MESSAGES_MAX: Final = 8_192
CLIENT_REQUESTS_MAX: Final = 8_192
ORDERS_MAX: Final = 64
# Inputs per queue and step. Limits how long the event loop goes without reading its sockets.
STEP_INPUTS_MAX: Final = 512

T = TypeVar("T")


class NumberedOrder(msgspec.Struct, frozen=True):
    """An order whose result the operator awaits. `request` is the id under which the node reports that result."""

    order: Order
    request: int


class Inbox:
    """The node's input queues. `wake` is called whenever an input is added."""

    def __init__(self, wake: Callable[[], None]) -> None:
        self.received = 0
        self.overflowed = 0
        self._wake = wake
        self._messages: list[FromPeer | FromGossip] = []
        self._clients: list[FromClient] = []
        self._orders: list[Order | Met | Retune | NumberedOrder] = []
        self._durable_token = 0

    def __len__(self) -> int:
        return len(self._messages) + len(self._clients) + len(self._orders) + (self._durable_token > 0)

    def add_peer_messages(self, sender: NodeId, messages: Sequence[RaftMessage]) -> None:
        """Queue the messages from one read of a peer's connection."""
        self._add_messages([FromPeer(sender, message) for message in messages])

    def add_gossip(self, sender: NodeId, message: GossipMessage) -> None:
        self._add_messages([FromGossip(sender, message)])

    @property
    def free_request_slots(self) -> int:
        """The number of client requests that still fit."""
        return CLIENT_REQUESTS_MAX - len(self._clients)

    def add_requests(self, requests: list[FromClient]) -> None:
        """Queue client requests. The caller must check the capacity first, and reject the excess."""
        assert len(requests) <= self.free_request_slots, "the caller checks for room first"
        self._clients += requests
        self._wake()

    def count_rejection(self) -> None:
        """Count a client request that was rejected because the queue was full."""
        self.overflowed += 1

    def add_watch_command(self, token: int, command: Acknowledge | Unwatch) -> None:
        """Queue a client's acknowledgement of a watch's changes (`Acknowledge`), or its cancellation (`Unwatch`).

        `token` identifies the client request that started the watch.
        """
        if isinstance(command, Unwatch) or len(self._clients) < CLIENT_REQUESTS_MAX:
            self._clients.append(FromClient(token, command))
            self._wake()
        else:  # the acknowledgement is dropped, and the watch is later cancelled as too slow
            self.overflowed += 1

    def add_command(self, verb: str, argument: str, request: int = 0) -> None:
        """Queue `Order(verb, argument)`, as a `NumberedOrder` if the id `request` is not 0."""
        if len(self._orders) >= ORDERS_MAX:
            self.overflowed += 1
            return
        order = Order(verb, argument)
        self._orders.append(NumberedOrder(order, request) if request else order)
        self._wake()

    def add_known_nodes(self, nodes: tuple[NodeId, ...]) -> None:
        """Add an updated list of the cluster's nodes to the queue of orders. It includes nodes that joined later."""
        self._orders.append(Met(nodes))
        self._wake()

    def add_retune(self, retune: Retune) -> None:
        """Add new gossip and failure detector policies to the queue of orders, replacing any that are still there."""
        self._orders = [order for order in self._orders if not isinstance(order, Retune)]
        self._orders.append(retune)
        self._wake()

    def mark_durable(self, token: int) -> None:
        """Queue a disk completion. `token` is the sequence number (from 1) of the last write that is durable."""
        self._durable_token = token
        self._wake()

    def take(self) -> list[ReplicaInput | NumberedOrder]:
        """Remove and return the next step's inputs: disk completion, orders, peer messages, then client requests."""
        inputs: list[ReplicaInput | NumberedOrder] = []
        if self._durable_token:
            inputs.append(Persisted(self._durable_token))
            self._durable_token = 0
        if self._orders:
            inputs += self._orders
            self._orders.clear()
        if self._messages:
            messages = _take_batch(self._messages)
            inputs += messages
        if self._clients:
            inputs.append(FromClients(tuple(_take_batch(self._clients))))
        return inputs

    def put_back(self, inputs: Sequence[ReplicaInput | NumberedOrder]) -> None:
        """Put inputs that were taken but not handled back at the front of their queues."""
        self._messages[:0] = [input for input in inputs if isinstance(input, FromPeer | FromGossip)]
        self._orders[:0] = [input for input in inputs if isinstance(input, Order | Met | Retune | NumberedOrder)]
        for input in inputs:
            if isinstance(input, Persisted):
                self._durable_token = max(self._durable_token, input.token)
            elif isinstance(input, FromClients):
                self._clients[:0] = input.requests

    def _add_messages(self, messages: list[FromPeer | FromGossip]) -> None:
        self.received += len(messages)
        room = MESSAGES_MAX - len(self._messages)
        if len(messages) > room:
            self.overflowed += len(messages) - room
            del messages[room:]
        self._messages += messages
        self._wake()


def _take_batch(waiting: list[T]) -> list[T]:
    """Remove and return as many items as one step may handle."""
    taken = waiting[:STEP_INPUTS_MAX]
    del waiting[:STEP_INPUTS_MAX]
    return taken
