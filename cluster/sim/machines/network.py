"""A simulated one-way network link, which decides whether and when each message arrives.

Invariants:
- The link checks for a partition on sending and again on arrival, so a new partition also drops messages in flight.
- `faults.plan.decide` determines the effect of a fault on a message, as in a live node.
- A message counts as delivered if a running process handles it or a paused one queues it. All others count as dropped.
- Every message gets an id, even if it is dropped at the sender.
"""

from collections.abc import Callable
from heapq import heappush
from typing import TYPE_CHECKING, Any

from cluster.core.effects import FromGossip, FromPeer
from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.messages import AppendEntries, RaftMessage
from cluster.core.types import Micros
from cluster.faults.bandwidth import Throttle
from cluster.faults.plan import PASS, LinkFault, decide
from cluster.net.wire import PEER
from cluster.sim.environment import SimEnvironment

if TYPE_CHECKING:
    from cluster.sim.machines.host import Host
    from cluster.sim.world import World


class Link:
    """The link from `source` to `target`. `fault` is the active link fault; `cut` is true during a partition."""

    __slots__ = (
        "_in_order",
        "_jitter_us",
        "_last_us",
        "_latency_us",
        "_random",
        "_rng",
        "_slow_message_share",
        "_throttle",
        "_transit_us",
        "_world",
        "cut",
        "fault",
        "source",
        "target",
    )

    def __init__(self, world: World, source: Host, target: Host, environment: SimEnvironment) -> None:
        self._world = world
        self.source = source
        self.target = target
        self._rng = world.network_rng
        self._random = self._rng.random
        self._latency_us = environment.latency_us
        self.update_distance()
        self._jitter_us = environment.jitter_us
        self._slow_message_share = environment.slow_message_share
        self._in_order = environment.in_order
        self._last_us: Micros = 0  # the arrival time of the newest ordered message
        self._throttle = Throttle()
        self.fault: LinkFault | None = None
        self.cut = False

    def update_distance(self) -> None:
        """Take the distance between the ends from the world's zones. Messages in flight keep their arrival times."""
        self._transit_us = self._latency_us + self._world.zones.one_way_us(self.source.node, self.target.node)

    # ---- sending ------------------------------------------------------------------------------------------------

    def send(self, message: RaftMessage) -> None:
        """Send a Raft message. Messages keep their order if the run's `SimEnvironment.in_order` is true."""
        # A heartbeat is an empty append. Whatever a follower sends while handling one counts as its response.
        is_heartbeat = self.source.handling_heartbeat or (type(message) is AppendEntries and not message.entries)
        deliver = self._deliver_heartbeat if is_heartbeat else self._deliver
        world = self._world
        if self.fault is not None:
            if self.cut:
                self._record_effect()
                self._lose_before_sending(message, "cut")
            else:
                self._send_faulty(message, deliver, self._in_order)
            return
        at_us = world.now + self._transit_us + int(self._random() * self._jitter_us)
        if self._slow_message_share and self._random() < self._slow_message_share:
            at_us += self._rng.long_tailed_us(20 * self._latency_us)
        if self._in_order:
            if at_us < self._last_us:
                at_us = self._last_us
            self._last_us = at_us
        world.last_callback_id += 1
        heappush(world.callback_queue, (at_us, world.last_callback_id, deliver, message))
        if world.turn_recorder is not None:
            world.turn_recorder.record_message_sent(self, message, world.last_callback_id)

    def send_gossip(self, message: GossipMessage) -> None:
        """Send a gossip message as a datagram, without ordering."""
        if self.fault is not None:
            self._send_faulty(message, self._deliver_gossip, False)
            return
        world = self._world
        world.call_later(self._transit_us + int(self._random() * self._jitter_us), self._deliver_gossip, message)
        if world.turn_recorder is not None:
            world.turn_recorder.record_message_sent(self, message, world.last_callback_id)

    def _send_faulty(self, message: Any, deliver: Callable[[Any], None], in_order: bool) -> None:
        fault = self.fault
        world = self._world
        assert fault is not None
        size_bytes = len(PEER.encode(message)) if fault.bytes_per_s else 0
        delays_us = decide(fault, size_bytes, self._rng).delays_us
        if world.fault_effects.waiting and (delays_us != PASS.delays_us or fault.bytes_per_s):
            self._record_effect()
        if not delays_us:
            self._lose_before_sending(message, "cut" if fault.cut else "loss")
        for delay_us in delays_us:
            wait_us = self._throttle.admit(size_bytes, fault.bytes_per_s, world.now)
            if wait_us is None:
                self._lose_before_sending(message, "throttle")
                continue
            at_us = world.now + self._transit_us + int(self._random() * self._jitter_us) + delay_us + wait_us
            if in_order and not fault.reorder:
                at_us = self._last_us = max(at_us, self._last_us)
            world.last_callback_id += 1
            heappush(world.callback_queue, (at_us, world.last_callback_id, deliver, message))
            if world.turn_recorder is not None:
                world.turn_recorder.record_message_sent(self, message, world.last_callback_id)

    def _record_effect(self) -> None:
        world = self._world
        if world.fault_effects.waiting:
            world.fault_effects.record(self.source.node, self.target.node, world.now)

    def _lose_before_sending(self, message: Any, reason: str) -> None:
        """Drop a message at the sender. `reason` is a value of `LostMessage.cause`."""
        world = self._world
        world.checker.dropped += 1
        world.last_callback_id += 1
        if world.turn_recorder is not None:
            world.turn_recorder.record_message_sent(self, message, world.last_callback_id)
            world.turn_recorder.record_message_lost(
                world.last_callback_id, "sender", reason, self.fault.fault_id if self.fault is not None else 0
            )

    # ---- arriving -----------------------------------------------------------------------------------------------

    def _deliver(self, message: RaftMessage) -> None:
        if not self.cut and self.target.deliver(FromPeer(self.source.node, message)):
            self._world.message_count += 1
        else:
            self._lose_on_arrival()

    def _deliver_heartbeat(self, message: RaftMessage) -> None:
        target = self.target
        world = self._world
        target.handling_heartbeat = type(message) is AppendEntries
        if not self.cut and target.deliver(FromPeer(self.source.node, message)):
            world.heartbeat_count += 1
        else:
            self._lose_on_arrival()
        target.handling_heartbeat = False

    def _deliver_gossip(self, message: GossipMessage) -> None:
        if not self.cut and self.target.deliver(FromGossip(self.source.node, message)):
            self._world.gossip_count += 1
        else:
            self._lose_on_arrival()

    def lose(self, message: Any) -> None:
        """Drop a message on arrival. The debugger's `drop` command schedules this in place of the delivery."""
        self._lose_on_arrival(dropped_by_user=True)

    def _lose_on_arrival(self, *, dropped_by_user: bool = False) -> None:
        """Count and trace the loss of the message that arrives in the current step."""
        world = self._world
        world.checker.dropped += 1
        if self.cut:
            self._record_effect()
        if world.turn_recorder is not None:
            world.turn_recorder.record_loss_on_arrival(self, dropped_by_user=dropped_by_user)
