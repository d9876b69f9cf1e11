"""`ServerStriker`: stops or cuts off a server just after it has acknowledged a write.

Failover takes from a second to a minute, so no fixed length suits every system. Most strikes on a leader therefore last
until the role probes or state lines name its successor. The next strike waits until the service works again.

If nothing names the leader, a patient run (see `pacing`) holds one server after another. The writes then show the
server's role: they either continue on the others, or stop until a failover.

No striker crashes a *suspect*: a program of an application whose work has stopped since an earlier fault. If it is
stuck, the restart would hide that. They decide this when they choose a fault, so that a replay need not.
"""

from collections.abc import Callable, Collection
from typing import Final

from msgspec.structs import replace

from cluster.commands.script import ScriptLine
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.user_systems.application.evidence import SUCCESSES_MIN
from cluster.user_systems.application.faults import RESTARTING_VERBS
from cluster.user_systems.nemesis import Nemesis
from cluster.user_systems.sim.run.strikes import FIRST_ROUND_WRITES, StrikeQueue
from cluster.user_systems.sim.servers.pacing import FAILOVER_MAX_US, SLOW_US, Pacer
from cluster.user_systems.sim.setup import ProgramSetup, list_verbs
from cluster.user_systems.targets import kind_of

# An application first runs unharmed, so that its usual requests become known, and enough of them succeed.
_WARM_UP_US: Final[Micros] = 3 * SECOND
_ROUND_WRITES: Final = (1, 2, 4, 12)
_DELAYS_US: Final = (1, 1, 300, 3 * MS)  # mostly before a sync or replication that the acknowledgement did not await
_FAILOVER_CHANCE: Final = 0.6  # the other strikes test quick restarts, followers and odd partitions
_IN_FLIGHT_US: Final[Micros] = SECOND  # a write that is acknowledged so soon after a strike may have preceded it
_POLL_US: Final[Micros] = 250 * MS
_OVERLAP_MS: Final = (300, 3_000)  # after the failover, so that both leaders get requests
_QUICK_MS: Final = (20, 1_500)
_LONG_MS: Final = (1_000, 10_000)  # enough for most failure detectors
_REST_MS: Final = (0, 2_000)  # so that some strikes hit a server that is still catching up
_ACTION_REST_MS: Final = (0, 12_000)  # etcd and Consul change their members only after 5 and 10 s of health


def find_warm_up_us(setup: ProgramSetup) -> Micros:
    return min(_WARM_UP_US, setup.duration_us // 4)


class ServerStriker(StrikeQueue):
    """Call `record_write` after each acknowledged write, and `record_leader` for each new leader."""

    def __init__(
        self,
        setup: ProgramSetup,
        inject: Callable[[ScriptLine], int],
        end_early: Callable[[int], None],
        find_leader: Callable[[], NodeId | None] = lambda: None,
        list_suspects: Callable[[], Collection[NodeId]] = tuple,
    ) -> None:
        super().__init__(setup, inject, end_early)
        self.find_leader = find_leader
        self.list_suspects = list_suspects
        assert setup.options.servers is not None
        self._voters = [server.node for server in setup.options.servers.servers if server.role]
        self._nemesis = Nemesis(("partition",), setup.nodes, self._rng, self._voters)
        self._leader: NodeId | None = None
        self._deposed: NodeId | None = None  # the leader whose successor the current strike awaits
        self._release_us: Micros | None = None
        has_actions = "action" in list_verbs(setup)
        self._rest_ms = _ACTION_REST_MS if has_actions else _REST_MS
        # Without a retired member, the others may be too few to fail over.
        self._failover_max_us = max(_LONG_MS) * MS if has_actions else FAILOVER_MAX_US
        target = kind_of(setup.options.servers)
        self._victims = target.omit_drivers(setup.nodes)
        # The programs of an application do not replace each other, unless role probes say so.
        self._has_successors = len(self._voters or (() if target.is_application else setup.nodes)) > 1
        self.pacer = Pacer(setup, can_fail_over=self._has_successors and bool(setup.strike_kinds) and not has_actions)
        self.pacer.has_roles = bool(self._voters)
        self._has_one_client = sum(bool(server.client) for server in setup.options.servers.servers) == 1
        self._possible_leaders = list(self._victims)  # while nothing names the leader
        self._strike_end_us: Micros = 0
        self._admitted: list[str] = []
        self._write_count = 0
        self._writes_left = FIRST_ROUND_WRITES
        self._rest_until_us = self._sample_us(_REST_MS) + (find_warm_up_us(setup) if target.is_application else 0)

    def _sample_us(self, range_ms: tuple[int, int]) -> Micros:
        return self._rng.between(*range_ms) * MS

    def admit_fault(self, line: ScriptLine) -> bool:
        if is_admitted := self.pacer.admits_fault(line.at_us):
            self._admitted.append(line.text)
        return is_admitted

    def resolve_setup(self) -> ProgramSetup:
        if self._setup.duration_max_us:
            faults = tuple(self._admitted)
            self._setup = replace(self._setup, faults=faults, duration_us=self.pacer.end_us, duration_max_us=0)
        return super().resolve_setup()

    @property
    def _follows_writes(self) -> bool:
        return bool(self._setup.operations) and not self.pacer.lacks_service

    @property
    def next_due_us(self) -> Micros | None:
        return super().next_due_us or self._release_us or (None if self._follows_writes else self._rest_until_us)

    def advance(self, now_us: Micros) -> None:
        if self._release_us is not None and self._release_us <= now_us:
            self._release_us = None
            self._end_exclusive(now_us)
            self._strike_end_us = now_us
            self._rest_until_us = now_us + self._sample_us(self._rest_ms)
        if self._deposed and now_us >= self._strike_end_us:
            self._deposed = self.pacer.held_us = None
            # If an early hold has stopped the service, a run that ended with it would be vacuous.
            if self.pacer.wants_failover and 0 < self._write_count < SUCCESSES_MIN:
                self._writes_left = SUCCESSES_MIN
                self.pacer.await_rejoin(now_us)
            self.pacer.give_up()
        if not self._follows_writes and now_us >= self._rest_until_us:
            # Restarts reset the election timers, so steady strikes could keep a slow system from ever electing.
            is_electing = self._leader and not self.find_leader() and not self._is_stalled(now_us)
            if is_electing or not self.pacer.admits_fault(now_us):
                self._rest_until_us = now_us + _POLL_US
            else:
                self._begin_round(self._rng.choice(self._victims), now_us)
        super().advance(now_us)

    @property
    def strike_count(self) -> int:
        return len(self._lines)

    @property
    def allows_other_strike(self) -> bool:
        """Whether no strike is about to begin, and the clients have had their first writes."""
        needs_writes = self._setup.operations and self._write_count < FIRST_ROUND_WRITES
        has_begun = self._lines or not (needs_writes or self.pacer.lacks_service)
        return bool(has_begun) and not self._pending

    def rest_after(self, end_us: Micros) -> None:
        """Begin no round until some time after another striker's fault has ended."""
        self._strike_end_us = max(self._strike_end_us, end_us)
        if self._rest_until_us <= end_us:
            self._rest_until_us = end_us + self._sample_us(_REST_MS)

    def _is_stalled(self, now_us: Micros) -> bool:
        return now_us > max(self._strike_end_us, self.pacer.served_us or 0) + self.pacer.patience_us

    def extend_run(self, now_us: Micros) -> bool:
        """Return whether the workload continues, until the new `pacer.end_us`."""
        if self.pacer.wants_failover and self._is_stalled(now_us):
            self.pacer.give_up()
        return self.pacer.extend(now_us)

    def record_leader(self, node: NodeId, now_us: Micros) -> None:
        if not self._setup.operations:
            self.pacer.record_service(now_us)
        if self._deposed not in (None, node):
            self._end_hold(now_us, is_failover=self._leader is not None)
        self._leader = node

    def _end_hold(self, now_us: Micros, *, is_failover: bool) -> None:
        assert self.pacer.held_us is not None
        if is_failover:
            self.pacer.record_failover(now_us - self.pacer.held_us, now_us)
            self._possible_leaders = list(self._victims)
        elif not self._possible_leaders:  # the system has no leader, or replaces it quickly
            self.pacer.give_up()
        self._deposed = self.pacer.held_us = None
        self._release_us = now_us + self._sample_us(_OVERLAP_MS)

    def record_write(self, node: NodeId, now_us: Micros) -> None:
        self._write_count += 1
        self.pacer.record_service(now_us)
        # An isolated primary may go on acknowledging writes. A sole client, however, stands for the whole cluster.
        if self._leader is None and self.pacer.held_us is not None and (node != self._deposed or self._has_one_client):
            outage_us = now_us - self.pacer.held_us
            if outage_us >= _IN_FLIGHT_US:
                self._end_hold(now_us, is_failover=outage_us >= SLOW_US)
        if self._setup.strike_kinds and now_us >= self._rest_until_us:
            self._writes_left -= 1
            if not self._writes_left:
                self._begin_round(node, now_us)

    def _choose_deposed(self, responder: NodeId, now_us: Micros) -> NodeId | None:
        """Return the server to hold until a failover, or None for another kind of strike."""
        pacer = self.pacer
        if not self._has_successors or not (self._leader or pacer.wants_failover):
            return None
        # The first failover shows how long the run must be. If nothing can show one, its hold only ends the run.
        is_observable = bool(self._leader or self._setup.operations)
        if not is_observable and now_us < self._setup.duration_us // 2:
            return None
        is_urgent = pacer.wants_failover and not pacer.failovers_us
        if not is_urgent and not self._rng.chance(_FAILOVER_CHANCE):
            return None
        if self._leader:
            return self.find_leader() or self._leader
        node = responder if responder in self._possible_leaders else self._possible_leaders[0]
        self._possible_leaders.remove(node)
        return node

    def _begin_round(self, responder: NodeId, now_us: Micros) -> None:
        rng = self._rng
        kind = rng.choice(self._setup.strike_kinds)
        self._deposed = self._choose_deposed(responder, now_us)
        awaits_failover = self._deposed is not None
        self.pacer.held_us = now_us if awaits_failover else None
        self._release_us = None
        if awaits_failover:
            # Not the node's name, because another node can lead once shrinking has removed an earlier fault.
            target = "leader" if self._leader else self._deposed
            commands = [f"{'isolate' if kind == 'partition' else kind} {target}"]
            length_us = min(self._failover_max_us, self.pacer.limit_hold_us(now_us))
        elif kind == "partition":
            commands = self._nemesis.next_fault(self._leader or responder)
            length_us = self._sample_us(_LONG_MS)
        else:
            targets = [responder, rng.choice(self._victims), *(["all"] if kind == "power" else [])]
            victim = rng.choice(targets)
            suspects = self.list_suspects() if kind in RESTARTING_VERBS else ()
            is_spared = victim in suspects or (victim == "all" and bool(suspects))
            commands = [] if is_spared else [f"{kind} {victim}"]
            needs_long_ones = len(self._setup.nodes) > 1 and not (self._voters or self._leader)
            length_us = self._sample_us(_LONG_MS if needs_long_ones and rng.chance(_FAILOVER_CHANCE) else _QUICK_MS)
        self._now_us = now_us
        delay_us = rng.choice(_DELAYS_US)
        for command in commands:
            self._schedule(delay_us, f"{command} for {length_us // MS}ms", is_exclusive=awaits_failover)
        self._writes_left = rng.choice(_ROUND_WRITES)
        self._strike_end_us = now_us + delay_us + length_us
        self._rest_until_us = self._strike_end_us + self._sample_us(self._rest_ms)
