"""Opens the dashboard's timeline tab (key 4), which shows the messages of a running lab or a replay in the debugger.

In a running lab, the tab needs *tracing*: the nodes report every message, and the reports are merged into a *trace* of
numbered *steps*. Tracing starts when the tab is first opened, or at startup with `--messages`. It stays on while other
tabs are shown, so that faults injected there appear in the timeline.

The user can ask a *question* about the trace, such as `why n3 suspected`. The debugger's output is the *answer*.
"""

from __future__ import annotations

import asyncio
from bisect import bisect_right
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, Protocol, runtime_checkable

from msgspec.structs import replace

from cluster.causes.claims import TraceIncomplete
from cluster.causes.detector.state import detector_at
from cluster.causes.reasons import Reason
from cluster.core.types import SECOND, Micros
from cluster.session.playback import Playback
from cluster.telemetry.control import BreakpointReached, TraceBatch
from cluster.telemetry.turns import GapCause
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.lab_timeline import FIRST_DRAW_INTERVAL_S, LabTimeline, LiveTimeline, load_recorded_timeline
from tui.modes.debugger.panes import selection
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.state import DebuggerState
from tui.modes.debugger.view import DebugView
from tui.modes.lab.mode import LabMode
from tui.shell import reducer as r
from tui.shell.controller import Context

# A read-only client (an observer) cannot turn tracing on, and waits this long to find out whether it is on.
OBSERVER_WAIT_S = 1.0
# How long a question waits for the first traced steps before it is asked anyway.
FIRST_STEPS_WAIT_S = 3.0
LOADING_NOTICE = "loading messages …"
TRACING_STARTED_NOTICE = (
    "Message tracing started. The lab is still running. Press p to partition, f to freeze, or 1 to go back."
)
NEW_TRACE_AGE_MAX_US: Micros = 5 * SECOND  # a trace younger than this has "just started"
# The next three notices are for an answer that needs events from before the start of the trace.
NEW_TRACE_NOTICE = (
    "Tracing has just started, so earlier suspicions and other events cannot be explained. "
    "Try again after the event recurs."
)
BEFORE_TRACE_NOTICE = "Events from before tracing began cannot be explained. Try again after a new event."
TOO_OLD_NOTICE = "Earlier events are too old to explain: the timeline keeps only its newest steps, to limit memory use."


@runtime_checkable
class TracedSession(Protocol):
    """A session that can deliver the nodes' message reports."""

    def subscribe_to_trace(self, on_trace: Callable[[TraceBatch | BreakpointReached], None]) -> None: ...


class TimelineHost(Protocol):
    """The parts of the debugger's controller that the tab uses."""

    @property
    def has_run(self) -> bool: ...
    def attach(self, run: DebugRun | LabTimeline) -> None: ...
    def run_command_at(self, step: int | None, line: str) -> None: ...


class TimelineTab:
    """Starts tracing or loads a recording on first use, and keeps the selection on the newest row of a running lab."""

    def __init__(self, context: Context, debugger: TimelineHost) -> None:
        self._dashboard = context.dashboard
        self._store = context.store
        self._session = context.session
        self._lab = context.controller(LabMode)
        self._debugger = debugger
        self._trace: LabTimeline | None = None
        # The selection (row, step) that would follow the newest row if an answer or a zoomed pane did not hold it.
        self._held_selection: tuple[int, int] | None = None
        self._not_opening = asyncio.Event()  # clear while the tab waits to be shown
        self._not_opening.set()

    def open(self) -> None:
        """Show the timeline of the lab or replay, or report why there is none."""
        if not self._not_opening.is_set():
            self._dashboard.show_toast(LOADING_NOTICE)
        elif isinstance(self._session, Playback):
            self._open_replay(self._session)
        elif isinstance(self._session, TracedSession) and self._store.view.lab is not None:
            self._open_lab(self._session)
        else:
            self._dashboard.show_toast("no timeline: this session has no messages", bad=True)

    def collect_trace(self) -> None:
        """Start collecting the trace without opening the tab. Tracing must already be on."""
        if self._trace is None and isinstance(self._session, TracedSession):
            self._start_trace(self._session)

    def describe_missing_history(self, answer: Iterable[Reason]) -> str:
        """Return a notice if an answer about the running lab needs events from before its trace, or else ""."""
        gaps = (reason.claim for reason in answer if isinstance(reason.claim, TraceIncomplete))
        if self._trace is None or not any(gap.cause is GapCause.BEFORE_TRACE for gap in gaps):
            return ""
        if self._trace.is_trimmed:
            return TOO_OLD_NOTICE
        branch = self._trace.view.branch
        return (
            NEW_TRACE_NOTICE if branch.time_of_step(branch.step_count) < NEW_TRACE_AGE_MAX_US else BEFORE_TRACE_NOTICE
        )

    def open_and_run_command(self, question: str) -> None:
        """Show the timeline, and ask `question` about the present: the lab's newest step, or the replay's position."""
        self.open()
        self._dashboard.run_in_background(self._run_command_when_shown(question, self._store.view), "timeline")

    async def _run_command_when_shown(self, question: str, view: ClusterView) -> None:
        """Ask `question` once the timeline is shown.

        `view` is the cluster's state at the time of the question. A replay keeps playing while its timeline loads.
        """
        await self._not_opening.wait()
        # A new trace cannot explain a suspicion until it includes the state of every node's failure detector.
        for _ in range(round(FIRST_STEPS_WAIT_S / FIRST_DRAW_INTERVAL_S)):
            if self._store.ui.screen != "time":
                return  # there is no timeline, or the user has moved on
            if self._trace is not None:
                await self._trace.refresh()
            if self._trace is None or self._has_detector_states():
                break
            await asyncio.sleep(FIRST_DRAW_INTERVAL_S)
        self._debugger.run_command_at(self._replay_step(view), question)

    def _has_detector_states(self) -> bool:
        """Return whether the trace includes the state of every running node's failure detector."""
        branch = self._store.get(DebugView).branch
        running = (node.node for node in self._store.view.nodes.values() if node.process == "up")
        return all(detector_at(branch.trace, node, branch.step_count) is not None for node in running)

    def _replay_step(self, view: ClusterView) -> int | None:
        """Return the step that a replay has reached in `view`, or None for a running lab."""
        if self._trace is not None or view.lab is None:
            return None
        branch = self._store.get(DebugView).branch
        changes = [*(speed.since_us for speed in view.speeds), view.now_us]
        frozen_us = sum(
            end_us - speed.since_us for speed, end_us in zip(view.speeds, changes[1:], strict=True) if not speed.pace
        )
        elapsed_us = view.now_us - view.lab.at_us - frozen_us  # trace time stops during a freeze
        return max(1, bisect_right(range(branch.step_count + 1), elapsed_us, key=branch.time_of_step) - 1)

    @property
    def is_following_suspended(self) -> bool:
        """Whether the selection would be following the newest row, but is held by an answer or a zoomed pane."""
        state = selection.debugger_state(self._store.ui)
        return self._held_selection == (state.row, state.step)

    def restart_trace(self) -> None:
        """Start a new trace after the dashboard was suspended."""
        if self._trace is not None:
            self._trace.restart()

    def _show(self) -> None:
        self._store.dispatch(r.ScreenChosen("time", self._dashboard.pane_count()))

    def _show_when_ready(self, prepare: Callable[[], Coroutine[Any, Any, bool]]) -> None:
        """Show the timeline if `prepare` returns True, unless the user has switched screens or opened a prompt."""
        screen = self._store.ui.screen
        self._not_opening.clear()

        async def show() -> None:
            try:
                if await prepare() and self._store.ui.screen == screen and self._store.ui.prompt is None:
                    self._show()
            finally:
                self._not_opening.set()

        self._dashboard.run_in_background(show(), "timeline")

    # ---- a replay ---------------------------------------------------------------------------------------------------

    def _load_recording(self, path: str) -> DebugRun:
        return load_recorded_timeline(path)

    def _open_replay(self, playback: Playback) -> None:
        async def load() -> bool:
            run = await asyncio.to_thread(self._load_recording, playback.recording.path)
            self._store.dispatch(r.StateChanged(DebuggerState(source="replay")))
            self._debugger.attach(run)
            return True

        if not (playback.recording.has_trace or self._store.view.is_own):
            self._dashboard.show_toast(
                "no timeline: this recording has no messages. While recording, run ':messages on' first", bad=True
            )
        elif not self._debugger.has_run:
            self._dashboard.show_toast(LOADING_NOTICE)
            self._show_when_ready(load)
        else:
            self._show()

    # ---- a running lab ----------------------------------------------------------------------------------------------

    def _open_lab(self, session: TracedSession) -> None:
        """Turn tracing on if necessary and permitted, then show the timeline or report why there is none."""
        view = self._store.view
        trace = self._trace or self._start_trace(session)
        if not (trace.is_receiving or view.closed or self._store.ui.observer):
            self._dashboard.submit("messages on")
        if trace.has_messages:
            self._show()
        elif view.closed:
            self._dashboard.show_toast("no timeline: the lab stopped before tracing started", bad=True)
        elif view.frozen:
            self._dashboard.show_toast("no messages traced yet: resume the frozen lab, then press 4", bad=True)
        elif self._store.ui.observer:
            self._show_when_ready(lambda: self._wait_for_messages(trace))
        else:
            self._show()
            self._store.dispatch(r.StateChanged(DebuggerState(source="lab", notice=TRACING_STARTED_NOTICE)))
        self._dashboard.run_in_background(trace.refresh(), "timeline")

    async def _wait_for_messages(self, timeline: LabTimeline) -> bool:
        """Wait up to `OBSERVER_WAIT_S` for a first report, and return whether one arrived."""
        for _ in range(round(OBSERVER_WAIT_S / FIRST_DRAW_INTERVAL_S)):
            if timeline.has_messages:
                return True
            await asyncio.sleep(FIRST_DRAW_INTERVAL_S)
        self._dashboard.show_toast("no timeline: tracing is off; an operator can start it by pressing 4", bad=True)
        return False

    def _start_trace(self, session: TracedSession) -> LabTimeline:
        """Create the lab's trace, subscribe it to events and message reports, and attach it to the debugger."""
        store = self._store
        trace = self._trace = LabTimeline(
            lambda: store.view, lambda: store.ui.screen == "time", self._lab.validate_and_send
        )
        store.listen_to_events(trace.add_events)
        session.subscribe_to_trace(trace.add_reports)
        self._follow_timeline(trace)
        return trace

    def _follow_timeline(self, timeline: LiveTimeline) -> None:
        """Attach a running lab's timeline to the debugger, and keep it and the selection up to date."""
        store = self._store
        store.dispatch(r.StateChanged(DebuggerState(source="lab")))
        self._debugger.attach(timeline)
        update_screen = timeline.on_change

        def changed(view: DebugView) -> None:
            state = self._selection_after(view)
            update_screen(view)
            if state != store.ui.of(DebuggerState):
                store.dispatch(r.StateChanged(state))

        timeline.on_change = changed
        self._dashboard.run_in_background(timeline.advance(), "timeline")

    def _selection_after(self, new_view: DebugView) -> DebuggerState:
        """Return the selection to use after the timeline is redrawn as `new_view`.

        A selection on the last row follows new rows, unless the user is inspecting something. Any other selection stays
        on its step.
        """
        old = self._store.get(DebugView)
        ui = self._store.ui
        state = selection.debugger_state(ui)
        if new_view.branch is old.branch:
            return state
        at_end = selection.selected_index(old, ui) >= len(selection.visible_rows(old, ui)) - 1
        is_following = at_end or self.is_following_suspended
        # The user is inspecting a zoomed pane, an answer, a command in progress or a search match.
        is_held = bool(ui.zoom or new_view.command or new_view.running_command or state.match_number)
        self._held_selection = (state.row, state.step) if is_following and is_held and not state.match_number else None
        if is_following and not is_held:
            return replace(
                state,
                row=max(0, len(selection.visible_rows(new_view, ui)) - 1),
                message=0,
                step=new_view.branch.step_count,
            )
        if new_view.branch.trace is not old.branch.trace:
            step = min(selection.selected_step(old, ui), new_view.branch.step_count)
            return selection.select_step(new_view.branch, replace(state, expanded_folds=(), match_number=0), step)
        return state
