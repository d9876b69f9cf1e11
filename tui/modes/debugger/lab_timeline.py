"""Builds the timeline, a sequence diagram of messages, for a lab of faultline's built-in Raft and gossip nodes.

The data passes through three stages:
1. While tracing is on, each node sends *reports*, such as "received a vote request and sent a vote". A `RollingTrace`
   stores them.
2. A `RecordedRun` merges the reports of all nodes in time order into the *trace*.
3. The timeline object, a `DebugRun`, turns the trace into diagram rows and answers debugger commands about it.

`BuiltinLabTimeline` is that object for a running lab, and `build_timeline` returns one for a recording.
"""

from collections.abc import Callable
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS, Micros
from cluster.debugger import debug_commands
from cluster.debugger.built_in.protocols import find_protocols
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.debuggable_run import DebuggableRun
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.diagrams.diagram_rows import DiagramRow, is_first_start
from cluster.lab.session.recorded_trace import END_OF_TIME_US
from cluster.lab.session.rolling_trace import RollingTrace
from cluster.lab.session.trace_reader import TraceReader, create_run
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.polling_timeline import PollingTimeline
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.target import Destination
from tui.modes.debugger.view import Branch, DebugView

# An excerpt continues for this long after the moment that it is about.
_EXCERPT_TAIL_US: Final[Micros] = 2_000 * MS


def _reject_file_write(name: str, data: bytes) -> None:
    """Fail the debugger's `export` command, because the timeline tab does not save files."""
    raise UsageError(f"cannot write {name} from the dashboard: open a recording in 'faultline debug' to export")


class _TimelineDebugger(ReadOnlyDebugger[RecordedRun]):
    """The read-only debugger, with error messages that say where an unsupported command is available."""

    def unsupported_reason(self, command: debug_commands.DebuggerCommand) -> str:
        if isinstance(command, debug_commands.Break | debug_commands.Drop):
            return "to set breakpoints or drop messages, use 'faultline debug --live'; to freeze this lab, press f"
        return "this command needs a simulated run: faultline debug SEED"


class BuiltinLabTimeline(PollingTimeline):
    """The timeline of a running lab. It either follows the lab, or shows an *excerpt*: a period in the past.

    Args:
        get_cluster_view: Returns the lab's current state.
        is_shown: Returns whether the timeline is on screen.
        send_command: Passes a command for the lab, such as `crash n1`, to the dashboard, which validates and submits
            it.
    """

    _debugger: _TimelineDebugger

    def __init__(
        self,
        rolling_trace: RollingTrace,
        get_cluster_view: Callable[[], ClusterView],
        is_shown: Callable[[], bool],
        send_command: Callable[[str], None],
    ) -> None:
        self._rolling_trace = rolling_trace
        self._get_cluster_view = get_cluster_view
        self._send = send_command
        self._reader = TraceReader(rolling_trace, 0, 0, 0)
        super().__init__(_TimelineDebugger(create_run(get_cluster_view()), _reject_file_write), is_shown)

    @property
    def is_following(self) -> bool:
        return self._reader.until_us == END_OF_TIME_US

    @property
    def merged_us(self) -> Micros:
        """The host time up to which the trace is complete."""
        return self._reader.merged_us

    async def load(self, at_us: Micros, lead_s: int, *, follows: bool) -> None:
        """Show the trace from `lead_s` seconds before the host time `at_us`, as an excerpt unless `follows` is set.

        The timeline stays as it is if it already includes that period, and shows the event log's times for it.
        """
        async with self._debugger_lock:
            segment = self._rolling_trace.find_segment(at_us, lead_s)
            is_long_enough = self.is_following or (not follows and at_us < self._reader.until_us)
            is_included = is_long_enough and segment is not None and self._includes(segment.start_us)
            if not (is_included and self.agrees_with_event_log(at_us)):
                until_us = END_OF_TIME_US if follows else at_us + _EXCERPT_TAIL_US
                self._reader = TraceReader(self._rolling_trace, at_us, lead_s, until_us)
                # Reading can take seconds, in which the previous period would pass for the requested one.
                self._update_view(description="loading", branches=DebugView().branches)
        await self.refresh()

    def agrees_with_event_log(self, at_us: Micros) -> bool:
        return self._reader.agrees_with_event_log(self._get_cluster_view(), at_us)

    def _includes(self, host_us: Micros) -> bool:
        run = self._debugger.run
        return self._reader.started_us <= host_us and run.step_at_host_time(host_us) >= run.trace.first_step

    async def _extend_trace(self) -> None:
        await self._reader.extend(self._get_cluster_view())
        if self._reader.run is not None and self._reader.run is not self._debugger.run:
            self._debugger.run = self._reader.run
            self._debugger.step = 0

    def _build_branch(self) -> Branch:
        """Return the trace so far with its diagram rows, as the `Branch` that the screen draws."""
        branch = super()._build_branch()
        return replace(branch, rows=_without_initial_starts(branch.rows))

    def _describe_lab_status(self) -> str:
        view = self._get_cluster_view()
        if not self.is_following:
            return "excerpt"
        if view.closed:
            return "lab stopped"
        if view.frozen:
            return "lab frozen"
        return "lab running" if self._rolling_trace.is_receiving or self._reader.run is None else "tracing off"

    async def run_command(self, line: str, step: int) -> Destination | None:
        """Send a lab command or `undo` to the lab, or answer a query such as `why` about the trace at `step`.

        Return the position to select, if any. Raise `UsageError` for an invalid or unsupported command.
        """
        protocols = find_protocols(self._get_cluster_view().zones)
        if isinstance(debug_commands.parse_command(line, protocols), debug_commands.LabCommand | debug_commands.Undo):
            self._send(line)
            return None
        return await super().run_command(line, step)


def _without_initial_starts(rows: tuple[DiagramRow, ...]) -> tuple[DiagramRow, ...]:
    """Hide the start events of the nodes that were up before the trace began. They look like restarts."""
    initial = list(takewhile(lambda row: row.events and not row.at_us, rows))
    cleaned = (
        replace(row, events=tuple(event for event in row.events if not is_first_start(event))) for row in initial
    )
    return (*(row for row in cleaned if row.events), *rows[len(initial) :])


def build_timeline(run: DebuggableRun) -> DebugRun:
    """Build the timeline of a run as it is now."""
    return DebugRun(ReadOnlyDebugger(run, _reject_file_write), "replay")
