"""Works out from a trace what held up the messages between nodes, when, and by how much.

`blockers` defines the terms, and chooses among the results.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import partial
from itertools import takewhile
from typing import Final

from cluster.commands import model
from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.blockers import Blocker, ClockGain, Hindrance, Wait, add_strengths
from cluster.debugger.traces.fault_periods import FaultPeriod, Stop, list_fault_periods, list_stops
from cluster.debugger.traces.trace import RunTrace, TracedMessage
from cluster.telemetry.tracing.turns import LostMessage, Turn

Link = tuple[NodeId, NodeId]  # sender, receiver

_HEARTBEATS_PER_TIMEOUT: Final = 3  # the usual choice, in Raft and in failure detectors
_RESUME_US: Final[Micros] = 100 * MS  # what a node does this soon after a pause can be due to the pause
_REORDER_DELAY_US: Final[Micros] = 50 * MS  # the longest that `reorder` holds a message back
_DISK_CAUSES: Final = {"hang": "hung_disk", "fail": "failed_disk", "full": "failed_disk", "slow": "slow_disk"}


class Conditions:
    """The faults and messages of a trace up to step `until_step`, as they affected the period between two times.

    Args:
        is_background: Whether the messages of interest are background traffic, such as gossip.
    """

    def __init__(
        self, trace: RunTrace, start_us: Micros, end_us: Micros, until_step: int, *, is_background: bool = False
    ) -> None:
        self.start_us = start_us
        self.end_us = end_us
        self._trace = trace
        self._until_step = until_step
        self._is_background = is_background
        self._messages: dict[NodeId, dict[NodeId, list[TracedMessage]]] = {}
        self._stops: dict[NodeId, list[Stop]] = {}
        self.faults = list_fault_periods(trace, start_us, until_step)

    def build_wait(self, hindrances: Sequence[Hindrance]) -> Wait:
        """Return a wait without a timer, which lasted for the whole period."""
        return Wait(self.start_us, self.end_us, hindrances)

    def build_timed_wait(self, node: NodeId, hindrances: Sequence[Hindrance], limit_us: Micros = 0) -> Wait:
        """Return the wait of a node for a heartbeat. By default, it reached its limit at the end of the period."""
        gains = self.list_clock_gains(node)
        limit_us = limit_us or self.end_us - self.start_us + sum(gain.gain_us for gain in gains)
        return Wait(self.start_us, self.end_us, hindrances, limit_us, gains, limit_us // _HEARTBEATS_PER_TIMEOUT)

    # ---- nodes --------------------------------------------------------------------------------------------------

    def list_stops(self, node: NodeId, *, is_total: bool = True) -> list[Hindrance]:
        """List the crashes and pauses of a node. Those of a waiting node are not total, since its timers stop too."""
        if node not in self._stops:
            self._stops[node] = list_stops(self._trace, self.faults, node, self.start_us - _RESUME_US, self._until_step)
        return [
            Hindrance(Blocker(stop.state, node, stop.fault), stop.start_us, stop.end_us, is_total=is_total)
            for stop in self._stops[node]
        ]

    def list_slow_clocks(self, node: NodeId) -> list[Hindrance]:
        """List the faults that made the timers of a node fire late."""
        return [
            Hindrance(Blocker("slow_clock", node, fault.id), fault.start_us, fault.end_us, 1 - fault.command.factor)
            for fault in self.faults
            if node in fault.nodes and isinstance(fault.command, model.Drift) and fault.command.factor < 1
        ]

    def list_clock_gains(self, node: NodeId) -> list[ClockGain]:
        """List the faults that put the clock of a node ahead during the period."""
        gains = []
        for fault in self.faults:
            match fault.command if node in fault.nodes else None:
                case model.Drift(factor=factor):
                    gain_us = round((factor - 1) * fault.overlap_us(self.start_us, self.end_us))
                    gains.append(ClockGain(Blocker("fast_clock", node, fault.id), gain_us, factor - 1))
                case model.Skew(skew_us=skew_us):
                    # Timers ignore a step back, so the correction at its end is a jump ahead.
                    jump_us = fault.start_us if skew_us > 0 else fault.end_us
                    if self.start_us <= jump_us <= self.end_us:
                        gains.append(ClockGain(Blocker("clock_jump", node, fault.id), abs(skew_us)))
        return [gain for gain in gains if gain.gain_us > 0]

    def list_disk_faults(self, node: NodeId, patience_us: float) -> list[Hindrance]:
        """List the disk faults of a node. A slow disk blocks fully if a write takes `patience_us`."""
        hindrances = []
        for fault in self.faults:
            if node in fault.nodes and isinstance(fault.command, model.Disk):
                blocker = Blocker(_DISK_CAUSES[fault.command.mode], node, fault.id)
                if delay_us := fault.command.delay_us:
                    # A write that has begun stays slow when the fault ends.
                    strength = min(1.0, delay_us / max(1, patience_us))
                    hindrances.append(Hindrance(blocker, fault.start_us, fault.end_us + delay_us, strength))
                else:
                    hindrances.append(Hindrance(blocker, fault.start_us, fault.end_us, is_total=True))
        return hindrances

    # ---- links --------------------------------------------------------------------------------------------------

    def list_losses(self, route: Sequence[Link]) -> list[Hindrance]:
        """List the partitions, packet loss and throttling on the links that an exchange takes one after another."""
        hindrances = []
        for link in route:
            found = [self._weigh_loss(fault, link) for fault in self.faults if link in fault.links]
            if share := self._share_lost(self._list_messages(link), "dropped"):
                found.append(Hindrance(Blocker("dropped"), self.start_us, self.end_us, share))
            hindrances += [each._replace(link=frozenset(link)) for each in found if each is not None]
        return hindrances

    def list_delays(self, route: Sequence[Link], heard_us: Micros | None) -> list[Hindrance]:
        """List the latency on the links that an exchange takes one after another.

        If the node waits for the next of a series of messages, `heard_us` is when the last one to arrive set out.
        Constant latency does not lengthen such a wait, so only a later increase counts. The exception is a partition,
        which also drops the messages that the latency has kept in flight.
        """
        partitions = [
            fault for fault in self.faults if fault.command.blocks_links and not fault.links.isdisjoint(route)
        ]
        is_interrupted = any(fault.start_us >= (heard_us or 0) for fault in partitions)
        hindrances = []
        since_us = self.start_us if heard_us is None else heard_us
        next_us = since_us
        for fault in self.faults:
            is_new = heard_us is None or fault.start_us >= heard_us
            leg_us = measure_delay_us(fault, is_new=is_new or is_interrupted)
            delay_us = leg_us * sum(link in fault.links for link in route)
            if self._is_background:  # later datagrams overtake the delayed ones as soon as the fault ends
                delay_us = min(delay_us, fault.end_us - fault.start_us)
            if fault.end_us <= since_us:
                # On a connection, a first message still waits behind the last ones that the fault delayed.
                is_queued = heard_us is None and not self._is_background
                delay_us = min(delay_us, fault.end_us + leg_us - since_us) if is_queued else 0
            if delay_us > 0:
                start_us = max(next_us, fault.start_us)
                next_us = start_us + delay_us  # delays add up
                is_total = is_new and isinstance(fault.command, model.Latency)
                blocker = Blocker("delay", fault=fault.id)
                hindrances.append(Hindrance(blocker, start_us, next_us, is_total=is_total, link=frozenset(route[0])))
        return hindrances

    def _weigh_loss(self, fault: FaultPeriod, link: Link) -> Hindrance | None:
        command = fault.command
        if command.blocks_links:
            blocker = Blocker("loss" if command.verb == "loss" else "cut", fault=fault.id)
            return Hindrance(blocker, fault.start_us, fault.end_us, is_total=True)
        messages = [each for each in self._list_messages(link) if fault.start_us <= each.sent.at_us <= fault.end_us]
        if isinstance(command, model.RandomLinkFault) and command.verb == "loss":
            share = command.chance
            # A message that a partition has dropped shows nothing about the loss, which would have met it otherwise.
            messages = [each for each in messages if not self._is_lost(each, "cut")]
            if messages:  # the trace does not show which of several faults dropped a message
                share = self._share_lost(messages, "loss") * command.chance / self._add_loss_chances(fault, link)
            # Neither figure is enough: 30% loss can drop four heartbeats in a row, and 5% the only one.
            strength = (share + command.chance) / 2
            blocker = Blocker("loss", fault=fault.id)
            return Hindrance(blocker, fault.start_us, fault.end_us, strength) if share else None
        if isinstance(command, model.Throttle):
            queued_us = self._measure_queueing_us(fault, link)
            strength = self._share_lost(messages, "throttle") + queued_us / max(1, self.end_us - self.start_us)
            # On a connection, later messages wait until the queue has drained. Later datagrams overtake it.
            end_us = fault.end_us if self._is_background else fault.end_us + queued_us
            return Hindrance(Blocker("throttle", fault=fault.id), fault.start_us, end_us, min(1.0, strength))
        return None

    def _add_loss_chances(self, during: FaultPeriod, link: Link) -> float:
        total = 0.0
        for fault in self.faults:
            is_concurrent = fault is during or fault.overlap_us(max(during.start_us, self.start_us), during.end_us)
            if is_concurrent and link in fault.links and isinstance(fault.command, model.RandomLinkFault):
                total += fault.command.chance if fault.command.verb == "loss" else 0
        return total

    def _measure_queueing_us(self, throttle: FaultPeriod, link: Link) -> Micros:
        """Return the longest time in flight during the period that neither latency nor a pause explains."""
        latency_us = sum(
            measure_delay_us(fault, is_new=True)
            for fault in self.faults
            if link in fault.links and fault.overlap_us(throttle.start_us, self.end_us)
        )
        pauses = self.list_stops(link[1])
        longest_us = 0
        for message in self._list_sent(link, throttle.start_us, throttle.end_us):
            outcome = self._trace.message_outcome(message, self._until_step)
            if outcome is not None and not isinstance(outcome, Turn):
                continue
            end_us = self.end_us if outcome is None else min(self.end_us, outcome.at_us)
            sent_us = message.sent.at_us
            end_us = min([end_us, *(pause.start_us for pause in pauses if pause.end_us > sent_us)])
            if end_us >= self.start_us:
                longest_us = max(longest_us, end_us - sent_us - latency_us)
        return longest_us

    def _share_lost(self, messages: Sequence[TracedMessage], cause: str) -> float:
        return sum(self._is_lost(message, cause) for message in messages) / max(1, len(messages))

    def _is_lost(self, message: TracedMessage, cause: str) -> bool:
        outcome = self._trace.message_outcome(message, self._until_step)
        return isinstance(outcome, LostMessage) and outcome.cause == cause

    def _list_messages(self, link: Link) -> list[TracedMessage]:
        """Return the messages that were sent on a link during the period."""
        sender, receiver = link
        if sender not in self._messages:
            self._messages[sender] = defaultdict(list)
            for message in self._iter_sent(sender, self.start_us, self.end_us):
                self._messages[sender][message.sent.receiver].append(message)
        return self._messages[sender][receiver]

    def _list_sent(self, link: Link, start_us: Micros, end_us: Micros) -> list[TracedMessage]:
        return [each for each in self._iter_sent(link[0], start_us, end_us) if each.sent.receiver == link[1]]

    def _iter_sent(self, sender: NodeId, start_us: Micros, end_us: Micros) -> Iterator[TracedMessage]:
        trace = self._trace
        for turn in takewhile(lambda turn: turn.at_us > start_us, trace.turns_back_from(sender, self._until_step)):
            for sent in turn.sent if turn.at_us <= end_us else ():
                is_wanted = (sent.kind in trace.protocols.background_kinds) == self._is_background
                if is_wanted and (message := trace.find_message(sent.number)) is not None:
                    yield message

    # ---- routes -------------------------------------------------------------------------------------------------

    def list_one_way(self, sender: NodeId, receiver: NodeId, heard_us: Micros) -> list[Hindrance]:
        """List what kept the periodic messages of `sender` from `receiver`."""
        route = [(sender, receiver)]
        return [
            *self.list_stops(sender),
            *self.list_slow_clocks(sender),
            *self.list_stops(receiver, is_total=False),
            *self.list_losses(route),
            *self.list_delays(route, heard_us),
        ]

    def list_round_trip(self, node: NodeId, peer: NodeId, heard_us: Micros | None = None) -> list[Hindrance]:
        """List what kept `peer` from responding to `node`."""
        route = [(node, peer), (peer, node)]
        return [*self.list_stops(peer), *self.list_losses(route), *self.list_delays(route, heard_us)]

    def build_gossip_wait(
        self, source: NodeId, receiver: NodeId, heard_us: Micros | None = None, limit_us: Micros = 0
    ) -> Wait:
        """Return the wait of `receiver` for an update of `source`, which any other node can relay.

        A gossip exchange needs both directions of a link. If the update is the next heartbeat, `heard_us` is when the
        last one to arrive was produced.
        """
        is_periodic = heard_us is not None
        relays = [node for node in self._trace.nodes if node not in (source, receiver)]
        hindrances = self.list_stops(receiver, is_total=False)
        for node in dict.fromkeys((source, *relays)):
            hindrances += self.list_stops(node) if node != receiver else ()
        if is_periodic:
            hindrances += self.list_slow_clocks(source)
        pairs = [(end, relay) for end in dict.fromkeys((source, receiver)) for relay in relays]
        for first, second in [(source, receiver), *pairs]:
            route = [(first, second), (second, first)]
            hindrances += [*self.list_losses(route), *self.list_delays(route, heard_us)]
        wait = self.build_timed_wait(receiver, hindrances, limit_us) if is_periodic else self.build_wait(hindrances)
        return wait._replace(weigh=partial(_weigh_gossip_routes, source, receiver, relays))


def measure_delay_us(fault: FaultPeriod, *, is_new: bool) -> Micros:
    """Return the most that a fault delays a message or, unless it `is_new`, by how much more than the one before."""
    match fault.command:
        case model.Latency(delay_us=delay_us, jitter_us=jitter_us):
            return delay_us + jitter_us if is_new else 2 * jitter_us
        case model.RandomLinkFault(verb="reorder", chance=chance):
            return round(_REORDER_DELAY_US * chance)
    return 0


def weigh_places(hindrances: Sequence[Hindrance]) -> dict[frozenset[NodeId], float]:
    """Add up the strengths for each link, and for each single node."""
    places: dict[frozenset[NodeId], list[Hindrance]] = defaultdict(list)
    for hindrance in hindrances:
        places[hindrance.link or frozenset((hindrance.blocker.node,))].append(hindrance)
    return defaultdict(float, {place: add_strengths(each) for place, each in places.items()})


def _weigh_gossip_routes(
    source: NodeId, receiver: NodeId, relays: Collection[NodeId], hindrances: Sequence[Hindrance]
) -> float:
    """Weigh the best route. Longer routes than through one relay are rare, and too many to try in a large cluster."""
    weights = weigh_places(hindrances)

    def weigh(*nodes: NodeId) -> float:
        return weights[frozenset(nodes)]

    routes = [weigh(source, relay) + weigh(relay) + weigh(relay, receiver) for relay in relays]
    if source != receiver:
        routes.append(weigh(source, receiver))
    ends = sum(map(weigh, {source, receiver}))
    return min(1.0, ends + min(routes, default=0))
