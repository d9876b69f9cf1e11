"""Finds the main reason why nodes could not communicate, for the conclusion of a `why` answer.

The evidence of an answer lists every fault that touched the nodes. A conclusion names only the *blocker*: the stopped
process, message loss or delay that accounts for the largest share of the silence. If none accounts for much of it, the
conclusion names none.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from itertools import takewhile
from typing import Final, NamedTuple

from cluster.causes.claim_builders import responsible_fault_id
from cluster.causes.silence import faults_on, find_delaying_faults, time_in_flight_us
from cluster.causes.trace import RunTrace, TracedMessage
from cluster.commands.verbs import CLOCK_FAULTS
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.events import FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.turns import LostMessage, Turn

_SHARE_MIN: Final = 0.3
_NETWORK_TEXTS: Final = {
    "cut": "a partition{fault} blocked",
    "loss": "packet loss{fault} dropped",
    "throttle": "a throttled link{fault} dropped",
    "dropped": "the user dropped",
    "delay": "a slow link{fault} delayed",
}


class Blocker(NamedTuple):
    """`node` was "down" or "paused". If `node` is "", `cause` is "delay" or the cause of a message loss."""

    cause: str
    node: NodeId = ""
    fault: int = 0

    def describe(self, messages: str) -> str:
        """Return a clause such as `n1 was paused`, or `a partition (fault #1) blocked` followed by `messages`."""
        if self.node:
            return f"{self.node} was {self.cause}"
        fault = f" (fault #{self.fault})" if self.fault else ""
        return f"{_NETWORK_TEXTS[self.cause].format(fault=fault)} {messages}"


Shares = dict[Blocker, float]  # the fraction of a silence that each blocker accounts for


def describe_silence(blocker: Blocker | None, sender: NodeId, duration: str) -> str:
    """Say why no heartbeat of `sender` arrived, as in `n1 was paused and silent for 406 ms`."""
    if blocker is None:
        return f"no heartbeat from {sender} arrived for {duration}"
    cause = blocker.describe(f"{sender}'s heartbeats")
    if blocker.node == sender:
        return f"{cause} and silent for {duration}"
    if blocker.node:
        return f"{cause} and received no heartbeat from {sender} for {duration}"
    return f"{cause} and none arrived for {duration}"


def describe_fast_clock(trace: RunTrace, since: Turn, until_step: int, measured_us: Micros) -> str:
    """Return a clause if a clock fault accounts for much of the silence that a node measured since its turn, or ""."""
    real_us = trace.last_turn_until(until_step).at_us - since.at_us
    faults = faults_on(trace, (since.node,), since.step, until_step)
    if real_us > measured_us * (1 - _SHARE_MIN) or not any(fault.kind in CLOCK_FAULTS for _, fault in faults):
        return ""
    return f"{since.node}'s clock ran ahead: only {real_us // MS} ms had passed since the last heartbeat"


class Silence:
    """The period from the turn `since` to a later step, in which a node waited for messages.

    Args:
        is_periodic: Whether the node waited for the next of a series of heartbeats. Constant latency does not lengthen
            that wait, so only an increase counts.
    """

    def __init__(self, trace: RunTrace, since: Turn, until_step: int, *, is_periodic: bool) -> None:
        self._trace = trace
        self._since = since
        self._until_step = until_step
        self._until_us = trace.last_turn_until(until_step).at_us
        self._duration_us = max(1, self._until_us - since.at_us)
        self._is_periodic = is_periodic

    def find_one_way_blocker(self, sender: NodeId, receiver: NodeId) -> Blocker | None:
        """Find what kept the messages of `sender` from `receiver`."""
        link = self._list_messages((sender,), is_background=False)[frozenset((sender, receiver))]
        stops = self._weigh_stops((sender, receiver))
        return _largest(stops | self._weigh_link(link, stops, legs=1))

    def find_quorum_blockers(self, node: NodeId, peers: Sequence[NodeId], count: int) -> dict[Blocker, list[NodeId]]:
        """Find just enough blockers to explain why `count` of `peers` did not respond, each with its peers.

        Return none if they blocked fewer peers, because the node could then do without those.
        """
        links = self._list_messages((node, *peers), is_background=False)
        blocked: dict[Blocker, dict[NodeId, float]] = defaultdict(dict)
        for peer in peers:
            stops = self._weigh_stops((node, peer))
            for blocker, share in (stops | self._weigh_link(links[frozenset((node, peer))], stops, legs=2)).items():
                if share >= _SHARE_MIN:
                    blocked[blocker][peer] = share
        found = {}
        explained: set[NodeId] = set()
        for blocker in sorted(blocked, key=lambda each: -sum(blocked[each].values())):
            if len(explained) < count and not explained.issuperset(blocked[blocker]):
                found[blocker] = list(blocked[blocker])
                explained.update(blocked[blocker])
        return found if len(explained) >= count else {}

    def find_gossip_blocker(self, source: NodeId, receiver: NodeId, stoppable: Collection[NodeId]) -> Blocker | None:
        """Find what kept an update of `source` from `receiver`. It needed the processes of `stoppable` to run.

        Any node can relay the update, so a network fault counts by how many links of either end it affected.
        """
        ends = (source, receiver)
        links = self._list_messages(self._trace.nodes, is_background=True)
        stops = self._weigh_stops(stoppable)
        faults = {fault.id for _, fault in faults_on(self._trace, ends, self._since.step, self._until_step)}
        shares = dict(stops)
        for end in ends:
            weighed = [
                self._weigh_link(messages, stops, legs=2)
                for pair, messages in links.items()
                if end in pair and any(map(self._is_within, messages)) and not self._weigh_stops(pair - {*ends})
            ]
            for blocker in dict.fromkeys(each for link in weighed for each in link if each.fault in (0, *faults)):
                mean = sum(link.get(blocker, 0) for link in weighed) / len(weighed)
                shares[blocker] = max(mean, shares.get(blocker, 0))
        return _largest(shares)

    def _list_messages(
        self, senders: Iterable[NodeId], *, is_background: bool
    ) -> defaultdict[frozenset[NodeId], list[TracedMessage]]:
        """Return the messages by link. An equally long period before the silence shows the usual latency."""
        trace = self._trace
        first_us = self._since.at_us - self._duration_us * self._is_periodic
        links = defaultdict(list)
        for sender in senders:
            turns = takewhile(lambda turn: turn.at_us >= first_us, trace.turns_back_from(sender, self._until_step))
            for sent in (sent for turn in turns for sent in turn.sent):
                message = trace.find_message(sent.number)
                if message is not None and (sent.kind in trace.protocols.background_kinds) == is_background:
                    links[frozenset((sender, sent.receiver))].append(message)
        return links

    def _is_within(self, message: TracedMessage) -> bool:
        return message.sent.step > self._since.step or not self._is_periodic

    def _weigh_stops(self, nodes: Iterable[NodeId]) -> Shares:
        shares: Shares = defaultdict(float)
        for node in nodes:
            changes = [(self._since.at_us, self._trace.process_state(node, self._since.step))]
            changes += [
                (record.event.at_us, record.event.state)
                for record in self._trace.events
                if isinstance(record.event, ProcessChanged)
                and record.event.node == node
                and self._since.step < record.step <= self._until_step
            ]
            end_us = self._until_us
            for start_us, state in reversed(changes):
                if state in ("down", "paused"):
                    shares[Blocker(state, node)] += self._share_between(start_us, end_us)
                end_us = start_us
        return dict(shares)

    def _weigh_link(self, link: Sequence[TracedMessage], stops: Shares, legs: int) -> Shares:
        """Weigh the losses and delays on one link, where an exchange takes `legs` messages in a row."""
        trace = self._trace
        messages = list(filter(self._is_within, link))
        outcomes = (trace.message_outcome(message, self._until_step) for message in messages)
        losses = Counter(
            Blocker(lost.cause, fault=responsible_fault_id(trace, lost))
            for lost in outcomes
            if isinstance(lost, LostMessage) and lost.cause in _NETWORK_TEXTS
        )
        running = 1 - max(stops.values(), default=0)
        # A partition blocks a link even while nothing is sent. Other losses affect only the messages that they hit.
        shares = {
            blocker: self._share_of_fault(blocker.fault) if blocker.cause == "cut" else running * count / len(messages)
            for blocker, count in losses.items()
        }
        earlier = (message for message in link if not self._is_within(message))
        usual_us = min((each.received.at_us - each.sent.at_us for each in earlier if each.received), default=0)
        if messages:
            slowest = max(messages, key=lambda message: time_in_flight_us(trace, message, self._until_step))
            share = legs * (time_in_flight_us(trace, slowest, self._until_step) - usual_us) / self._duration_us
            if faults := find_delaying_faults(trace, (slowest,), self._until_step):
                # The trace does not show how much each of several faults added.
                fault = min(faults) if len(faults) == 1 else 0
                shares[Blocker("delay", fault=fault)] = min(share, running)
        return shares

    def _share_of_fault(self, fault_id: int) -> float:
        events = [record.event for record in self._trace.events]
        starts = (event.at_us for event in events if isinstance(event, FaultBegan) and event.id == fault_id)
        ends = (event.at_us for event in events if isinstance(event, FaultEnded) and event.id == fault_id)
        return self._share_between(next(starts, self._since.at_us), next(ends, self._until_us))

    def _share_between(self, start_us: Micros, end_us: Micros) -> float:
        return max(0, min(end_us, self._until_us) - max(start_us, self._since.at_us)) / self._duration_us


def _largest(shares: Shares) -> Blocker | None:
    return max((each for each in shares if shares[each] >= _SHARE_MIN), key=shares.__getitem__, default=None)
