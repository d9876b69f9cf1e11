"""`Pacer`: decides how long a run of servers lasts, if the user has given no length.

Such an *adaptive* run holds back its faults until the service works, and then lasts for the usual time. A *patient* run
goes on until it has seen several failovers, unless one is quick or never comes. For a Raft that elects in 15 s:

    15 s  The first write succeeds, and faults begin. The slow start makes the run patient.
    16 s  A strike isolates the leader, and *holds* until there is a successor.
    31 s  The first failover ends the hold. The run would usually end at 35 s.
    70 s  The third failover. The run ends once the old leader has had time to rejoin.

The outcome's setup has the resulting length, operations and faults, so replays and shrinking do not adapt.
"""

from typing import Final

from cluster.core.types import MS, SECOND, Micros
from cluster.user_systems.sim.run.outcome import Extension
from cluster.user_systems.sim.setup import ProgramSetup

SLOW_US: Final[Micros] = 4 * SECOND  # several quicker elections fit into a run of the usual length
FAILOVER_MAX_US: Final[Micros] = 90 * SECOND  # enough for an election of 30 s whose first two attempts fail
_PATIENCE_MIN_US: Final[Micros] = 45 * SECOND  # Patroni and Sentinel take 30 s by default
_FAILOVERS_WANTED: Final = 3
# Only waiting distinguishes a slow failover from none. Without a sign of elections, one in so many seeds pays for that.
_PATIENT_SEED_INTERVAL: Final = 4
_REJOIN_US: Final[Micros] = 8 * SECOND  # a hold outlasts its failover by up to 3 s, and its target must then catch up
# Requests during a long wait cost time, and each unknown outcome makes the history harder to check.
_WAITING_INTERVAL_US: Final[Micros] = 200 * MS


class Pacer:
    """Times are on the setup's scale.

    Attributes:
        has_roles: Whether a probe or a state line can name the leader. The caller sets it.
        has_elections: Whether the servers are known to elect their leader. The caller can set it.
        startup_us: How long the servers took to become ready. The caller sets it.
        held_us: When the current hold began. The caller sets it.
        served_us: The time of the first acknowledged write or, without a workload, of the first leader.
        written_us: The time of the latest one.
    """

    def __init__(self, setup: ProgramSetup, *, can_fail_over: bool) -> None:
        self._setup = setup
        self._is_adaptive = bool(setup.duration_max_us)
        self._can_fail_over = can_fail_over
        self._may_wait = self._is_adaptive and can_fail_over
        self.written_us: Micros = 0
        self._admitted_us: Micros = 0
        self._rejoined_us: Micros = 0
        self.has_roles = False
        self.has_elections = False
        self.startup_us: Micros = 0
        self.held_us: Micros | None = None
        self.served_us: Micros | None = None
        self.failovers_us: list[Micros] = []
        self.end_us = setup.duration_us

    def record_service(self, now_us: Micros) -> None:
        self.written_us = now_us
        if self.served_us is None:
            self.served_us = now_us

    def record_failover(self, duration_us: Micros, now_us: Micros) -> None:
        self.failovers_us.append(duration_us)
        self.has_elections = True
        if self._may_wait and min(self.failovers_us) >= SLOW_US and len(self.failovers_us) <= _FAILOVERS_WANTED:
            self.await_rejoin(now_us)

    def await_rejoin(self, now_us: Micros) -> None:
        self._rejoined_us = now_us + _REJOIN_US

    def give_up(self) -> None:
        """Wait for no further failover."""
        self._may_wait = False

    @property
    def lacks_service(self) -> bool:
        return self._is_adaptive and self.served_us is None and (bool(self._setup.operations) or self.has_roles)

    @property
    def _start_us(self) -> Micros:
        return self._setup.service_timeout_us if self.lacks_service else self.served_us or 0

    @property
    def _usual_end_us(self) -> Micros:
        return self._setup.duration_us + (self._start_us if self._start_us >= SLOW_US else 0)

    @property
    def patience_us(self) -> Micros:
        """How long to wait for one failover. The slowest election so far may be repeated after split votes."""
        slowest_us = max([self.startup_us + self._start_us, *self.failovers_us])
        return min(max(_PATIENCE_MIN_US, 3 * slowest_us), FAILOVER_MAX_US)

    @property
    def wants_failover(self) -> bool:
        if not self._may_wait or self.lacks_service:
            return False
        if self.failovers_us:
            return len(self.failovers_us) < _FAILOVERS_WANTED and min(self.failovers_us) >= SLOW_US
        # Computing takes no virtual time, so a slow start means a long timeout.
        is_slow = self.startup_us + self._start_us >= SLOW_US
        return self.has_elections or is_slow or self._setup.seed % _PATIENT_SEED_INTERVAL == 0

    def limit_hold_us(self, now_us: Micros) -> Micros:
        return self.patience_us if self._is_adaptive else self.end_us - now_us + MS

    def admits_fault(self, now_us: Micros) -> bool:
        return not self.lacks_service or now_us >= self._start_us

    def admit_operation(self, now_us: Micros) -> bool:
        waiting_since_us = min(self.written_us, self.held_us or now_us)
        is_waiting = self._is_adaptive and now_us - waiting_since_us > SLOW_US
        if is_waiting and now_us < self._admitted_us + _WAITING_INTERVAL_US:
            return False
        self._admitted_us = now_us
        return True

    def extend(self, now_us: Micros) -> bool:
        """Move `end_us` on by a second if the run should continue, and return whether it should."""
        if now_us >= self._setup.duration_max_us:
            return False
        if now_us >= max(self._usual_end_us, self._rejoined_us) and not self.wants_failover:
            return False
        self.end_us = now_us + SECOND
        return True

    def list_extensions(self) -> tuple[Extension, ...]:
        extensions = []
        if min(self.end_us, self._usual_end_us) > self._setup.duration_us:
            extensions.append(Extension.NO_SERVICE if self.lacks_service else Extension.SLOW_START)
        if self._can_fail_over and self.end_us >= self._usual_end_us + SECOND:  # or else it was for a long pause
            extensions.append(Extension.SLOW_FAILOVER if self.failovers_us else Extension.NO_FAILOVER)
        return tuple(extensions)
