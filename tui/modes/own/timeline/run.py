"""Builds the timeline for user-supplied nodes, from a running lab or a recording.

An `ObservedRun` turns the lab's events into the trace that the timeline draws, such as "n1 sent a message to n2" and
"n3 crashed".

In a running lab, waiting messages are drawn below the trace.
"""

from collections.abc import Callable, Iterable
from functools import partial

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import Role
from cluster.debugger.debugger import ReadOnlyDebugger, WriteFile
from cluster.debugger.diagrams.diagram_rows import HELD, DiagramRow
from cluster.debugger.user_systems.run import ObservedRun
from cluster.lab.session.recorded_trace import END_OF_TIME_US, load_observed_run
from cluster.lab.session.recording import Recording
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import MESSAGE_HELD, MessagesLogged
from cluster.telemetry.event_types.reported_state import StateReported
from cluster.telemetry.events import Event, ProcessChanged, RoleReported
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.polling_timeline import PollingTimeline
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.svg_export import export_svg
from tui.modes.debugger.view import Branch
from tui.modes.picture.export import export_html


def _reject_export(name: str, data: bytes) -> None:
    """Fail the debugger's `export` command, in a dashboard that does not save files."""
    raise UsageError(f"cannot write {name}: this dashboard does not save files")


def _create_debugger(run: ObservedRun, save_export: WriteFile | None) -> ReadOnlyDebugger[ObservedRun]:
    """Create the debugger that answers queries such as `why` about the trace."""
    debugger = ReadOnlyDebugger(run, save_export or _reject_export)
    debugger.formats["svg"] = export_svg
    debugger.formats["html"] = partial(export_html, debugger)
    return debugger


def load_recorded_timeline(recording: Recording, save_export: WriteFile | None) -> DebugRun:
    """Build the timeline of a recording, ready to be attached to the debugger screen."""
    run = load_observed_run(recording)
    return DebugRun(_create_debugger(run, save_export), "replay", run.gap_warning)


class UserNodeTimeline(PollingTimeline):
    """The timeline of a running lab, from the moment the dashboard attaches. Pass it every event with `add_events`.

    Args:
        get_cluster_view: Returns the current state of the cluster.
        is_shown: Returns whether the timeline is on screen.
        save_export: Saves a file that the user exports, such as an SVG diagram. None disables exports.
    """

    _debugger: ReadOnlyDebugger[ObservedRun]

    def __init__(
        self, get_cluster_view: Callable[[], ClusterView], is_shown: Callable[[], bool], save_export: WriteFile | None
    ) -> None:
        self._get_cluster_view = get_cluster_view
        self._waiting_by_link: tuple[tuple[int, ...], ...] = ()
        self._restarted: ObservedRun | None = None
        self._events: list[Event] = []  # not passed to the run yet, because a query may be reading it in a thread
        # The lab always logs the messages between user-supplied nodes, so tracing can begin at once.
        super().__init__(_create_debugger(_create_run_from_view(get_cluster_view()), save_export), is_shown)

    @property
    def run(self) -> ObservedRun:
        return self._debugger.run

    def add_events(self, events: Iterable[Event]) -> None:
        self._events += events

    def restart(self) -> None:
        """Start a new trace from the current state of the cluster. Call this after events were missed."""
        self._restarted = _create_run_from_view(self._get_cluster_view())
        self._events = []

    async def _extend_trace(self) -> None:
        """Add the queued events to the trace, or to a new trace after `restart`."""
        if self._restarted is not None:
            self._debugger.run = self._restarted
            self._debugger.step = 0
            self._restarted = None
        run = self._debugger.run
        for event in self._events:
            run.add_event(event)
        self._events = []
        run.merge_until(END_OF_TIME_US if self._get_cluster_view().closed else run.reported_us)

    async def _redraw_if_changed(self) -> None:
        waiting = self._find_waiting_messages()
        if self._has_trace_changed() or waiting != self._waiting_by_link:
            self._waiting_by_link = waiting
            await self._redraw()

    def _build_branch(self) -> Branch:
        """Return the diagram rows of the trace, then one row of waiting messages per (sender, receiver) pair."""
        branch = super()._build_branch()
        end = branch.step_count
        waiting = (DiagramRow(HELD, end, end, branch.length_us, link) for link in self._waiting_by_link)
        return replace(branch, rows=(*branch.rows, *waiting))

    def _find_waiting_messages(self) -> tuple[tuple[int, ...], ...]:
        """Return the IDs of the waiting messages, grouped by sender and receiver, oldest first."""
        is_frozen = self._get_cluster_view().frozen
        links: dict[tuple[str, str], list[int]] = {}
        for number, record in sorted(self._debugger.run.undelivered.items()):
            traced = self._debugger.run.trace.find_message(number)
            # These are the held messages and, in a frozen lab, also the messages in flight.
            if traced is not None and (is_frozen or record.state == MESSAGE_HELD):
                links.setdefault((traced.sent.sender, traced.sent.receiver), []).append(number)
        return tuple(map(tuple, links.values()))

    def _describe_lab_status(self) -> str:
        """Describe the state of the lab, such as "lab frozen, 120 messages not traced"."""
        view = self._get_cluster_view()
        state = "stopped" if view.closed else "frozen" if view.frozen else view.traffic.phase
        skipped = self._debugger.run.untraced_count
        return f"lab {state}" + (f", {skipped:,} messages not traced" if skipped else "")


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
    events += [
        StateReported(state.at_us, node, state.epoch, state.fields, state.log)
        for node, state in view.traffic.states.items()
    ]
    events += [*view.traffic.state_violations, *view.checks.values()]
    events += [traffic.StderrLogged(view.now_us, lines) for lines in view.traffic.stderr.values()]
    records = {**view.traffic.messages, **view.traffic.held}
    events.append(MessagesLogged(view.traffic.counts.at_us, tuple(records.values()), view.traffic.messages_skipped))
    for event in (*events, *filter(None, [view.traffic.result])):
        run.add_event(event)
    return run
