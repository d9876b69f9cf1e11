"""`Ending`: the last steps of an application's run, from the end of the faults to its result."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.server_file.model import Server
from cluster.telemetry.applications.activity import Baseline
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.exits import ExitPolicy
from cluster.user_systems.application.faults import AFTERMATH_US, FaultHistory
from cluster.user_systems.application.habits import Key, count_successes, learn_habits, list_silent_workers
from cluster.user_systems.application.observation import WINDOW_US, RecoveryObservation
from cluster.user_systems.application.recovery import WAIT_MAX_US
from cluster.user_systems.application.restarts import RestartTest
from cluster.user_systems.application.runtime import Runtime, Wait
from cluster.user_systems.protocol.control import Problem, ProblemKind

# The harm of a fault often follows its end: a resumed worker writes, or a driver retries. Drivers run so much longer.
SETTLE_US: Final[Micros] = 2 * SECOND
_STOP_US: Final[Micros] = 60 * SECOND  # a driver that ignores its stop signal is killed well before this


class Ending:
    """Perform each `Wait` of `list_steps`, run the checks, and then perform `list_last_steps`.

    A control run performs only `list_control_steps`.

    Attributes:
        broken_driver: Describes a driver that fails every time, or is "".
        control: The result of a control run.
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
        self._observation: RecoveryObservation | None = None
        self.broken_driver = ""
        self.control: Baseline | None = None

    @property
    def notes(self) -> list[str]:
        return self._observation.notes if self._observation else []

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
            self._observation = RecoveryObservation(self._servers, self._faults, self._exits, self._options, runtime)
            yield from self._observation.list_steps()
            yield from self._try_failing_drivers(runtime)
        for driver in list_unfinished():
            runtime.report(self._describe_unfinished(driver))
        runtime.stop_drivers()
        if not is_old_repro:
            yield Wait(_STOP_US, have_drivers_exited)
        yield Wait(self._ready_timeout_us, runtime.are_ready)

    def list_last_steps(self, *, is_violated: bool) -> Iterator[Wait]:
        if self._observation:
            yield from self._observation.list_last_steps(is_violated=is_violated)

    def list_control_steps(self, runtime: Runtime, goal: Counter[Key]) -> Iterator[Wait]:
        """Learn the habits. A worker that stops even without faults keeps its habit if work was waiting for it.

        `goal` has the successes of the other run. With fewer, this one could stop short of a quota.
        """
        earlier = work = runtime.read_work()
        for _ in range(WAIT_MAX_US // WINDOW_US):
            earlier = work
            yield Wait(WINDOW_US)
            work = runtime.read_work()
            missing = goal - count_successes(earlier)
            progress = count_successes(work) - count_successes(earlier)
            if not missing & progress:
                break
        finished = self._exits.list_ended_tables()
        learned = learn_habits(self._servers, work, runtime.now_us(), finished, earlier)
        silent = list_silent_workers(self._servers, work, runtime.now_us())
        silent = [habit for habit in silent if habit.caller not in finished]
        test = RestartTest(self._servers, [habit.caller for habit in silent], runtime)
        self._exits.is_over = True
        yield from test.list_steps(self._ready_timeout_us)
        suspects = [habit for habit in silent if test.has_written_anew(habit.caller)]
        self.control = replace(learned, habits=(*learned.habits, *suspects))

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
