"""`Recovery`: decides whether a stalled kind of request is dead, or whether it is worth waiting longer.

A kind is *dead* if its requests have kept failing for as long as a correct application may take to recover. To fail
means a 5xx status, no response or no connection. A refusal, such as 409, shows that the application is alive.
"""

from collections.abc import Container, Iterable
from typing import Final, NamedTuple

from cluster.core.types import SECOND, Micros
from cluster.telemetry.applications.work import StalledKind
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.protocol.control import Problem, ProblemKind

# A correct service can need several rounds of backoff to recover, but not this long.
RECOVERY_MAX_US: Final[Micros] = 60 * SECOND
# A circuit breaker, a backoff or a queue's redelivery can take five minutes. In real time, that is too long to wait.
SIMULATED_RECOVERY_US: Final[Micros] = 600 * SECOND
WAIT_MAX_US: Final[Micros] = 3_600 * SECOND
_READY_TIMEOUTS: Final = 3  # a restart, an election and a replay of the log can each take as long as the first start
_FAILURES_MIN: Final = 2  # one can be the stale connection that any pool finds after a fault
_RETRY_US: Final[Micros] = 6 * SECOND  # a caller that retries at all usually does so within 5 s at first
TIMEOUT_US: Final[Micros] = 32 * SECOND  # a caller that has a timeout at all usually has one of up to 30 s
# A correct system may need an operator after these. After a wrong clock, a lease can stay valid for any time.
_LASTING_FAULTS: Final = {
    "action": "an action",
    "wipe": "a wipe",
    "disk": "a disk fault",
    "skew": "a clock fault",
    "drift": "a clock fault",
    "corrupt": "corrupted messages",
}


def allow_recovery_us(ready_timeout_us: Micros, fault_us: Micros) -> Micros:
    """Return how long a correct system may take to recover. With backoff, a retry can wait as long as the fault."""
    return max(RECOVERY_MAX_US, _READY_TIMEOUTS * ready_timeout_us) + fault_us


def choose_time_to_recover_us(options: UserNodeOptions, fault_us: Micros) -> Micros:
    """Return how long a run waits for recovery. `fault_us` is the length of its longest fault."""
    usual_us = max(allow_recovery_us(options.init_timeout_us, fault_us), options.recovery_min_us)
    return options.time_to_recover_us or usual_us


def format_wait(wait_us: Micros) -> str:
    """Round down, so that runs which have waited about as long share one sentence."""
    seconds = wait_us // SECOND
    if seconds >= 300:
        return f"{seconds // 60} min"
    return f"{seconds - seconds % 10 if seconds >= 10 else seconds} s"


def find_lasting_fault(faults: FaultHistory) -> str:
    """Name a fault after which an outage proves nothing, or return ""."""
    return next((name for verb, name in _LASTING_FAULTS.items() if verb in faults.verbs), "")


class Doubt(NamedTuple):
    """Why recovery was not seen, and what would settle it."""

    text: str = ""
    remedy: str = ""


class Recovery:
    """Judges the `stalled` kinds at `now_us`, when all faults have ended. The tables in `finished` have exited."""

    def __init__(
        self,
        stalled: Iterable[StalledKind],
        faults: FaultHistory,
        now_us: Micros,
        allowed_us: Micros,
        finished: Container[str],
    ) -> None:
        self._faults = faults
        self._finished = finished
        self._waited_us = self._since_healed_us(now_us)
        self._allowed_us = allowed_us
        self._stalled = sorted(stalled, key=_rank)

    def _since_healed_us(self, at_us: Micros) -> Micros:
        return max(0, self._faults.to_lab_us(at_us) - self._faults.healed_us)

    def explain_wait(self) -> str:
        """Return why the run must wait longer, or "" if it can end."""
        undecided = next(filter(self._is_undecided, self._stalled), None)
        remaining_us = self._allowed_us - self._waited_us
        if undecided is None or remaining_us <= 0:
            return ""
        return f"waiting up to {remaining_us / SECOND:.0f} s for {undecided.kind.describe()} to work again"

    def _is_undecided(self, stalled: StalledKind) -> bool:
        """Return whether its caller is probably still trying, and has had no answer."""
        if stalled.refusals or stalled.is_polling or stalled.kind.caller in self._finished:
            return False
        if stalled.waiting_since_us and self._waited_us < self._since_healed_us(stalled.waiting_since_us) + TIMEOUT_US:
            return True
        if not stalled.failed_us:
            return False
        # With exponential backoff, each pause is about as long as all earlier ones together.
        retry_us = 2 * self._since_healed_us(stalled.failed_us) + _RETRY_US
        return self._waited_us < retry_us

    def _is_dead(self, stalled: StalledKind) -> bool:
        if stalled.refusals or stalled.is_polling or stalled.failures < _FAILURES_MIN:
            return False
        last_failure_us = self._since_healed_us(stalled.failed_us)
        return last_failure_us >= self._allowed_us or self._is_undecided(stalled)

    def find_outage(self) -> Problem | None:
        """Return the violation of the `recovery` check, if a kind is dead."""
        dead = next(filter(self._is_dead, self._stalled), None)
        if dead is None or self._waited_us < self._allowed_us:
            return None
        text = f"{dead.kind.describe()} only failed in the {self._waited_us // SECOND} s after the last fault"
        return Problem(dead.nodes[1], ProblemKind.DEAD, f"{text}: {dead.error}", detail=ViolationDetail(stalled=dead))

    def describe_unproven(self) -> Doubt:
        """Describe a driver's requests that have not succeeded again, although it did not try for long enough."""
        for stalled in self._stalled:
            kind = stalled.kind
            if not kind.is_from_driver or not kind.is_work or stalled.is_polling:
                continue
            if stalled.waiting_since_us:
                advice = f"give {kind.caller} a timeout of up to 30 s, so that a hang fails the run"
                return Doubt(f"{kind.describe()} has had no response since the last fault", advice)
            if stalled.failures >= _FAILURES_MIN and not stalled.refusals:
                advice = f"to see whether it recovers, let {kind.caller} keep trying"
                return Doubt(f"{kind.describe()} did not succeed again after the last fault ({stalled.error})", advice)
        return Doubt()


def _rank(stalled: StalledKind) -> tuple[bool, bool, int]:
    """A driver's real requests come first, because users would notice those."""
    kind = stalled.kind
    return not kind.is_work, not kind.is_from_driver, -kind.succeeded
