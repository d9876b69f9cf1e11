"""`ExitPolicy`: applies each server's `on_exit`, in real and in virtual time."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from typing import Final

from cluster.clock.lab_clock import LabClock
from cluster.core.types import SECOND, Micros, NodeId
from cluster.external.programs.crash_logs import ends_with_stack_trace
from cluster.server_file.model import Server
from cluster.telemetry.events import UnexpectedExit
from cluster.text.phrases import format_count

RESTART_DELAY_US: Final[Micros] = SECOND
_SHELL_SIGNAL_CODES = range(129, 160)  # a wrapper script exits with 128 plus the signal that killed the server
# As in systemd, five exits are a crash loop. The period is longer, so that it also covers a slow start.
_LOOP_EXITS = 5
_LOOP_PERIOD_S = 60


class ExitPolicy:
    """The caller sets `has_seen_fault` when the first fault begins."""

    def __init__(
        self, clock: LabClock, has_recent_fault: Callable[[Micros], bool], *, is_application: bool = False
    ) -> None:
        self._is_application = is_application
        self._supervised = Counter[str]()  # the exits that only a fault excuses, by the server's name
        self._early_drivers: list[str] = []
        self.has_seen_fault = False
        self._clock = clock
        self._has_recent_fault = has_recent_fault
        self._counts = Counter[tuple[str, str]]()  # the allowed exits, by the server's name and its `on_exit`
        self._unprovoked_us = defaultdict[NodeId, list[Micros]](list)  # the exits that no fault explains

    def explain_rejection(self, server: Server, exit: UnexpectedExit, log: Sequence[str]) -> str | None:
        """Count an exit that the file allows, and return None. For any other, return a hint, which may be empty.

        After an allowed exit, the caller restarts the server, unless `Server.is_finished_by` that exit.
        """
        code = exit.exit_code
        if code is None or code in _SHELL_SIGNAL_CODES:
            return ""
        # Applications leave a lost connection to their supervisor. A driver's error may be an assertion, so it counts.
        is_supervised = self._is_application and server.depends_on and not server.is_driver
        if is_supervised and code and self._has_recent_fault(exit.at_us):
            self._supervised[server.name] += 1
            return None
        if server.is_driver:
            return self._explain_driver_exit(server, exit)
        if code and ends_with_stack_trace(log):
            return ""
        if server.on_exit == "fail":
            values = '"restart"' if code or server.client else '"restart" or "finish"'
            return f"if it may exit, set on_exit = {values} in [{server.table}]"
        if server.on_exit == "finish" and code:
            return 'only the status 0 counts for on_exit = "finish"'
        return self._count_allowed(server, exit)

    def _explain_driver_exit(self, driver: Server, exit: UnexpectedExit) -> str | None:
        if not exit.exit_code:  # with on_exit = "restart", it can do one task after another, like curl
            if driver.is_finished_by(0) and not self.has_seen_fault:
                self._early_drivers.append(driver.name)
            return None
        if driver.on_exit == "restart":
            return self._count_allowed(driver, exit)
        advice = 'a driver must handle the errors that faults cause, or have on_exit = "restart"'
        return advice if self._has_recent_fault(exit.at_us) else ""

    def _count_allowed(self, server: Server, exit: UnexpectedExit) -> str | None:
        # A correct server may exit at every start for as long as a fault keeps it from its peers.
        if not self._has_recent_fault(exit.at_us):
            times_us = self._unprovoked_us[server.node]
            times_us.append(self._clock.past_lab_time(exit.at_us))
            if len(times_us) >= _LOOP_EXITS and times_us[-1] - times_us[-_LOOP_EXITS] < _LOOP_PERIOD_S * SECOND:
                return f"{_LOOP_EXITS} exits within {_LOOP_PERIOD_S} s without a fault are a crash loop"
        self._counts[server.name, server.on_exit] += 1
        return None

    def list_notes(self) -> list[str]:
        notes = [
            f"{name} exited during or just after a fault {format_count(count, 'time')}, and was restarted"
            for name, count in self._supervised.items()
        ]
        early = self._early_drivers if self.has_seen_fault else []
        notes += [f"{name} finished before the first fault, so no fault affected its requests" for name in early]
        return notes + [
            f'{name} exited on its own {format_count(count, "time")}, which on_exit = "{on_exit}" allows'
            for (name, on_exit), count in self._counts.items()
        ]
