"""`ExitPolicy`: decides whether a program's own exit fails the run, finishes the program, or restarts it.

These rules apply to every server file. An application only adds those for its drivers and its dependent servers.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Literal, NamedTuple

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros, NodeId
from cluster.server_file.model import Server
from cluster.telemetry.events import ProcessChanged, UnexpectedExit
from cluster.telemetry.specs import UserNodeOptions
from cluster.text.phrases import format_count
from cluster.user_systems.application.faults import FaultHistory

RESTART_DELAY_US: Final[Micros] = SECOND
SUITE_STOP_REASON: Final = "stopped at the fault"  # a suite's clean-up would delete what the checks must see
_SHELL_SIGNAL_CODES = range(129, 160)  # a wrapper script exits with 128 plus the signal that killed the server
# As in systemd, five exits are a crash loop. The period is longer, so that it also covers a slow start.
_LOOP_EXITS = 5
_LOOP_PERIOD_S = 60
_DRIVER_FAILURES_MIN = 2  # one can be a race with a server's start
_LIFE_MARGIN_US: Micros = 2 * SECOND  # by which one run of a test suite can be slower than the others


class ExitDecision(NamedTuple):
    """`hint` says how to allow an exit that fails the run, and may be empty."""

    action: Literal["fail", "finish", "restart"]
    hint: str = ""


@dataclass(slots=True)
class _Driver:
    """The processes of one driver. A *life* lasts from a start to an exit."""

    name: str
    epoch: int = 0
    started_us: Micros = 0
    is_running: bool = False
    has_succeeded: bool = False
    failures: int = 0
    longest_life_us: Micros = 0  # of those that failed
    calm_failure: UnexpectedExit | None = None  # the end of a life that no fault came near
    calm_life_us: Micros = 0

    @property
    def is_proven_broken(self) -> bool:
        return self.calm_failure is not None and self.failures >= _DRIVER_FAILURES_MIN


class ExitPolicy:
    """Call `record_process` with each change of a process, and `decide` for each exit that faultline did not cause.

    Attributes:
        is_recovering: Set while a run waits for its requests to succeed again. The last fault then explains any error.
        is_over: Set once only a test of a silent worker remains. Its restart can make any program exit.
    """

    def __init__(
        self, servers: Sequence[Server], faults: FaultHistory, options: UserNodeOptions, *, is_application: bool
    ) -> None:
        self._servers = {server.node: server for server in servers}
        self._faults = faults
        self._is_application = is_application
        self._options = options
        self.is_recovering = False
        self.is_over = False
        self._drivers = {server.node: _Driver(server.name) for server in servers if server.is_driver}
        self._ended: dict[NodeId, str] = {}  # why each program stays down: "fail" or "finish"
        self._supervised = Counter[str]()  # the exits that only a fault excuses, by the server's name
        self._early_drivers: list[str] = []
        self._counts = Counter[tuple[str, str]]()  # the allowed exits, by the server's name and its `on_exit`
        self._unprovoked_us = defaultdict[NodeId, list[Micros]](list)  # the exits that no fault explains

    def record_process(self, event: ProcessChanged) -> None:
        if event.state == "down":
            return
        self._ended.pop(event.node, None)
        driver = self._drivers.get(event.node)
        if driver and event.epoch != driver.epoch:
            driver.epoch = event.epoch
            driver.started_us = event.at_us
            driver.is_running = True

    def is_outside_fault(self, exit: UnexpectedExit) -> bool:
        """Return whether an exit in real time is just another fault, such as a user's `kill -9` of a server."""
        if exit.crashed or not exit.signal:
            return False
        # Nothing restarts a driver that its watchdog has killed, so the work would end in silence.
        return exit.process not in self._drivers or exit.process in self._faults.action_targets

    def decide(self, exit: UnexpectedExit, *, has_stack_trace: bool) -> ExitDecision:
        server = self._servers.get(exit.process)
        if self.is_over:
            decision = ExitDecision("finish")
        elif server is None or exit.exit_code is None or exit.exit_code in _SHELL_SIGNAL_CODES:
            decision = ExitDecision("fail")
        elif server.is_driver:
            decision = self._decide_for_driver(server, exit)
        else:
            decision = self._decide_for_server(server, exit, has_stack_trace=has_stack_trace)
        if decision.action != "restart":
            self._ended[exit.process] = decision.action
        return decision

    def _has_recent_fault(self, at_us: Micros) -> bool:
        return self.is_recovering or self._faults.is_recent(at_us)

    def _decide_for_server(self, server: Server, exit: UnexpectedExit, *, has_stack_trace: bool) -> ExitDecision:
        code = exit.exit_code
        is_supervised = self._is_application and server.depends_on  # it leaves a lost connection to its supervisor
        if code and is_supervised and self._has_recent_fault(exit.at_us):
            self._supervised[server.name] += 1
            return ExitDecision("restart")
        if code and has_stack_trace:
            return ExitDecision("fail")
        if server.on_exit == "fail":
            values = '"restart"' if code or server.client else '"restart" or "finish"'
            return ExitDecision("fail", f"if it may exit, set on_exit = {values} in [{server.table}]")
        if server.on_exit == "finish" and code:
            return ExitDecision("fail", 'only the status 0 counts for on_exit = "finish"')
        return self._allow(server, exit)

    def _decide_for_driver(self, server: Server, exit: UnexpectedExit) -> ExitDecision:
        """A driver's error may be a failed assertion, so no fault excuses it, except in a cell."""
        if server.has_reached_time_limit(exit.exit_code) and self._options.has_refined_recovery:
            exit = replace(exit, exit_code=0)
        self._end_life(self._drivers[server.node], exit)
        if self._options.is_cell and self._faults.has_begun and exit.exit_code:
            if server.is_suite or not self._options.restarts_drivers:  # a suite was about to be killed
                return ExitDecision("finish")
            self._supervised[server.name] += 1
            return ExitDecision("restart")
        if server.is_finished_by(exit.exit_code):
            if not self._faults.has_begun:
                self._early_drivers.append(server.name)
            return ExitDecision("finish")
        if not exit.exit_code:  # it can do one task after another, like curl
            return ExitDecision("restart")
        if server.on_exit == "restart":
            return self._allow(server, exit)
        if self._has_recent_fault(exit.at_us):
            advice = 'a driver must handle the errors that faults cause, or have on_exit = "restart"'
            return ExitDecision("fail", advice)
        return ExitDecision("fail")

    def _allow(self, server: Server, exit: UnexpectedExit) -> ExitDecision:
        # A correct server may exit at every start for as long as a fault keeps it from its peers.
        if not self._has_recent_fault(exit.at_us):
            times_us = self._unprovoked_us[server.node]
            times_us.append(self._faults.to_lab_us(exit.at_us))
            if len(times_us) >= _LOOP_EXITS and times_us[-1] - times_us[-_LOOP_EXITS] < _LOOP_PERIOD_S * SECOND:
                hint = f"{_LOOP_EXITS} exits within {_LOOP_PERIOD_S} s without a fault are a crash loop"
                return ExitDecision("fail", hint)
        self._counts[server.name, server.on_exit] += 1
        return ExitDecision("finish" if server.is_finished_by(exit.exit_code) else "restart")

    # ---- drivers that fail every time -------------------------------------------------------------------------------

    def _end_life(self, driver: _Driver, exit: UnexpectedExit) -> None:
        driver.is_running = False
        if not exit.exit_code:
            driver.has_succeeded = True
            return
        driver.failures += 1
        life_us = self._measure_life_us(driver, exit.at_us)
        driver.longest_life_us = max(driver.longest_life_us, life_us)
        if not self._has_recent_fault(driver.started_us):  # a suite reports at its end what a fault did at its start
            driver.calm_failure = exit
            driver.calm_life_us = life_us
        elif life_us > driver.calm_life_us + _LIFE_MARGIN_US:  # it has got past that error
            driver.calm_failure = None

    def _measure_life_us(self, driver: _Driver, now_us: Micros) -> Micros:
        return self._faults.to_lab_us(now_us) - self._faults.to_lab_us(driver.started_us)

    def _list_failing(self, now_us: Micros) -> list[_Driver]:
        failing = []
        for node, driver in self._drivers.items():
            if driver.has_succeeded or not driver.failures or node in self._ended:
                continue
            # An endless loop never succeeds either, but it keeps running once the faults have ended.
            life_us = self._measure_life_us(driver, now_us) if driver.is_running else 0
            if life_us <= driver.longest_life_us + _LIFE_MARGIN_US:
                failing.append(driver)
        return failing

    def has_doubtful_driver(self, now_us: Micros) -> bool:
        """Return whether a driver has failed every time so far, but perhaps only because of the faults."""
        return not all(driver.is_proven_broken for driver in self._list_failing(now_us))

    def describe_broken_driver(self, now_us: Micros) -> str:
        """Describe a driver that fails every time, even without a fault, or return ""."""
        for driver in self._list_failing(now_us):
            if driver.is_proven_broken and (exit := driver.calm_failure):
                last_words = exit.log_tail[-1] if exit.log_tail else f"it exited with {exit.exit_code}"
                return f"{driver.name} failed all {driver.failures} times, even without a fault: {last_words}"
        return ""

    # ---- results ----------------------------------------------------------------------------------------------------

    def has_finished(self, node: NodeId) -> bool:
        return self._ended.get(node) == "finish"

    def list_ended_tables(self) -> set[str]:
        """Return the tables that send no more requests."""
        running = {server.group for node, server in self._servers.items() if node not in self._ended}
        return {server.group for server in self._servers.values()} - running

    def list_notes(self) -> list[str]:
        notes = []
        for name, count in self._supervised.items():
            notes.append(f"{name} exited during or just after a fault {format_count(count, 'time')}, and was restarted")
        if self._faults.has_begun:
            lack = "so no fault affected its requests"
            notes += [f"{name} finished before the first fault, {lack}" for name in self._early_drivers]
        for (name, on_exit), count in self._counts.items():
            notes.append(f'{name} exited on its own {format_count(count, "time")}, which on_exit = "{on_exit}" allows')
        return notes
