"""`Ending`: the last steps of an application's run, from the end of the faults to the last run of the checks."""

from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.server_file.model import Server
from cluster.telemetry.applications.activity import Baseline
from cluster.telemetry.applications.work import Work
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.exits import ExitPolicy
from cluster.user_systems.application.faults import AFTERMATH_US, FaultHistory
from cluster.user_systems.application.habits import Comparison
from cluster.user_systems.application.recovery import Recovery
from cluster.user_systems.protocol.control import Problem, ProblemKind

# The harm of a fault often follows its end: a resumed worker writes, or a driver retries. Drivers run so much longer.
SETTLE_US: Final[Micros] = 2 * SECOND
_POLL_US: Final[Micros] = 500 * MS  # in real time, the counts arrive no more often
_STOP_US: Final[Micros] = 60 * SECOND  # a driver that ignores its stop signal is killed well before this


class Wait(NamedTuple):
    """Let the programs run for `timeout_us`, or `until` a condition holds. `reason` explains an unusual wait."""

    timeout_us: Micros
    until: Callable[[], bool] = lambda: False
    reason: str = ""


class Runtime(NamedTuple):
    """What real time and simulation each provide. `are_ready` ignores the programs that stay down."""

    now_us: Callable[[], Micros]
    are_ready: Callable[[], bool]
    is_running: Callable[[NodeId], bool]
    stays_down: Callable[[NodeId], bool]
    stop_drivers: Callable[[], None]
    read_work: Callable[[], Work]
    report: Callable[[Problem], None]


class Ending:
    """Perform each `Wait` of `list_steps`, and then run the checks.

    Attributes:
        notes, doubt: See `Recovery`.
        change, dropped: See `Work`.
        broken_driver: Describes a driver that fails every time, or is "".
    """

    def __init__(
        self, servers: Sequence[Server], faults: FaultHistory, exits: ExitPolicy, options: UserNodeOptions
    ) -> None:
        self._servers = servers
        self._drivers = [server for server in servers if server.is_driver]
        self._faults = faults
        self._exits = exits
        self._options = options
        self._ready_timeout_us = options.init_timeout_us
        self.notes: list[str] = []
        self.doubt = ""
        self.change = ""
        self.dropped: tuple[str, ...] = ()
        self.broken_driver = ""

    def list_steps(self, runtime: Runtime, *, is_old_repro: bool = False) -> Iterator[Wait]:
        """A repro up to format 12 must not wait any longer than it did."""

        def list_unfinished() -> list[Server]:
            return [each for each in self._drivers if each.is_awaited and runtime.is_running(each.node)]

        def have_drivers_exited() -> bool:
            return not any(runtime.is_running(each.node) for each in self._drivers)

        yield Wait(self._ready_timeout_us, runtime.are_ready)
        yield Wait(SETTLE_US)
        yield Wait(self._ready_timeout_us, lambda: not list_unfinished())
        if not is_old_repro:
            yield from self._await_requests(runtime)
            yield from self._try_failing_drivers(runtime)
        for driver in list_unfinished():
            runtime.report(self._describe_unfinished(driver))
        runtime.stop_drivers()
        if not is_old_repro:
            yield Wait(_STOP_US, have_drivers_exited)
        yield Wait(self._ready_timeout_us, runtime.are_ready)

    def _await_requests(self, runtime: Runtime) -> Iterator[Wait]:
        """Keep the drivers running until each stalled kind of request works again, is given up, or is dead.

        A cell also waits until the application works as it did in the baseline.
        """
        self._exits.is_recovering = True
        first_reason = ""  # a reason that counted down would make an event of each poll
        while True:
            work = runtime.read_work()
            recovery = self._assess(runtime, work)
            comparison = self._compare(runtime, work)
            reason = recovery.explain_wait() or self._explain_comparing(runtime, recovery, comparison)
            if not reason:
                break
            first_reason = first_reason or reason
            yield Wait(_POLL_US, reason=first_reason)
        self._exits.is_recovering = False
        if problem := recovery.find_problem():
            runtime.report(problem)
            return
        self.notes = recovery.list_notes()
        self.doubt = recovery.describe_doubt()
        if change := comparison.find_change():
            self.change = change.text
        else:
            self.dropped = tuple(habit.describe() for habit in comparison.list_dropped())

    def _assess(self, runtime: Runtime, work: Work) -> Recovery:
        return Recovery(
            work,
            self._faults,
            runtime.now_us(),
            self._options,
            finished=self._exits.list_ended_tables(),
            stopped=self._find_stopped(runtime, work),
        )

    @property
    def _baseline(self) -> Baseline:
        """A cell whose fault has never struck needs no comparison."""
        return (self._faults.has_begun and self._options.baseline) or Baseline()

    def _compare(self, runtime: Runtime, work: Work) -> Comparison:
        return Comparison(self._baseline, work, self._faults, runtime.now_us(), self._exits.list_ended_tables())

    def _explain_comparing(self, runtime: Runtime, recovery: Recovery, comparison: Comparison) -> str:
        """Return why a cell must go on, or "". An application that recovers at the last moment still gets its trial."""
        trial_us = self._baseline.trial_us
        if recovery.find_problem() or recovery.remaining_us + trial_us <= 0:
            return ""
        change = comparison.find_change()
        is_on_trial = self._faults.to_lab_us(runtime.now_us()) < self._faults.healed_us + trial_us
        if change:
            must_wait = not change.is_final
        else:
            must_wait = bool(trial_us) and (is_on_trial or comparison.may_resume_dropped)
        return "waiting for the application to work as it did without faults" if must_wait else ""

    def _find_stopped(self, runtime: Runtime, work: Work) -> str:
        """Name a program that stays down, although requests may need it."""
        called = {kind.target for kind in work.kinds}
        for server in self._servers:
            may_end = server.is_driver or self._exits.has_finished(server.node)
            # A driver can be called too, as for a webhook.
            is_called = server.group in called if self._options.has_refined_recovery else server.ports
            is_unneeded = may_end and not is_called
            if not is_unneeded and not server.is_attached and runtime.stays_down(server.node):
                return server.name
        return ""

    def _try_failing_drivers(self, runtime: Runtime) -> Iterator[Wait]:
        """Give a driver that has failed every time a try without any fault. A random run seldom has room for one."""
        timeout_us = AFTERMATH_US + self._ready_timeout_us
        reason = f"waiting up to {timeout_us // SECOND} s to see whether a failed driver works without faults"
        yield Wait(timeout_us, lambda: not self._exits.has_doubtful_driver(runtime.now_us()), reason)
        self.broken_driver = self._exits.describe_broken_driver(runtime.now_us())

    def _describe_unfinished(self, driver: Server) -> Problem:
        timeout_s = self._ready_timeout_us / SECOND
        text = f"{driver.name} was stopped, because it did not finish within {timeout_s:g} s (ready_timeout)"
        return Problem(driver.node, ProblemKind.WARNING, text, code="unfinished driver")
