"""Supplies the data of the message timeline for user-supplied nodes, from a running lab or from a recording.

The timeline draws a *trace*: the history of messages and events, such as "n1 sent a message to n2" or "n3 crashed". An
`ObservedRun` builds the trace from the lab's events. `load_timeline` reads those events from a recording, and
`OwnTimeline` receives them from a running lab.

The user can *export* the timeline to a file, such as an SVG diagram. The parameter `write` saves such a file, and is
None in a dashboard that does not save files.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from contextlib import closing

from msgspec.structs import replace

from cluster.causes.debugger import ReadOnlyDebugger, WriteFile
from cluster.causes.diagram import HELD, Diagram, DiagramRow
from cluster.causes.own.run import ObservedRun
from cluster.core.errors import UsageError
from cluster.core.types import Role
from cluster.session.recorded_trace import END_OF_TIME_US, load_observed_run
from cluster.session.recording import Recording
from cluster.telemetry import traffic
from cluster.telemetry.events import Event, ProcessChanged, RoleReported
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.lab_timeline import HIDDEN_LAG_STEPS, LiveTimeline
from tui.modes.debugger.run import DebugRun, build_branch
from tui.modes.debugger.svg_export import export_svg


def _reject_export(name: str, data: bytes) -> None:
    """Raise `UsageError`. This replaces `write` if that is None."""
    raise UsageError(f"cannot write {name}: this dashboard does not save files")


def _create_debugger(run: ObservedRun, write: WriteFile | None) -> ReadOnlyDebugger[ObservedRun]:
    reader = ReadOnlyDebugger(run, write or _reject_export)
    reader.formats["svg"] = export_svg
    return reader


def load_timeline(path: str, write: WriteFile | None) -> DebugRun:
    """Read the trace of the recording at `path`."""
    # Open the file again instead of sharing the replay's handle, so that this can run in a thread during playback.
    with closing(Recording(path)) as recording:
        run = load_observed_run(recording)
    return DebugRun(_create_debugger(run, write), "replay", run.gap_warning)


class OwnTimeline(LiveTimeline):
    """The timeline of a running lab, from the moment the dashboard attaches. Pass it every event with `add_events`.

    Args:
        get_cluster_view: Returns the current state of the cluster.
        is_shown: Returns whether the timeline is on screen.
    """

    def __init__(
        self, get_cluster_view: Callable[[], ClusterView], is_shown: Callable[[], bool], write: WriteFile | None
    ) -> None:
        self._lab = get_cluster_view
        self._is_shown = is_shown
        # The lab always logs the messages between user-supplied nodes, so tracing can begin at once.
        self._reader = _create_debugger(_create_run_from_view(get_cluster_view()), write)
        self._diagram = Diagram(self._reader.run.trace)
        self._waiting: tuple[tuple[int, ...], ...] = ()
        self._restarted: ObservedRun | None = None
        self._events: list[Event] = []  # not passed to the run yet, because a query may be reading it in a thread
        super().__init__(self._reader, "")
        self.view = replace(self.view, is_live=True)

    def add_events(self, events: Iterable[Event]) -> None:
        self._events += events

    def restart(self) -> None:
        """Start a new trace from the current state of the cluster. Call this after events were missed."""
        self._restarted = _create_run_from_view(self._lab())
        self._events = []

    async def refresh(self) -> None:
        """Add the new events to the trace, and redraw the timeline if necessary."""
        async with self._debugger_lock:
            run = self._extend_trace()
            branch = self.view.branch
            # A hidden timeline is redrawn only once it has fallen far behind the trace.
            if not self._is_shown() and run.steps_available - branch.step_count < HIDDEN_LAG_STEPS:
                return
            waiting = self._find_waiting_messages()
            if run.steps_available != branch.step_count or run.trace is not branch.trace or waiting != self._waiting:
                self._waiting = waiting
                self._update_view(**await asyncio.to_thread(self._rebuild_branches))
            if (state := self._describe_state()) != self.view.description:
                self._update_view(description=state)

    def _extend_trace(self) -> ObservedRun:
        """Apply a pending `restart`, add the queued events to the trace, and return the run."""
        if self._restarted is not None:
            self._reader.run = self._restarted
            self._reader.step = 0
            self._restarted = None
        run = self._reader.run
        for event in self._events:
            run.add_event(event)
        self._events = []
        run.merge_until(END_OF_TIME_US if self._lab().closed else run.reported_us)
        return run

    def _find_waiting_messages(self) -> tuple[tuple[int, ...], ...]:
        """Return the IDs of the messages that the user can still deliver or drop, grouped by link, oldest first."""
        is_frozen = self._lab().frozen
        links: dict[tuple[str, str], list[int]] = {}
        for number, record in sorted(self._reader.run.undelivered.items()):
            traced = self._reader.run.trace.find_message(number)
            # These are the held messages and, in a frozen lab, also the messages in flight.
            if traced is not None and (is_frozen or record.state == traffic.HELD):
                links.setdefault((traced.sent.sender, traced.sent.receiver), []).append(number)
        return tuple(map(tuple, links.values()))

    def _describe_state(self) -> str:
        """Describe the state of the lab, such as "lab frozen, 120 messages not traced"."""
        view = self._lab()
        state = "stopped" if view.closed else "frozen" if view.frozen else view.traffic.phase
        skipped = self._reader.run.untraced_count
        return f"lab {state}" + (f", {skipped:,} messages not traced" if skipped else "")

    def _rebuild_branches(self) -> dict[str, object]:
        """Rebuild the diagram's rows, with one extra row for each link that has waiting messages.

        Return them as an update for the view's `branches` field. A lab cannot be forked, so it has a single branch.
        """
        run = self._reader.run
        if self._diagram.trace is not run.trace:  # the trace was restarted, or its older half was discarded
            self._diagram = Diagram(run.trace)
        branch = build_branch(run, diagram=self._diagram)
        held = [
            DiagramRow(HELD, branch.step_count, branch.step_count, branch.length_us, link) for link in self._waiting
        ]
        return {"branches": (replace(branch, rows=(*branch.rows, *held)),)}


def _create_run_from_view(view: ClusterView) -> ObservedRun:
    """Create an `ObservedRun` that starts with the history that `view` retains, such as faults and recent messages."""
    assert view.lab is not None, "a session begins with `LabOpened`"
    run = ObservedRun(view.lab, over=False)
    events: list[Event] = [active.fault for active in view.faults.values()]
    events += [ProcessChanged(change.at_us, change.node, change.state, 0, 0, "") for change in view.process_changes]
    events += [
        RoleReported(term.node, term.began_us, Role.LEADER.value, term.term, term.node, "sent leader messages")
        for term in view.leader_terms
        if not term.ended_us
    ]
    events += view.checks.values()
    events += [traffic.StderrLogged(view.now_us, lines) for lines in view.traffic.stderr.values()]
    records = {**view.traffic.messages, **view.traffic.held}
    events.append(traffic.MessagesLogged(view.traffic.counts.at_us, tuple(records.values())))
    for event in (*events, *filter(None, [view.traffic.result])):
        run.add_event(event)
    return run
