"""`SteeredLink`: a simulated link on which votes and gossip arrive when they did in a live run.

It chooses only delays, and which messages a loss fault hits. A link without that fault loses nothing.
"""

from bisect import bisect_left
from collections.abc import Callable
from enum import Enum, auto
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.messages import RaftMessage, RequestVote, RequestVoteResponse
from cluster.core.types import MS, Micros
from cluster.sim.environment import SimEnvironment
from cluster.sim.machines.network import Link

if TYPE_CHECKING:
    from cluster.sim.machines.host import Host
    from cluster.sim.world import World

# A simulated gossip message stands for a live one of its kind within this time, which is a fifth of a round.
_SAME_GOSSIP_US: Final[Micros] = 20 * MS
# Under loss, the next leader gets every entry for this many election timeouts, because it needs a complete log to win.
_CATCH_UP_TIMEOUTS: Final = 4
_AT_ONCE: Final[Micros] = 0


class _Fate(Enum):
    LOST = auto()
    LEFT_TO_CHANCE = auto()


class SteeredLink(Link):
    def __init__(self, world: World, source: Host, target: Host, environment: SimEnvironment) -> None:
        super().__init__(world, source, target, environment)
        plan = world.setup.reenactment
        assert plan is not None
        ends = (source.node, target.node)
        self._first_term = plan.start.term
        self._timeout_us = plan.start.policy.raft.election_min_us
        self._requests = [each for each in plan.elections.requests if (each.candidate, each.voter) == ends]
        self._majorities = [each for each in plan.elections.majorities if each.candidate in ends]
        self._silences = plan.elections.silences.get(target.node, [])
        self._gossip_delays = [each for each in plan.gossip.delays if (each.sender, each.receiver) == ends]
        self._rounds = plan.gossip.rounds.get(source.node, [])
        self._last_spared_us: Micros = 0

    def send(self, message: RaftMessage) -> None:
        fate = self._choose_raft_fate(message) if self._can_steer else _Fate.LEFT_TO_CHANCE
        if fate is _Fate.LEFT_TO_CHANCE:
            super().send(message)
        elif fate is _Fate.LOST:
            self._lose(message)
        else:
            self._last_us = self._deliver_at(max(fate, self._last_us), self._deliver, message)

    def send_gossip(self, message: GossipMessage) -> None:
        fate = self._choose_gossip_fate(message) if self._can_steer else _Fate.LEFT_TO_CHANCE
        if fate is _Fate.LEFT_TO_CHANCE:
            super().send_gossip(message)
        elif fate is _Fate.LOST:
            self._lose(message)
        else:
            self._deliver_at(fate, self._deliver_gossip, message)

    @property
    def _can_steer(self) -> bool:
        if self.fault is not None and (self.cut or self.fault.loss >= 1 or self.fault.bytes_per_s):
            return False  # the fault leaves nothing to chance
        return self._world.is_steered and not self.target.paused

    @property
    def _is_lossy(self) -> bool:
        return self.fault is not None and self.fault.loss > 0

    # ---- each method returns a message's arrival time, or its fate --------------------------------------------------

    def _choose_raft_fate(self, message: RaftMessage) -> Micros | _Fate:
        if isinstance(message, RequestVote) and message.term > self._first_term:
            return self._choose_request_fate(message)
        if isinstance(message, RequestVoteResponse) and message.granted and message.term > self._first_term:
            return self._choose_vote_fate(message)
        if self._is_lossy:
            return self._choose_fate_under_loss()
        return _Fate.LEFT_TO_CHANCE

    def _choose_request_fate(self, message: RequestVote) -> Micros | _Fate:
        for live in self._requests:
            if (live.term, live.pre) == (message.term, message.pre) and self._is_near(live.at_us):
                return live.at_us
        return _Fate.LOST if self._is_lossy else _Fate.LEFT_TO_CHANCE

    def _choose_vote_fate(self, message: RequestVoteResponse) -> Micros | _Fate:
        now_us = self._world.now
        for live in self._majorities:
            if (live.candidate, live.term, live.pre) != (self.target.node, message.term, message.pre):
                continue
            if self._is_near(live.at_us) or live.at_us < now_us:
                # The other votes arrive just after those that decided.
                return live.at_us if self.source.node in live.voters else max(live.at_us, now_us) + MS
        if self._is_lossy:
            return _Fate.LOST
        return now_us + self._timeout_us // 3  # this candidate did not win, so its rival must have been faster

    def _choose_fate_under_loss(self) -> Micros | _Fate:
        now_us = self._world.now
        arrives_us = now_us + self._transit_us - self._latency_us
        if any(since_us <= arrives_us <= until_us for since_us, until_us in self._silences):
            return _Fate.LOST
        # The live node did not time out, so enough must get through.
        is_overdue = now_us - self._last_spared_us > self._timeout_us // 2
        catch_up_us = _CATCH_UP_TIMEOUTS * self._timeout_us
        if is_overdue or any(0 < live.at_us - now_us < catch_up_us for live in self._majorities):
            self._last_spared_us = now_us
            return _AT_ONCE
        return _Fate.LEFT_TO_CHANCE

    def _choose_gossip_fate(self, message: GossipMessage) -> Micros | _Fate:
        now_us = self._world.now
        first = bisect_left(self._gossip_delays, now_us - _SAME_GOSSIP_US, key=attrgetter("sent_us"))
        last = bisect_left(self._gossip_delays, now_us + _SAME_GOSSIP_US, key=attrgetter("sent_us"))
        for live in self._gossip_delays[first:last]:
            if live.kind != type(message).__name__:
                continue
            if live.arrived_us is None:
                return _Fate.LOST if self._is_lossy else _Fate.LEFT_TO_CHANCE
            if self._is_near(live.arrived_us):  # or else it waited for a paused node
                return live.arrived_us
        is_traced = bool(self._rounds) and self._rounds[0].at_us <= now_us <= self._rounds[-1].at_us
        return _AT_ONCE if is_traced and self._is_lossy else _Fate.LEFT_TO_CHANCE

    def _is_near(self, arrived_us: Micros) -> bool:
        """Check whether a live arrival can be of the message that is sent now, and not of an earlier or later try."""
        latest_us = self._timeout_us + self._transit_us - self._latency_us
        if self.fault is not None:
            latest_us += self.fault.delay_us + self.fault.jitter_us
        return -self._timeout_us // 2 < arrived_us - self._world.now < latest_us

    # ---- delivery ---------------------------------------------------------------------------------------------------

    def _lose(self, message: RaftMessage | GossipMessage) -> None:
        self._record_effect()
        self._lose_before_sending(message, "loss")

    def _deliver_at(
        self, at_us: Micros, deliver: Callable[[Any], None], message: RaftMessage | GossipMessage
    ) -> Micros:
        """Schedule an arrival, but no sooner than the link allows, and return its time."""
        world = self._world
        delay_us = self._transit_us
        if self.fault is not None:
            delay_us += max(0, self.fault.delay_us - self.fault.jitter_us)
        delay_us = max(delay_us, at_us - world.now)
        world.call_later(delay_us, deliver, message)
        if world.turn_recorder is not None:
            world.turn_recorder.record_message_sent(self, message, world.last_callback_id)
        return world.now + delay_us
