"""Supplies the data for the dashboard's timeline tab, which draws the nodes' messages as a sequence diagram.

While tracing is on, each node sends *reports* of what it does, such as "received a vote request and sent a vote". The
reports of all nodes are merged into the *trace*, a time-ordered list of numbered *steps*. The *timeline* is the diagram
of that trace.

`LabTimeline` builds the timeline of a running lab (a cluster), and `load_recorded_timeline` that of a recording. Unlike
`faultline debug --live`, the tab never freezes the lab.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from cluster.causes import debug_commands
from cluster.causes.debugger import ReadOnlyDebugger
from cluster.causes.diagram import Diagram, DiagramRow, is_first_start
from cluster.causes.lab.protocols import PROTOCOLS
from cluster.causes.lab.recorded_run import RecordedRun
from cluster.core.errors import UsageError
from cluster.core.types import MS, Micros
from cluster.session.recorded_trace import END_OF_TIME_US, load_recorded_run
from cluster.session.recording import Recording
from cluster.telemetry.control import BreakpointReached, TraceBatch
from cluster.telemetry.events import Event, ProcessChanged
from cluster.telemetry.turn_reports import TurnReport, decode_turn_reports
from cluster.telemetry.turns import RECORD, START
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.run import DebugRun, Destination, build_branch

REDRAW_INTERVAL_S = 0.5  # the minimum interval between periodic redraws
FIRST_DRAW_INTERVAL_S = 0.05  # replaces `REDRAW_INTERVAL_S` while a visible timeline has no rows yet
# A hidden timeline is redrawn once it lags by this many steps, so that opening it never has a long backlog to draw.
HIDDEN_LAG_STEPS = 3_000
# Redrawing a visible timeline takes at most 1/8 of the dashboard's time.
_REDRAW_TIME_DIVISOR: Final = 8
# On a busy machine, one node's reports can arrive this much later than another's.
_REPORT_DELAY_MAX_US: Final[Micros] = 200 * MS
# Reports that span this much lab time are merged in one go. Key presses are handled between two such slices.
_MERGE_SLICE_US: Final[Micros] = 100 * MS
# If no report arrives for this long, tracing is considered off. A traced node reports far more often.
_REPORT_TIMEOUT_US: Final[Micros] = 1_000 * MS
_BEFORE_TRACE_TEXT: Final = "before the trace"


def _reject_export(name: str, data: bytes) -> None:
    raise UsageError(f"cannot write {name} from the dashboard: open a recording in 'faultline debug' to export")


class _TraceReader(ReadOnlyDebugger[RecordedRun]):
    """The read-only debugger, with error messages that say where an unsupported command is available."""

    def unsupported_reason(self, command: debug_commands.DebuggerCommand) -> str:
        if isinstance(command, debug_commands.Break | debug_commands.Drop):
            return "to set breakpoints or drop messages, use 'faultline debug --live'; to freeze this lab, press f"
        return "this command needs a simulated run: faultline debug SEED"


class LiveTimeline(DebugRun):
    """Base class of the timelines that follow a running lab. Run `advance` as a background task."""

    _is_shown: Callable[[], bool]

    async def advance(self) -> None:
        """Call `refresh` periodically until canceled."""
        while True:
            began_s = time.monotonic()
            await self.refresh()
            waits_for_first = self._is_shown() and not self.view.branch.rows
            busy_s = time.monotonic() - began_s
            await asyncio.sleep(
                FIRST_DRAW_INTERVAL_S
                if waits_for_first
                else max(REDRAW_INTERVAL_S, _REDRAW_TIME_DIVISOR * busy_s if self._is_shown() else 0)
            )

    async def refresh(self) -> None:
        """Extend the trace, and redraw the timeline if necessary."""
        raise NotImplementedError


class LabTimeline(LiveTimeline):
    """The timeline of a running lab. Feed it with `add_reports` and `add_events`.

    Args:
        get_cluster_view: Returns the lab's current state.
        is_shown: Returns whether the timeline is on screen.
        send_command: Passes a command for the lab, such as `crash n1`, to the dashboard, which validates and submits
            it.
    """

    def __init__(
        self,
        get_cluster_view: Callable[[], ClusterView],
        is_shown: Callable[[], bool],
        send_command: Callable[[str], None],
    ) -> None:
        self._lab = get_cluster_view
        self._is_shown = is_shown
        self._send = send_command
        self._merged_us = get_cluster_view().latest_event_us
        self._last_report_us: Micros | None = None
        self._reader = _TraceReader(_create_run(get_cluster_view(), self._merged_us), _reject_export)
        self._diagram = Diagram(self._reader.run.trace)
        super().__init__(self._reader, "")
        self.view = replace(self.view, is_live=True)

    def restart(self) -> None:
        """Start a new trace when the next report arrives, and keep the old trace until then.

        Call this after the dashboard was suspended, because a suspended dashboard misses reports.
        """
        self._last_report_us = None

    @property
    def has_messages(self) -> bool:
        """Whether the trace has started: a report has arrived, and `restart` has not been called since."""
        return self._last_report_us is not None

    @property
    def is_trimmed(self) -> bool:
        """Whether the oldest steps have been discarded."""
        return self._reader.run.is_trimmed

    @property
    def is_receiving(self) -> bool:
        """Whether a report has arrived recently, which shows that tracing is on."""
        return self._last_report_us is not None and self._lab().now_us - self._last_report_us < _REPORT_TIMEOUT_US

    def add_reports(self, reports: TraceBatch | BreakpointReached) -> None:
        """Queue a batch of one node's reports for merging. The first batch starts the trace."""
        if not isinstance(reports, TraceBatch):  # the tab ignores breakpoints
            return
        missed = reports.missed
        if not self.has_messages:
            first = next(iter(decode_turn_reports(reports.body)), None)
            if first is None:
                return
            self._reader.run = _create_run(self._lab(), first.at_us)
            self._reader.step = 0
            self._merged_us = first.at_us
            # If tracing was already on, the nodes' initial state was missed: mark the gap.
            missed += not (isinstance(first, TurnReport) and first.input in (START, RECORD))
        self._reader.run.add_reports(reports.node, reports.body, missed)
        self._last_report_us = self._lab().latest_event_us

    def add_events(self, events: Iterable[Event]) -> None:
        """Queue lab events, such as faults, for merging. Events are ignored until the trace has started."""
        for event in events if self.has_messages else ():
            self._reader.run.add_event(event)

    async def refresh(self) -> None:
        """Merge the queued reports into the trace, and redraw the timeline if it is shown or lags far behind."""
        async with self._debugger_lock:
            view = self._lab()
            # The newest reports stay queued, because earlier ones from other nodes may still arrive.
            while self.has_messages and self._merged_us < view.latest_event_us - _REPORT_DELAY_MAX_US:
                self._merged_us = min(self._merged_us + _MERGE_SLICE_US, view.latest_event_us - _REPORT_DELAY_MAX_US)
                self._reader.run.merge_until(self._merged_us)
                await asyncio.sleep(0)
            run = self._reader.run
            branch = self.view.branch
            if view.closed:
                run.merge_until(END_OF_TIME_US)
            if not self._is_shown() and run.steps_available - branch.step_count < HIDDEN_LAG_STEPS:
                return
            if run.steps_available != branch.step_count or run.trace is not branch.trace:
                self._update_view(**await asyncio.to_thread(self._rebuild_branches))
            if (state := self._describe_lab_status()) != self.view.description:
                self._update_view(description=state)

    def _describe_lab_status(self) -> str:
        """Return the lab's status for the title bar."""
        view = self._lab()
        if view.closed:
            return "lab stopped"
        if view.frozen:
            return "lab frozen"
        return "lab running" if self.is_receiving or not self.has_messages else "tracing off"

    def _rebuild_branches(self) -> dict[str, object]:
        run = self._reader.run
        if self._diagram.trace is not run.trace:  # the trace was restarted, or its older half was discarded
            self._diagram = Diagram(run.trace)
        branch = build_branch(run, diagram=self._diagram)
        return {"branches": (replace(branch, rows=_without_initial_starts(branch.rows)),)}

    async def run_command(self, line: str, step: int) -> Destination | None:
        """Send a lab command or `undo` to the lab, or answer a query such as `why` about the trace at `step`.

        Return the position to select, if any. Raise `UsageError` for an invalid or unsupported command.
        """
        if isinstance(debug_commands.parse_command(line, PROTOCOLS), debug_commands.LabCommand | debug_commands.Undo):
            self._send(line)
            return None
        return await super().run_command(line, step)


def _create_run(view: ClusterView, start_us: Micros) -> RecordedRun:
    """Create the `RecordedRun` that holds a new trace from `start_us` on.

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
        return DebugRun(ReadOnlyDebugger(load_recorded_run(recording), _reject_export), "replay")
    finally:
        recording.close()
