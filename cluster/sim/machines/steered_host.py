"""`SteeredHost`: a simulated machine whose election timer and gossip rounds follow those of a live node."""

from bisect import bisect_right
from math import ceil
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from cluster.core.effects import ReplicaInput
from cluster.core.raft.machine import Raft
from cluster.core.replica import Replica
from cluster.core.types import MS, Micros, NodeId, Role
from cluster.sim.environment import SimEnvironment
from cluster.sim.machines.host import NEVER_US, Host

if TYPE_CHECKING:
    from cluster.sim.world import World

_FIRST_TIMEOUT_US: Final[Micros] = MS  # as for the first candidate of a live lab


class SteeredHost(Host):
    """After each input, it replaces the random values that the node has drawn."""

    def __init__(self, world: World, node: NodeId, environment: SimEnvironment) -> None:
        super().__init__(world, node, environment)
        assert world.setup.reenactment is not None
        self._plan = world.setup.reenactment
        self._timeouts_us = self._plan.elections.timeouts.get(node, [])
        self._rounds = self._plan.gossip.rounds.get(node, [])
        self._is_prepared = False
        self._is_timer_held = False  # whether the timer's value only keeps it from expiring
        self._used_until_us: Micros = 0  # the live timeouts up to this time have been re-enacted

    def handle_input(self, input: ReplicaInput) -> None:
        replica = self.replica
        assert replica is not None
        if not self._world.is_steered:
            super().handle_input(input)
            return
        is_first = not self._is_prepared
        if is_first:
            self._prepare(replica)
        due_before_us = None if replica.raft is None else replica.raft.state.election_due_us
        rounds_before = replica.gossip.rounds

        super().handle_input(input)

        raft = replica.raft
        if raft is not None and is_first and self.node == self._plan.start.leader:
            self._set_timeout(raft, self.node_time_us(), _FIRST_TIMEOUT_US)
        elif raft is not None and raft.state.election_due_us != due_before_us and raft.state.policy.election_timers:
            self._steer_timer(raft, due_before_us)
        if replica.gossip.rounds != rounds_before:
            self._steer_next_round(replica)

    def _prepare(self, replica: Replica) -> None:
        """Give the first process the live node's term and heartbeat history."""
        self._is_prepared = True
        if replica.raft is not None:
            replica.raft.state.term = self._plan.start.term - 1
        for history in self._plan.gossip.histories.get(self.node, ()):
            # Gaps that alternate around the mean have the same mean and deviation as the real ones.
            samples = min(history.samples, replica.detector.policy.window)
            spread_us = min(history.std_us, history.mean_us)
            gaps_us = [history.mean_us - spread_us, history.mean_us + spread_us] * (samples // 2)
            replica.detector.learn_intervals(history.subject, gaps_us, self.node_time_us())

    # ---- the election timer -----------------------------------------------------------------------------------------

    def _steer_timer(self, raft: Raft, due_before_us: Micros | None) -> None:
        """Make a restarted timer expire at the next live timeout. If that is out of reach, hold the timer back."""
        policy = raft.state.policy
        now_us = self._world.now
        is_campaigning = raft.role in (Role.PRECANDIDATE, Role.CANDIDATE)
        if is_campaigning and due_before_us is not None and due_before_us <= self.node_time_us():
            # The timer may have expired a little before the live one did.
            self._used_until_us = now_us + policy.election_min_us // 2
        position = bisect_right(self._timeouts_us, max(now_us, self._used_until_us))
        wait_us = NEVER_US
        if position < len(self._timeouts_us):
            wait_us = self._to_node_duration(self._timeouts_us[position] - now_us)

        longest_us = policy.election_max_us + self._plan.timer_slack_us - 2
        self._is_timer_held = wait_us > longest_us
        if self._is_timer_held and raft.role is Role.PRECANDIDATE:
            # Pre-votes that nobody heard were not recorded, and change no term, so space them evenly.
            wait_us //= ceil(wait_us / longest_us)
        timeout_us = max(policy.election_min_us, min(wait_us, longest_us))
        if self.node_time_us() + timeout_us == due_before_us:
            timeout_us += 1  # the debugger recognizes a restarted timer by its new deadline
        self._set_timeout(raft, self.node_time_us(), timeout_us)

    def release_timer(self) -> None:
        """Draw a timer that was held back again, among the values that have not expired yet."""
        if self.replica is None or self.replica.raft is None or not self._is_timer_held:
            return
        raft = self.replica.raft
        state = raft.state
        assert state.election_due_us is not None, "a held timer is running"
        since_us = state.election_due_us - state.election_timeout_us
        shortest_us = max(state.policy.election_min_us, self.node_time_us() - since_us)
        range_us = max(0, state.policy.election_max_us - shortest_us)
        self._set_timeout(raft, since_us, shortest_us + int(state.rng.random() * range_us))

    def _set_timeout(self, raft: Raft, since_us: Micros, timeout_us: Micros) -> None:
        raft.set_election_timer(since_us, timeout_us)
        self._update_timer()

    # ---- gossip -----------------------------------------------------------------------------------------------------

    def _steer_next_round(self, replica: Replica) -> None:
        gossip = replica.gossip
        now_us = self._world.now
        # After a restart or a pause, the live node began the round that has just run a moment later.
        position = bisect_right(self._rounds, now_us + gossip.policy.interval_us // 10, key=attrgetter("at_us"))
        if position == len(self._rounds):
            return
        live = self._rounds[position]
        wait_us = self._to_node_duration(live.at_us - now_us)
        # A longer gap means that the node was stopped, which is for a fault to do, or that the trace has a hole.
        if wait_us < 2 * gossip.policy.interval_us:
            gossip.plan_round(self.node_time_us() + wait_us, live.peers)
            self._update_timer()

    # ---- time -------------------------------------------------------------------------------------------------------

    def _to_node_duration(self, duration_us: Micros) -> Micros:
        return int(duration_us * self._fault.drift)

    def _update_timer(self) -> None:
        assert self.replica is not None
        self.replica.update_deadline()
        if self.replica.due_us < self._timer_node_us:
            self._arm_timer(self.replica.due_us)
