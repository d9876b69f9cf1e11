"""`ExitPolicy`: applies each server's `on_exit`, in real and in virtual time."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from typing import Final

from cluster.clock.lab_clock import LabClock
from cluster.core.types import SECOND, Micros, NodeId
from cluster.external.lab.crash_logs import ends_with_stack_trace
from cluster.server_file.model import Server
from cluster.telemetry.events import UnexpectedExit
from cluster.text.phrases import format_count

RESTART_DELAY_US: Final[Micros] = SECOND
_SHELL_SIGNAL_CODES = range(129, 160)  # a wrapper script exits with 128 plus the signal that killed the server
# As in systemd, five exits are a crash loop. The period is longer, so that it also covers a slow start.
_LOOP_EXITS = 5
_LOOP_PERIOD_S = 60


class ExitPolicy:
    def __init__(self, clock: LabClock, has_recent_fault: Callable[[Micros], bool]) -> None:
        self._clock = clock
        self._has_recent_fault = has_recent_fault
        self._counts = Counter[tuple[str, str]]()  # the allowed exits, by the server's name and its `on_exit`
        self._unprovoked_us = defaultdict[NodeId, list[Micros]](list)  # the exits that no fault explains

    def explain_rejection(self, server: Server, exit: UnexpectedExit, log: Sequence[str]) -> str | None:
        """Count an exit that the file allows, and return None. For any other, return a hint, which may be empty."""
        code = exit.exit_code
        if code is None or code in _SHELL_SIGNAL_CODES or (code and ends_with_stack_trace(log)):
            return ""
        if server.on_exit == "fail":
            values = '"restart"' if code or server.client else '"restart" or "finish"'
            return f"if it may exit, set on_exit = {values} in [{server.table}]"
        if server.on_exit == "finish" and code:
            return 'only the status 0 counts for on_exit = "finish"'
        # A correct server may exit at every start for as long as a fault keeps it from its peers.
        if not self._has_recent_fault(exit.at_us):
            times_us = self._unprovoked_us[server.node]
            times_us.append(self._clock.past_lab_time(exit.at_us))
            if len(times_us) >= _LOOP_EXITS and times_us[-1] - times_us[-_LOOP_EXITS] < _LOOP_PERIOD_S * SECOND:
                return f"{_LOOP_EXITS} exits within {_LOOP_PERIOD_S} s without a fault are a crash loop"
        self._counts[server.name, server.on_exit] += 1
        return None

    def list_notes(self) -> list[str]:
        return [
            f'{name} exited on its own {format_count(count, "time")}, which on_exit = "{on_exit}" allows'
            for (name, on_exit), count in self._counts.items()
        ]
