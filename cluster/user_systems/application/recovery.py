"""`Recovery`: decides whether a stalled kind of request is dead, or whether it is worth waiting longer.

A kind is *dead* if its requests have kept failing for as long as a correct application may take to recover. To fail
means a 5xx status, no response or no connection. A refusal, such as 409, shows that the application is alive.
"""

from collections.abc import Callable
from typing import Final

from cluster.core.types import SECOND, Micros
from cluster.telemetry.applications.work import FailingKind, StalledKind, Work
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.specs import UserNodeOptions
from cluster.text.phrases import format_count
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.application.kinds import RECURRING_MIN
from cluster.user_systems.protocol.control import Problem, ProblemKind

# A correct service can need several rounds of backoff to recover, but not this long.
RECOVERY_MAX_US: Final[Micros] = 60 * SECOND
# A circuit breaker, a backoff or a queue's redelivery can take five minutes. In real time, few users would wait so long.
SIMULATED_RECOVERY_US: Final[Micros] = 600 * SECOND
WAIT_MAX_US: Final[Micros] = 3_600 * SECOND
_READY_TIMEOUTS: Final = 3  # a restart, an election and a replay of the log can each take as long as the first start
_FAILURES_MIN: Final = 2  # one can be the stale connection that any pool finds after a fault
_RETRY_US: Final[Micros] = 6 * SECOND  # a caller that retries at all usually does so within 5 s at first
_TIMEOUT_US: Final[Micros] = 32 * SECOND  # a caller that has a timeout at all usually has one of up to 30 s
_WORKER_RECURRING_MIN: Final = 10  # a library repeats its first requests after each of a run's restarts
_MISSED_INTERVALS: Final = 3  # after which a kind is no longer just rare
# A correct application may need an operator after these. After a wrong clock, a lease can stay valid for any time.
_LASTING_FAULTS: Final = {
    "action": "an action",
    "wipe": "a wipe",
    "disk": "a disk fault",
    "skew": "a clock fault",
    "drift": "a clock fault",
}


def allow_recovery_us(ready_timeout_us: Micros, fault_us: Micros) -> Micros:
    """Return how long a correct system may take to recover. With backoff, a retry can wait as long as the fault."""
    return max(RECOVERY_MAX_US, _READY_TIMEOUTS * ready_timeout_us) + fault_us


def choose_time_to_recover_us(options: UserNodeOptions, fault_us: Micros) -> Micros:
    """Return how long a run with these options waits for recovery, after faults of which the longest took `fault_us`."""
    usual_us = max(allow_recovery_us(options.init_timeout_us, fault_us), options.recovery_min_us)
    return options.time_to_recover_us or usual_us


class Recovery:
    """Judges the `work` up to `now_us`, when all faults have ended.

    `finished` has the tables whose programs have all finished, and `stopped` names a server that stays down, or is "".
    """

    def __init__(
        self,
        work: Work,
        faults: FaultHistory,
        now_us: Micros,
        options: UserNodeOptions,
        *,
        finished: set[str],
        stopped: str,
    ) -> None:
        self._faults = faults
        self._finished = finished
        self._waited_us = self._since_healed_us(now_us)
        self._allowed_us = choose_time_to_recover_us(options, faults.longest_us)
        self._excuse = self._find_excuse(stopped)
        self._stalled = sorted(work.stalled, key=_rank)
        # As when one of two replicas is broken. A correct server can also shed load, so this only gets a note.
        # A cell has the better test: whether the failures end.
        relapsing = [kind for kind in work.kinds if kind.is_from_driver and kind.relapses >= RECURRING_MIN]
        self._relapsing = [] if options.baseline else relapsing
        # As when a server breaks before any fault, or soon after it has recovered. This also only gets a note.
        stalled_kinds = [each.kind for each in work.stalled]
        self._failing = sorted((each for each in work.failing if each.kind not in stalled_kinds), key=_rank)

    def _since_healed_us(self, at_us: Micros) -> Micros:
        return max(0, self._faults.to_lab_us(at_us) - self._faults.healed_us)

    def _find_excuse(self, stopped: str) -> str:
        for verb, name in _LASTING_FAULTS.items():
            if verb in self._faults.verbs:
                return name
        if stopped:
            return f"the exit of {stopped}"
        return "so long a fault or `ready_timeout`" if self._allowed_us > WAIT_MAX_US else ""

    @property
    def remaining_us(self) -> Micros:
        """How much longer the application may take to recover. It is negative once that time has passed."""
        return self._allowed_us - self._waited_us

    def explain_wait(self) -> str:
        """Return why the run must wait longer, or "" if it can end."""
        undecided = next(filter(self._is_undecided, self._stalled), None)
        if undecided is None or self._excuse or self.remaining_us <= 0:
            return ""
        return f"waiting up to {self.remaining_us / SECOND:.0f} s for {undecided.kind.describe()} to succeed again"

    def _is_undecided(self, stalled: StalledKind) -> bool:
        """Return whether its caller is probably still trying, and has had no answer."""
        if stalled.refusals or stalled.is_polling or stalled.kind.caller in self._finished:
            return False
        if stalled.waiting_since_us and self._waited_us < self._since_healed_us(stalled.waiting_since_us) + _TIMEOUT_US:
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

    def find_problem(self) -> Problem | None:
        """Return the violation of the `recovery` check, if any. Call it once the run can end."""
        dead = next(filter(self._is_dead, self._stalled), None)
        if dead is None or self._excuse or self._waited_us < self._allowed_us:
            return None
        text = f"{dead.kind.describe()} only failed {self._describe_wait()}: {dead.error}"
        return Problem(dead.nodes[1], ProblemKind.DEAD, text, detail=ViolationDetail(stalled=dead))

    def list_notes(self) -> list[str]:
        """Describe the first kind of request with each symptom that is too weak for a violation."""
        symptoms: dict[Callable[[str, StalledKind], str], list[StalledKind]] = {}
        for stalled in self._stalled:
            if describe := self._find_symptom(stalled):
                symptoms.setdefault(describe, []).append(stalled)
        notes = [describe(_name(group), group[0]) for describe, group in symptoms.items()]
        for failing in self._failing[:1]:
            failures = f"its last {failing.failures:,} requests failed ({failing.error})"
            notes.append(f"{failing.kind.describe()} worked at first, but {failures}")
        for kind in self._relapsing[:1]:
            counts = f"succeeded {format_count(kind.after, 'time')} {self._describe_wait()}"
            notes.append(
                f"recovery may be only partial: {kind.describe()} {counts}, and failed at least {kind.relapses:,} times"
            )
        return notes

    def _find_symptom(self, stalled: StalledKind) -> Callable[[str, StalledKind], str] | None:
        if stalled.is_polling:
            return self._describe_long_poll if stalled.poll_timeouts else None
        if _has_only_errors(stalled):
            return self._describe_errors
        if stalled.waiting_since_us:
            return self._describe_hang
        return self._describe_silence if self._is_overdue(stalled) else None

    def _describe_long_poll(self, name: str, _: StalledKind) -> str:
        return f"there were only timeouts for {name} {self._describe_wait()}; unless that is a long poll, it hangs"

    def _describe_errors(self, name: str, stalled: StalledKind) -> str:
        reason = self._explain_pass(stalled)
        return f"there were only errors for {name} {self._describe_wait()} ({stalled.error}); {reason}"

    def _describe_hang(self, name: str, _: StalledKind) -> str:
        advice = "unless that is a long poll, give the caller a timeout of up to 30 s, so that a hang fails the run"
        return f"there was still no response to {name} {self._describe_wait()}; {advice}"

    def _describe_silence(self, name: str, stalled: StalledKind) -> str:
        caller = stalled.kind.caller
        cause = f"{caller} has ended" if caller in self._finished else f"check that {caller} is not stuck"
        return f"no recovery was seen for {name}: no longer sent {self._describe_wait()}; {cause}"

    def describe_doubt(self) -> str:
        """Return what a plain PASS would hide: that a driver has tried in vain, although nothing is proven."""
        for stalled in self._stalled:
            has_tried = _has_only_errors(stalled) or stalled.waiting_since_us or stalled.poll_timeouts
            if has_tried and stalled.kind.is_from_driver:
                return f"`{stalled.kind.shape}` did not succeed again after the faults"
        for failing in self._failing:
            if failing.kind.is_from_driver:
                return f"the last `{failing.kind.shape}` requests to {failing.kind.target} all failed"
        if self._relapsing:
            return f"`{self._relapsing[0].shape}` still failed at times, long after the faults"
        return ""

    def _is_overdue(self, stalled: StalledKind) -> bool:
        kind = stalled.kind
        recurring_min = RECURRING_MIN if kind.is_from_driver else _WORKER_RECURRING_MIN
        if not kind.is_work or kind.succeeded < recurring_min:
            return False
        if kind.caller in self._finished and kind.before == kind.succeeded + kind.failed:
            return False  # `ExitPolicy` notes a driver that has finished before the first fault
        return self._waited_us > _MISSED_INTERVALS * stalled.interval_us

    def _explain_pass(self, stalled: StalledKind) -> str:
        if stalled.refusals and stalled.failures:
            total = stalled.refusals + stalled.failures
            return f"the recovery check passes only because {stalled.refusals:,} of the {total:,} were mere refusals"
        if stalled.refusals:
            return "a refusal can be correct, so the recovery check accepts it"
        if self._excuse:
            return f"even a correct application may stay down after {self._excuse}"
        return f"to test recovery, {stalled.kind.caller} must keep trying for {self._allowed_us // SECOND} s"

    def _describe_wait(self) -> str:
        return f"in the {self._waited_us // SECOND} s after the last fault"


def _has_only_errors(stalled: StalledKind) -> bool:
    return stalled.failures + stalled.refusals >= _FAILURES_MIN


def _rank(troubled: StalledKind | FailingKind) -> tuple[bool, bool, int]:
    """A driver's real requests come first, because users would notice those."""
    kind = troubled.kind
    return not kind.is_work, not kind.is_from_driver, -kind.succeeded


def _name(stalled: list[StalledKind]) -> str:
    first = stalled[0].kind.describe()
    return f"{first} (and {format_count(len(stalled) - 1, 'other kind')})" if stalled[1:] else first
