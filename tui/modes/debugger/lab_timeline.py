"""Builds the timeline, a sequence diagram of messages, for a lab of faultline's built-in Raft and gossip nodes.

The data passes through three stages:
1. While tracing is on, each node sends *reports*, such as "received a vote request and sent a vote".
2. A `RecordedRun` merges the reports of all nodes in time order into the *trace*.
3. The timeline object, a `DebugRun`, turns the trace into diagram rows and answers debugger commands about it.

`BuiltinLabTimeline` is that object for a running lab, and `load_recorded_timeline` returns one for a recording.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from cluster.causes import debug_commands
from cluster.causes.claims import TraceIncomplete
from cluster.causes.debugger import ReadOnlyDebugger
from cluster.causes.diagram_rows import DiagramRow, is_first_start
from cluster.causes.lab.protocols import PROTOCOLS
from cluster.causes.lab.recorded_run import RecordedRun
from cluster.causes.reasons import Reason
from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND, Micros
from cluster.session.recorded_trace import END_OF_TIME_US, load_recorded_run
from cluster.session.recording import Recording
from cluster.telemetry.control import BreakpointReached, TraceBatch
from cluster.telemetry.events import Event, ProcessChanged
from cluster.telemetry.input_kinds import START, TRACE_STARTED
from cluster.telemetry.turn_reports import TurnReport, decode_turn_reports
from cluster.telemetry.turns import GapCause
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.polling_timeline import PollingTimeline
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.target import Destination
from tui.modes.debugger.view import Branch

# On a busy machine, one node's reports can arrive this much later than another's.
_REPORT_DELAY_MAX_US: Final[Micros] = 200 * MS
# Reports that span this much lab time are merged in one go. Key presses are handled between two such slices.
_MERGE_SLICE_US: Final[Micros] = 100 * MS
# If no report arrives for this long, tracing is considered off. A traced node reports far more often.
_REPORT_TIMEOUT_US: Final[Micros] = 1_000 * MS
_BEFORE_TRACE_TEXT: Final = "before the trace"
NEW_TRACE_AGE_MAX_US: Micros = 5 * SECOND  # a trace younger than this has "just started"
# The next three notices are for command output that needs events from before the start of the trace.
NEW_TRACE_NOTICE = (
    "Tracing has just started, so earlier suspicions and other events cannot be explained. "
    "Try again after the event recurs."
)
BEFORE_TRACE_NOTICE = "Events from before tracing began cannot be explained. Try again after a new event."
TOO_OLD_NOTICE = "Earlier events are too old to explain: the timeline keeps only its newest steps, to limit memory use."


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
    """The timeline of a running lab. Feed it with `add_reports` and `add_events`.

    Args:
        get_cluster_view: Returns the lab's current state.
        is_shown: Returns whether the timeline is on screen.
        send_command: Passes a command for the lab, such as `crash n1`, to the dashboard, which validates and submits
            it.
    """

    _debugger: _TimelineDebugger

    def __init__(
        self,
        get_cluster_view: Callable[[], ClusterView],
        is_shown: Callable[[], bool],
        send_command: Callable[[str], None],
    ) -> None:
        self._get_cluster_view = get_cluster_view
        self._send = send_command
        self._merged_us = get_cluster_view().latest_event_us
        self._last_report_us: Micros | None = None
        super().__init__(
            _TimelineDebugger(_create_run(get_cluster_view(), self._merged_us), _reject_file_write), is_shown
        )

    def restart(self) -> None:
        """Start a new trace when the next report arrives, and keep the old trace until then.

        Call this after the dashboard was suspended, because a suspended dashboard misses reports.
        """
        self._last_report_us = None

    @property
    def has_started(self) -> bool:
        """Whether the trace has started: a report has arrived, and `restart` has not been called since."""
        return self._last_report_us is not None

    @property
    def is_receiving(self) -> bool:
        """Whether a report has arrived recently, which shows that tracing is on."""
        return (
            self._last_report_us is not None
            and self._get_cluster_view().now_us - self._last_report_us < _REPORT_TIMEOUT_US
        )

    def add_reports(self, reports: TraceBatch | BreakpointReached) -> None:
        """Queue a batch of one node's reports for merging. The first batch starts the trace."""
        if not isinstance(reports, TraceBatch):  # the tab ignores breakpoints
            return
        missed = reports.dropped_count
        if not self.has_started:
            first = next(iter(decode_turn_reports(reports.body)), None)
            if first is None:
                return
            self._debugger.run = _create_run(self._get_cluster_view(), first.at_us)
            self._debugger.step = 0
            self._merged_us = first.at_us
            # If tracing was already on, the nodes' initial state was missed: mark the gap.
            missed += not (isinstance(first, TurnReport) and first.input in (START, TRACE_STARTED))
        self._debugger.run.add_reports(reports.node, reports.body, missed)
        self._last_report_us = self._get_cluster_view().latest_event_us

    def add_events(self, events: Iterable[Event]) -> None:
        """Queue lab events, such as faults, for merging. Events are ignored until the trace has started."""
        for event in events if self.has_started else ():
            self._debugger.run.add_event(event)

    async def _extend_trace(self) -> None:
        """Merge the queued reports and events into the trace."""
        view = self._get_cluster_view()
        # The newest reports stay queued, because earlier ones from other nodes may still arrive.
        until_us = view.latest_event_us - _REPORT_DELAY_MAX_US
        while self.has_started and self._merged_us < until_us:
            self._merged_us = min(self._merged_us + _MERGE_SLICE_US, until_us)
            self._debugger.run.merge_until(self._merged_us)
            await asyncio.sleep(0)
        if view.closed:
            self._debugger.run.merge_until(END_OF_TIME_US)

    def _build_branch(self) -> Branch:
        """Return the trace so far with its diagram rows, as the `Branch` that the screen draws."""
        branch = super()._build_branch()
        return replace(branch, rows=_without_initial_starts(branch.rows))

    def _describe_lab_status(self) -> str:
        view = self._get_cluster_view()
        if view.closed:
            return "lab stopped"
        if view.frozen:
            return "lab frozen"
        return "lab running" if self.is_receiving or not self.has_started else "tracing off"

    def describe_missing_history(self, causes: Iterable[Reason]) -> str:
        """Return a notice if one of the `causes` that the `why` command listed is older than the trace, or else ""."""
        gaps = (reason.claim for reason in causes if isinstance(reason.claim, TraceIncomplete))
        if not any(gap.cause is GapCause.BEFORE_TRACE for gap in gaps):
            return ""
        if self._debugger.run.is_trimmed:
            return TOO_OLD_NOTICE
        branch = self.view.branch
        is_new = branch.time_of_step(branch.step_count) < NEW_TRACE_AGE_MAX_US
        return NEW_TRACE_NOTICE if is_new else BEFORE_TRACE_NOTICE

    async def run_command(self, line: str, step: int) -> Destination | None:
        """Send a lab command or `undo` to the lab, or answer a query such as `why` about the trace at `step`.

        Return the position to select, if any. Raise `UsageError` for an invalid or unsupported command.
        """
        if isinstance(debug_commands.parse_command(line, PROTOCOLS), debug_commands.LabCommand | debug_commands.Undo):
            self._send(line)
            return None
        return await super().run_command(line, step)


def _create_run(view: ClusterView, start_us: Micros) -> RecordedRun:
    """Create a `RecordedRun` with a new trace from `start_us` on.

    The trace begins with the lab's current process states, faults and violations.
    """
    assert view.lab is not None, "the timeline opens only after the lab has started"
    run = RecordedRun(replace(view.lab, at_us=start_us, nodes=tuple(view.nodes)), over=False)
    earlier_us = view.lab.at_us
    # In a frozen lab every process is reported as paused.
    paused = {node for one in view.faults.values() if one.fault.kind == "pause" for node in one.fault.targets}
    for node in view.nodes.values():
        state = "up" if node.process == "paused" and view.frozen and node.node not in paused else node.process
        run.add_event(ProcessChanged(earlier_us, node.node, state, 0, 0, _BEFORE_TRACE_TEXT))
    for active in view.faults.values():
        run.add_event(replace(active.fault, at_us=earlier_us))
    for check in view.checks.values():
        run.add_event(replace(check, at_us=earlier_us))
    if view.group is not None:
        run.add_event(view.group)
    return run


def _without_initial_starts(rows: tuple[DiagramRow, ...]) -> tuple[DiagramRow, ...]:
    """Hide the start events that `_create_run` added for nodes that were already up. They look like restarts."""
    initial = list(takewhile(lambda row: row.events and not row.at_us, rows))
    cleaned = (
        replace(row, events=tuple(event for event in row.events if not is_first_start(event))) for row in initial
    )
    return (*(row for row in cleaned if row.events), *rows[len(initial) :])


def load_recorded_timeline(path: str) -> DebugRun:
    """Build the timeline of the recording at `path`. This can run in a thread while the recording is being played."""
    # Open the file again, so that no file handle is shared with the playback.
    recording = Recording(path)
    try:
        return DebugRun(ReadOnlyDebugger(load_recorded_run(recording), _reject_file_write), "replay")
    finally:
        recording.close()
