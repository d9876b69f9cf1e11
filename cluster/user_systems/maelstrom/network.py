"""The simulated network that carries messages between nodes, clients and built-in services.

For example, a message from n1 to n2 travels over the `Link` from n1 to n2, whose faults may drop, delay, copy or
alter it. The message is *in flight* until its delay has passed, and is then delivered to the buffer of n2's `Inbox`.
An operator can also *hold* a message, which postpones its delivery and that of all later messages on its link.

A node that sends to a full inbox is *throttled*: its output is not read until the inbox has room again.

Invariants:
- Faults affect only links between two nodes. A node cannot evade them by forging a message's `src` field.
- A partition is checked when a message is sent, and again when it is delivered.
- Without faults or jitter, each link is FIFO.
- An *ordered* link is always FIFO, and never copies a message: a late message delays those behind it, as in TCP. It can
  still lose messages. With `--ordered`, all links between nodes and services are ordered.
"""

import heapq
from collections import Counter, deque
from collections.abc import Callable, Iterable
from typing import Final

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros, NodeId, Rng
from cluster.faults.bandwidth import Throttle
from cluster.faults.plan import FaultPlan, LinkFault, decide
from cluster.telemetry.event_types.messages import (
    HELD_MAX,
    MESSAGE_DELIVERED,
    MESSAGE_DROPPED,
    MESSAGE_HELD,
    MESSAGE_IN_FLIGHT,
    Alteration,
)
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, TYPES_MAX
from cluster.user_systems.latency import sample_latency
from cluster.user_systems.maelstrom.corruption import corrupt
from cluster.user_systems.maelstrom.message_log import CAUSE_WINDOW_US, MessageLog
from cluster.user_systems.protocol.message import Message
from cluster.user_systems.protocol.outbox import Clock

# An inbox is full once it exceeds either of these two limits.
INBOX_MESSAGES_MAX: Final = 10_000
INBOX_BYTES_MAX: Final = 8 * 1024 * 1024
# A full inbox still accepts messages up to this multiple of its limits, for two reasons. Output that was already read
# from a throttled node must still be queued, and clients and services are never throttled.
_OVERFLOW_FACTOR = 3
# A full inbox has *stalled* if its receiver has consumed nothing for this long. It then drops new messages instead of
# throttling their senders. Otherwise a paused node would stop all the others, and two nodes that flood each other would
# deadlock.
STALL_TIMEOUT_US: Final[Micros] = SECOND
# Messages are counted by type. Once there are too many types, all new types are counted together under this name.
OTHER_TYPES: Final = "(other)"


class Inbox:
    """The messages on their way to one node or service. All clients share one inbox.

    Attributes:
        queued: The number of messages that are in flight, held or in `buffer`.
        buffer: The delivered messages that have not been written to the node's stdin yet.
        deferred: While this is not None, it receives the messages from other nodes in place of `buffer`.
        progress_us: The last time at which the inbox had room or the receiver consumed a message.
    """

    def __init__(self, name: str, *, is_node: bool) -> None:
        self.name = name
        self.is_node = is_node
        self.is_up = not is_node
        self.queued = 0
        self.queued_bytes = 0
        self.buffer = bytearray()
        self.deferred: bytearray | None = None
        self.progress_us: Micros = 0
        self.last_input = 0
        self.last_input_us: Micros = 0
        self.is_handling_read = False  # the last input was a client's read, and no node or service was contacted since

    def has_room(self, limit_factor: float = 1) -> bool:
        return self.queued < INBOX_MESSAGES_MAX * limit_factor and self.queued_bytes < INBOX_BYTES_MAX * limit_factor

    def consume(self, size_bytes: int, now_us: Micros) -> None:
        """Remove bytes from the start of `buffer`."""
        self.queued -= self.buffer.count(b"\n", 0, size_bytes)
        self.queued_bytes -= size_bytes
        self.progress_us = now_us
        del self.buffer[:size_bytes]


class Counters:
    """The message counts of one link or one message type."""

    def __init__(self) -> None:
        self.sent = 0
        self.sent_bytes = 0
        self.dropped = 0


class Link(Counters):
    """One direction between two endpoints. `held` lists a held message, then the messages waiting behind it."""

    def __init__(self, source: Inbox, target: Inbox, is_ordered: bool) -> None:
        super().__init__()
        self.source = source
        self.target = target
        self.has_latency = ALL_CLIENTS not in (source.name, target.name)
        self.is_ordered = is_ordered and self.has_latency
        self.last_due_us: Micros = 0  # of the messages in flight, if the link is ordered
        self.fault: LinkFault | None = None
        self.last_drop_fault = 0
        self.effects = Counter[str]()
        self.delivered = 0
        self.in_flight = 0
        self.bandwidth = Throttle()
        self.held: deque[Message] = deque()

    def find_first_held(self, message: Message) -> Message | None:
        """Return the first held message with the same sender and receiver. Clients share a link, but not its holds."""
        return next((each for each in self.held if (each.sender, each.dest) == (message.sender, message.dest)), None)


class Network:
    """Carries messages. Those for a node end up in its inbox's buffer, and all others go to `deliver_locally`.

    Attributes:
        is_frozen: Whether deliveries are suspended. Messages that are sent meanwhile stay in flight.
        should_hold: If set, called before each delivery. The message is held if it returns True.
        choose_delay: If set, called when a message is sent, before any random choice about it. It returns a delay to
            add to the message's own, or None to drop the message.
        throttled: The throttled nodes, each with the full inbox that it sent to.
        writable: The nodes that have new data in their inbox's buffer. The caller removes a node from this set when it
            writes that data to the node's stdin.
    """

    def __init__(
        self,
        nodes: Iterable[NodeId],
        services: Iterable[str],
        clock: Clock,
        rng: Rng,
        deliver_locally: Callable[[Message], None],
        latency_us: Micros = 0,
        latency_distribution: str = "constant",
        is_ordered: bool = False,
    ) -> None:
        self._clock = clock
        self._rng = rng
        self._deliver_locally = deliver_locally
        self._latency_us = latency_us
        self._latency_distribution = latency_distribution
        self.is_ordered = is_ordered
        self._faults: dict[tuple[str, str], LinkFault] = {}
        self._in_flight: list[tuple[Micros, int, Message]] = []
        self._last_id = 0
        self.inboxes = {node: Inbox(node, is_node=True) for node in nodes}
        self.inboxes |= {name: Inbox(name, is_node=False) for name in (*services, ALL_CLIENTS)}
        self.links: dict[tuple[str, str], Link] = {}
        self.types: dict[str, Counters] = {}
        self.drops_by_fault = Counter[int]()
        self.held: dict[int, Message] = {}
        self.log = MessageLog(clock)
        self.is_frozen = False
        self.should_hold: Callable[[Message], bool] | None = None
        self.choose_delay: Callable[[Message], Micros | None] | None = None
        self.throttled: dict[NodeId, Inbox] = {}
        self.writable: set[NodeId] = set()
        self.overflowed: set[str] = set()  # the receivers that lost a message to a full queue; the caller removes them
        self.has_duplicated = False
        self._reads = 0
        self._reads_with_messages = 0

    @property
    def reads_cause_messages(self) -> bool:
        """Whether most client reads made their node send a message to another node or to a service."""
        return 2 * self._reads_with_messages > self._reads

    def next_id(self) -> int:
        self._last_id += 1
        return self._last_id

    def set_plan(self, plan: FaultPlan) -> None:
        faults = [replace(fault, duplicate=0.0, reorder=0.0) for fault in plan.links] if self.is_ordered else plan.links
        self._faults = {(fault.source, fault.target): fault for fault in faults}
        for ends, link in self.links.items():
            link.fault = self._faults.get(ends)
            if link.fault is None or not link.fault.bytes_per_s:
                link.bandwidth = Throttle()

    def set_connected(self, node: NodeId, is_up: bool) -> None:
        """Connect or disconnect a node's process. In both cases, discard the buffer of its inbox.

        A new process gets no messages from other nodes until `end_deferral`.
        """
        self.end_deferral(node)
        inbox = self.inboxes[node]
        inbox.consume(len(inbox.buffer), self._clock.lab_us)
        inbox.is_up = is_up
        inbox.deferred = bytearray() if is_up else None
        self.throttled.pop(node, None)

    def end_deferral(self, node: NodeId) -> None:
        inbox = self.inboxes[node]
        if inbox.deferred:
            inbox.buffer += inbox.deferred
            self.writable.add(node)
        inbox.deferred = None

    def _link_of(self, message: Message) -> Link:
        link = self.links.get((message.sender, message.dest))
        if link is not None:
            return link
        source = message.sender if message.sender in self.inboxes else ALL_CLIENTS
        target = message.dest if message.dest in self.inboxes else ALL_CLIENTS
        link = self.links.get((source, target))
        if link is None:
            link = self.links[source, target] = Link(self.inboxes[source], self.inboxes[target], self.is_ordered)
            link.fault = self._faults.get((source, target))
        return link

    def _counters_of(self, message_type: str) -> Counters:
        name = message_type if message_type in self.types or len(self.types) < TYPES_MAX - 1 else OTHER_TYPES
        return self.types.setdefault(name, Counters())

    # ---- sending ----------------------------------------------------------------------------------------------------

    def send(self, message: Message) -> None:
        """Accept a message whose destination exists, and deliver it now, later or never."""
        link = self._link_of(message)
        size_bytes = len(message.line) + 1
        link.sent += 1
        link.sent_bytes += size_bytes
        counters = self.types.get(message.type) or self._counters_of(message.type)
        counters.sent += 1
        counters.sent_bytes += size_bytes
        if self.log.budget > 0 or message.is_manual:
            self.log.add(message, *self._infer_cause(message, link.source))
        else:
            self.log.skipped += 1
        if link.source.is_handling_read and link.has_latency:
            link.source.is_handling_read = False
            self._reads_with_messages += self._clock.lab_us - link.source.last_input_us <= CAUSE_WINDOW_US
        inbox = link.target
        inbox.queued += 1
        inbox.queued_bytes += size_bytes
        if inbox.queued <= INBOX_MESSAGES_MAX and inbox.queued_bytes <= INBOX_BYTES_MAX:
            inbox.progress_us = self._clock.lab_us
        elif not self._throttle(link):
            self.overflowed.add(inbox.name)
            self._drop(message, link, "overflow")
            return
        added_us = 0 if self.choose_delay is None else self.choose_delay(message)
        if added_us is None:
            self._drop(message, link, "manual")
        elif message.forced_delay_us:
            self._schedule(message, link, message.forced_delay_us)
        elif link.fault is not None:
            self._send_with_fault(message, link, link.fault, added_us)
        elif self._latency_us and link.has_latency:
            self._schedule(message, link, self._sample_latency() + added_us)
        elif self.is_frozen or added_us or (link.is_ordered and link.in_flight):
            self._schedule(message, link, added_us)
        else:
            message.due_us = self._clock.lab_us
            self._hold_or_deliver(message, link)

    def send_immediately(self, message: Message) -> None:
        """Deliver a message to or from a client at once, bypassing holds, freezes and queue limits."""
        link = self._link_of(message)
        for counters in (link, self._counters_of(message.type)):
            counters.sent += 1
            counters.sent_bytes += len(message.line) + 1
        link.target.queued += 1
        link.target.queued_bytes += len(message.line) + 1
        self.log.add(message, *self._infer_cause(message, link.source))
        self._deliver(message, link)

    def _infer_cause(self, message: Message, source: Inbox) -> tuple[int, str]:
        """Return the ID of the message that caused this one, or 0, and the kind of cause (see `MessageLog.add`)."""
        if message.is_manual:
            return 0, "manual"
        if source.name == ALL_CLIENTS:
            return 0, "client"
        if source.last_input and self._clock.lab_us - source.last_input_us <= CAUSE_WINDOW_US:
            return source.last_input, "input"
        return 0, "timer"

    def _sample_latency(self) -> Micros:
        return sample_latency(self._latency_distribution, self._latency_us, self._rng)

    def _send_with_fault(self, message: Message, link: Link, fault: LinkFault, added_us: Micros) -> None:
        decision = decide(fault, len(message.line), self._rng)
        message.fault = decision.fault_id
        for effect in decision.effects:
            link.effects[effect] += 1
        if not decision.delays_us:
            self._drop(message, link, "partition" if fault.cut else "loss")
            return
        if fault.corrupt and self._rng.random() < fault.corrupt:
            self._corrupt(message, link)
        base_us = self._sample_latency() + added_us
        copies = [message, *(self.duplicate(message) for _ in decision.delays_us[1:])]
        for copy, delay_us in zip(copies, decision.delays_us, strict=True):
            wait_us = link.bandwidth.admit(len(copy.line) + 1, fault.bytes_per_s, self._clock.lab_us)
            if wait_us is None:
                self._drop(copy, link, "throttle")
            else:
                self._schedule(copy, link, base_us + wait_us + delay_us)

    def _corrupt(self, message: Message, link: Link) -> None:
        # A forwarded request looks to its receiver as if it came from the client, which adds no checksum, so no system
        # could detect a change to it. The same holds for a service's response. An error's fields are Maelstrom's own.
        source = self.inboxes.get(message.src)
        if source is None or not source.is_node or message.type == "error":
            return
        if corrupted := corrupt(message.line, self._rng):
            line, alteration = corrupted
            link.effects["corrupt"] += 1
            self.rewrite(message, replace(message, line=line), alteration)

    def duplicate(self, message: Message, *, is_manual: bool = False) -> Message:
        """Return a copy of a message. The copy already counts as queued, so the caller must schedule or deliver it."""
        self.has_duplicated = True
        copy = Message(
            self.next_id(), message.line, message.sender, message.src, message.dest, message.type, message.header
        )
        copy.fault = message.fault
        copy.alteration = message.alteration
        copy.is_manual = is_manual
        inbox = self._link_of(copy).target
        inbox.queued += 1
        inbox.queued_bytes += len(copy.line) + 1
        if is_manual or message.is_logged:
            self.log.add(copy, message.id, "manual" if is_manual else "duplicate")
        return copy

    def _schedule(self, message: Message, link: Link, delay_us: Micros) -> None:
        message.due_us = self._clock.lab_us + delay_us
        if link.is_ordered:
            # Messages that are due at the same time are delivered in the order of their IDs.
            message.due_us = link.last_due_us = max(message.due_us, link.last_due_us if link.in_flight else 0)
        self._put_in_flight(message, link)

    def _put_in_flight(self, message: Message, link: Link) -> None:
        link.in_flight += 1
        heapq.heappush(self._in_flight, (message.due_us, message.id, message))

    # ---- backpressure -----------------------------------------------------------------------------------------------

    def _throttle(self, link: Link) -> bool:
        """Handle a message for a full inbox. Return whether the message can still be queued."""
        if self._is_stalled(link.target) or not link.target.has_room(_OVERFLOW_FACTOR):
            return False
        if link.source.is_node:
            self.throttled[link.source.name] = link.target
        return True

    def _is_stalled(self, inbox: Inbox) -> bool:
        return self._clock.lab_us - inbox.progress_us > STALL_TIMEOUT_US

    def release_throttled(self) -> None:
        """Stop throttling the nodes whose receiver has room again or has stalled."""
        for node, inbox in list(self.throttled.items()):
            if inbox.has_room(0.9) or self._is_stalled(inbox):
                del self.throttled[node]

    # ---- delivery ---------------------------------------------------------------------------------------------------

    @property
    def next_due_us(self) -> Micros | None:
        return self._in_flight[0][0] if self._in_flight and not self.is_frozen else None

    def advance(self) -> None:
        """Deliver the messages that are due."""
        self._deliver_until(self._clock.lab_us)

    def end_delays(self) -> None:
        """Deliver now every message that a fault or an operator has delayed, and all messages that are due earlier."""
        delayed = (due_us for due_us, _, message in self._in_flight if message.fault or message.is_manual)
        self._deliver_until(max(delayed, default=0))

    def _deliver_until(self, due_us: Micros) -> None:
        while self._in_flight and self._in_flight[0][0] <= due_us and not self.is_frozen:
            message = heapq.heappop(self._in_flight)[2]
            link = self._link_of(message)
            link.in_flight -= 1
            self._hold_or_deliver(message, link)

    def _hold_or_deliver(self, message: Message, link: Link) -> None:
        if (link.held and link.find_first_held(message)) or (
            self.should_hold is not None and self.should_hold(message)
        ):
            self._hold(message, link)
        else:
            self._deliver(message, link)

    def _deliver(self, message: Message, link: Link) -> str:
        """Hand a message to its receiver. Return the reason if it is dropped instead, or ""."""
        inbox = link.target
        if link.fault is not None and link.fault.cut and not message.forced_delay_us:
            message.fault = link.fault.fault_id
            return self._drop(message, link, "partition")
        if not inbox.is_up:
            return self._drop(message, link, "down")
        link.delivered += 1
        inbox.last_input = message.id
        inbox.last_input_us = self._clock.lab_us
        inbox.is_handling_read = message.type == "read" and not link.has_latency
        self._reads += inbox.is_handling_read
        if message.is_logged:
            self.log.update(message, MESSAGE_DELIVERED)
        if inbox.deferred is not None and link.source.is_node:
            inbox.deferred += message.line + b"\n"
        elif inbox.is_node:
            inbox.buffer += message.line
            inbox.buffer.append(10)
            self.writable.add(inbox.name)
        else:
            inbox.queued -= 1
            inbox.queued_bytes -= len(message.line) + 1
            inbox.progress_us = self._clock.lab_us
            self._deliver_locally(message)
        return ""

    def _drop(self, message: Message, link: Link, reason: str) -> str:
        link.target.queued -= 1
        link.target.queued_bytes -= len(message.line) + 1
        link.dropped += 1
        self._counters_of(message.type).dropped += 1
        if reason in ("partition", "loss", "throttle"):
            link.last_drop_fault = message.fault
            self.drops_by_fault[message.fault] += 1
        if message.is_logged:
            self.log.update(message, MESSAGE_DROPPED, reason)
        return reason

    # ---- manual control ---------------------------------------------------------------------------------------------

    def _hold(self, message: Message, link: Link) -> None:
        if not message.is_logged and (not link.held or len(self.held) < HELD_MAX):
            self.log.add(message)
        link.held.append(message)
        self.held[message.id] = message
        if message.is_logged:
            self.log.update(message, MESSAGE_HELD)

    def find(self, message_id: int) -> Message | None:
        """Return the held or in-flight message with this ID."""
        return self.held.get(message_id) or next(
            (entry[2] for entry in self._in_flight if entry[1] == message_id), None
        )

    def next_in_flight(self, is_eligible: Callable[[Message], bool]) -> Message | None:
        """Return the eligible in-flight message that is due first, skipping links that have a held message."""
        in_order = (entry[2] for entry in sorted(self._in_flight))
        unblocked = (each for each in in_order if is_eligible(each) and not self._link_of(each).find_first_held(each))
        return next((each for each in unblocked if self.find_predecessor(each) is None), None)

    def find_predecessor(self, message: Message) -> Message | None:
        """Return the oldest undelivered message that `message` must not overtake, if its link is ordered."""
        link = self._link_of(message)
        if not link.is_ordered:
            return None
        first = min((message, *link.held, *self._list_in_flight(link)), key=lambda each: each.id)
        return None if first is message else first

    def _list_in_flight(self, link: Link) -> list[Message]:
        return [message for _, _, message in sorted(self._in_flight) if self._link_of(message) is link]

    def withdraw(self, message: Message) -> None:
        """Take a held or in-flight message out of the network, for `deliver_now`, `drop_now` or `reschedule`."""
        link = self._link_of(message)
        if self.held.pop(message.id, None) is None:
            self._in_flight.remove((message.due_us, message.id, message))
            heapq.heapify(self._in_flight)
            link.in_flight -= 1
        elif link.find_first_held(message) is message:
            link.held.remove(message)
            self._unblock(link, message)
        else:
            link.held.remove(message)

    def withdraw_held(self) -> list[Message]:
        """Withdraw all held messages, and return them oldest first."""
        messages = sorted(self.held.values(), key=lambda message: message.id)
        self.held.clear()
        for link in self.links.values():
            link.held.clear()
        return messages

    def _unblock(self, link: Link, released: Message) -> None:
        """Put the messages that were waiting behind `released` back in flight, ahead of later ones."""
        while (message := link.find_first_held(released)) is not None:
            link.held.remove(message)
            del self.held[message.id]
            self._put_in_flight(message, link)
            if message.is_logged:
                self.log.update(message, MESSAGE_IN_FLIGHT)

    def deliver_now(self, message: Message) -> str:
        """Deliver a withdrawn message. Return the reason if it is dropped instead, or ""."""
        return self._deliver(message, self._link_of(message))

    def drop_now(self, message: Message) -> None:
        self._drop(message, self._link_of(message), "manual")

    def reschedule(self, message: Message, delay_us: Micros) -> None:
        """Put a withdrawn message back in flight. On an ordered link, it must have no predecessor."""
        link = self._link_of(message)
        behind = self._list_in_flight(link) if link.is_ordered else []
        if behind:
            self._in_flight = [entry for entry in self._in_flight if self._link_of(entry[2]) is not link]
            heapq.heapify(self._in_flight)
            link.in_flight = 0
        self._schedule(message, link, delay_us)
        for later in behind:
            self._schedule(later, link, later.due_us - self._clock.lab_us)
        if message.is_logged:
            self.log.update(message, MESSAGE_IN_FLIGHT)

    def rewrite(self, message: Message, edited: Message, alteration: Alteration) -> None:
        """Replace the content of a held or in-flight message."""
        self._link_of(message).target.queued_bytes += len(edited.line) - len(message.line)
        message.line = edited.line
        message.type = edited.type
        message.header = edited.header
        message.alteration = alteration
        if message.is_logged:
            self.log.update(message, MESSAGE_HELD if message.id in self.held else MESSAGE_IN_FLIGHT)
