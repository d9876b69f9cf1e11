"""Opens the dashboard's timeline tab (key 4), which shows a running lab or a replay on the debugger screen.

While *tracing* is on, the nodes report every message. A *timeline* object holds the trace, draws it as a sequence
diagram, and runs debugger commands such as `why`, which lists the causes of a step.

The dashboard stores the recent trace (see `RollingTrace`), and the timeline reads it only when the tab is opened. A
large or busy lab is not traced until then.
"""

import asyncio
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, Protocol

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.debugger.answers.reasons import Reason
from cluster.debugger.claims import TraceIncomplete
from cluster.debugger.detector.state import detector_at
from cluster.lab.session.playback import Playback
from cluster.lab.session.recorded_trace import load_recorded_run
from cluster.lab.session.recording import Recording
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.tracing.turns import GapCause
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.auto_scroll import AutoScroll
from tui.modes.debugger.lab_timeline import BuiltinLabTimeline, build_timeline
from tui.modes.debugger.polling_timeline import FIRST_DRAW_INTERVAL_S, PollingTimeline
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.state import LOADING_NOTICE, DebuggerState, RunSource
from tui.modes.debugger.target import DebugTarget
from tui.modes.debugger.view import DebugView
from tui.modes.lab.mode import LabMode
from tui.modes.lab.questions import Question, find_latest_event, timeline_lead_s
from tui.shell import reducer as r
from tui.shell.controller import Context

# A read-only client cannot turn tracing on, and waits this long to find out whether it is on.
READ_ONLY_CLIENT_WAIT_S = 1.0
# How long a question about the present waits for a new trace to include the failure detectors' states.
DETECTOR_STATES_WAIT_S = 3.0
TRACING_STARTED_NOTICE = (
    "Message tracing started. The lab is still running. Press p to partition, f to freeze, or esc to go back."
)
BEFORE_TIMELINE_NOTICE = (
    "Some causes are older than this timeline. To explain an earlier event, select it in the event log and press W."
)
_LIVE_TAB_STATE = DebuggerState(source=RunSource.LIVE, is_timeline_tab=True)


class TimelineHost(Protocol):
    """The parts of the debugger's controller that the tab uses."""

    @property
    def is_attached(self) -> bool: ...
    def attach(self, target: DebugTarget) -> None: ...
    def select_newest_row(self) -> None: ...
    def select_step(self, step: int) -> None: ...


class TimelineTab:
    """Creates the timeline of the lab or replay on first use, and attaches it to the debugger screen."""

    def __init__(self, context: Context, debugger: TimelineHost) -> None:
        self._dashboard = context.dashboard
        self._store = context.store
        self._session = context.session
        self._lab = context.controller_for_class(LabMode)
        self._debugger = debugger
        self._lab_timeline: BuiltinLabTimeline | None = None
        self._run: DebugRun | None = None  # what the screen shows: a lab's timeline or a recording
        self._shown_event_us: Micros = 0
        self.auto_scroll = AutoScroll(context.store)
        self._not_opening = asyncio.Event()  # clear while the tab waits to be shown
        self._not_opening.set()

    @property
    def is_shown(self) -> bool:
        """Whether the debugger screen shows this tab. It can also show a re-enactment."""
        ui = self._store.ui
        return ui.screen == "timeline" and ui.mode_state(DebuggerState).is_timeline_tab

    def open(self) -> None:
        """Show the timeline of the lab or replay, or report why there is none."""
        if not self._not_opening.is_set():
            self._dashboard.show_toast(LOADING_NOTICE)
        elif isinstance(self._session, Playback):
            self._open_replay(self._session)
        elif self._lab.rolling_trace is not None:
            self._open_lab()
        else:
            self._dashboard.show_toast("no timeline: this session has no messages", bad=True)

    def collect_trace(self) -> None:
        """Follow the lab's trace from its start, without opening the tab. Tracing must already be on."""
        self._dashboard.run_in_background(self._get_lab_timeline().load(0, 0, follows=True), "timeline")

    def describe_missing_history(self, causes: Iterable[Reason]) -> str:
        """Return a notice if one of the `causes` that `why` listed is older than a lab's timeline, or else ""."""
        gaps = (reason.claim.cause for reason in causes if isinstance(reason.claim, TraceIncomplete))
        return BEFORE_TIMELINE_NOTICE if self._lab_timeline is not None and GapCause.BEFORE_TRACE in gaps else ""

    # ---- questions --------------------------------------------------------------------------------------------------

    @property
    def is_tracing(self) -> bool:
        """Whether the nodes of a running lab report their messages. It is true for any other session."""
        rolling_trace = self._lab.rolling_trace
        return rolling_trace is None or rolling_trace.is_receiving or bool(self._store.view.closed)

    @property
    def trace_start_us(self) -> Micros:
        return 0 if self._lab.rolling_trace is None else self._lab.rolling_trace.start_us

    def can_answer(self, question: Question) -> bool:
        """Return False if the question is about a moment that a running lab's stored trace lacks."""
        rolling_trace = self._lab.rolling_trace
        return rolling_trace is None or not question.at_us or rolling_trace.covers(question.at_us)

    async def open_at(self, question: Question, view: ClusterView) -> int | None:
        """Show the timeline, and return the step at which to ask `question`, or None if there is no timeline.

        `view` is the state of the lab when the user asked.
        """
        at_us = question.at_us or view.now_us
        if self._lab.rolling_trace is not None:
            await self._open_excerpt(question, at_us)
        elif self._store.ui.screen != "timeline":
            self.open()
            await self._not_opening.wait()
        if self._run is None or self._store.ui.screen != "timeline":
            return None
        if isinstance(self._run, PollingTimeline):
            await self._run.refresh()
            if not question.at_us:
                return self._run.view.branch.step_count
        return self._run.find_step(at_us, question.topic if question.is_event else "")

    def format_time(self, host_us: Micros) -> str:
        """Format a host time as the open timeline's time bar does."""
        assert self._run is not None, "the timeline is open"
        return f"{self._run.to_trace_time(host_us) / SECOND:.1f} s"

    async def _open_excerpt(self, question: Question, at_us: Micros) -> None:
        """Show the part of a running lab's trace that `question` needs. Turn tracing on if it is about the present."""
        timeline = self._get_lab_timeline()
        timeline.clear_output()
        if self._store.ui.screen != "timeline":
            self._show()
        self._show_notice(LOADING_NOTICE)
        starts_tracing = not (question.at_us or self.is_tracing or self._store.ui.observer)
        if starts_tracing:
            self._dashboard.submit("messages on")
        await timeline.load(at_us, question.lead_s, follows=False)
        # Wait for the reports of an event that has only just happened, and for the first states in a new trace.
        await self._wait_for_reports(
            timeline,
            lambda: timeline.merged_us > question.at_us and (not starts_tracing or self._has_detector_states()),
        )

    async def _wait_for_reports(self, timeline: BuiltinLabTimeline, have_arrived: Callable[[], bool]) -> None:
        for _ in range(round(DETECTOR_STATES_WAIT_S / FIRST_DRAW_INTERVAL_S)):
            if have_arrived():
                return
            await asyncio.sleep(FIRST_DRAW_INTERVAL_S)
            await timeline.refresh()

    def _has_detector_states(self) -> bool:
        """Return whether the trace includes the state of every running node's failure detector."""
        branch = self._store.mode_view(DebugView).branch
        running = (node.node for node in self._store.view.nodes.values() if node.process == "up")
        return all(detector_at(branch.trace, node, branch.step_count) is not None for node in running)

    def restart_trace(self) -> None:
        """Start the timeline afresh, because the dashboard was suspended and has missed messages.

        The built-in lab's timeline needs nothing, because it notices that the stored trace was cleared.
        """

    def _show_notice(self, text: str) -> None:
        self._store.dispatch(r.StateChanged(replace(self._store.ui.mode_state(DebuggerState), notice=text)))

    def _show(self) -> None:
        self._store.dispatch(r.ScreenChosen("timeline", self._dashboard.pane_count()))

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

    def _load_recording(self, recording: Recording) -> DebugRun:
        return build_timeline(load_recorded_run(recording))

    def _open_replay(self, playback: Playback) -> None:
        async def load() -> bool:
            run = await asyncio.to_thread(self._load_recording, playback.recording)
            self._store.dispatch(r.StateChanged(DebuggerState(source=RunSource.RECORDING, is_timeline_tab=True)))
            self._run = run
            self._debugger.attach(run)
            return True

        if not (playback.recording.has_trace or self._store.view.has_user_nodes):
            self._dashboard.show_toast(
                "no timeline: this recording has no messages. While recording, run ':messages on' first", bad=True
            )
        elif not self._debugger.is_attached:
            self._dashboard.show_toast(LOADING_NOTICE)
            self._show_when_ready(load)
        else:
            self._show()

    # ---- a running lab ----------------------------------------------------------------------------------------------

    def _open_lab(self) -> None:
        """Turn tracing on if permitted, then show a timeline that follows the lab, or report why there is none."""
        view = self._store.view
        timeline = self._get_lab_timeline()
        # Even a lab that traces by default needs the command, which also starts recording the trace.
        if not ((timeline.is_following and self.is_tracing) or view.closed or self._store.ui.observer):
            self._dashboard.submit("messages on")
        if self.trace_start_us:
            self._show()
        elif view.closed:
            self._dashboard.show_toast("no timeline: the lab stopped before tracing started", bad=True)
        elif view.frozen:
            self._dashboard.show_toast("no messages traced yet: resume the frozen lab, then press 4", bad=True)
        elif self._store.ui.observer:
            self._show_when_ready(self._wait_for_trace)
        else:
            self._show()
            self._show_notice(TRACING_STARTED_NOTICE)
        self._dashboard.run_in_background(self._follow(timeline), "timeline")

    async def _follow(self, timeline: BuiltinLabTimeline) -> None:
        """Follow the lab. If there is a notable event that the tab has not shown yet, select it instead."""
        view = self._store.view
        event = find_latest_event(view)
        if event is not None and (event.at_us <= self._shown_event_us or not self.can_answer(event)):
            event = None
        if timeline.is_following and (event is None or timeline.agrees_with_event_log(event.at_us)):
            await timeline.refresh()
        else:
            timeline.clear_output()
            self._debugger.select_newest_row()
            at_us = view.now_us
            lead_s = timeline_lead_s(view)
            if event is not None:
                at_us = event.at_us
                lead_s = max(event.lead_s, lead_s - lab_age_us(view, at_us) // SECOND)
            await timeline.load(at_us, lead_s, follows=True)
        if event is None:
            return
        await self._wait_for_reports(timeline, lambda: timeline.merged_us > event.at_us)
        if self.is_shown and timeline.is_following:
            self._shown_event_us = event.at_us
            self._debugger.select_step(timeline.find_step(event.at_us, event.topic))
            when = self.format_time(event.at_us)
            self._show_notice(f"This happened at {when}. Press w to see {event.text}, or end to follow the lab.")

    async def _wait_for_trace(self) -> bool:
        """Wait up to `READ_ONLY_CLIENT_WAIT_S` for the trace to start, and return whether it did."""
        for _ in range(round(READ_ONLY_CLIENT_WAIT_S / FIRST_DRAW_INTERVAL_S)):
            if self.trace_start_us:
                return True
            await asyncio.sleep(FIRST_DRAW_INTERVAL_S)
        self._dashboard.show_toast("no timeline: tracing is off; an operator can start it by pressing 4", bad=True)
        return False

    def _get_lab_timeline(self) -> BuiltinLabTimeline:
        """Return the lab's timeline. On first use, create it and attach it to the screen."""
        if self._lab_timeline is None:
            store = self._store
            assert self._lab.rolling_trace is not None, "the lab is running and has built-in nodes"
            self._lab_timeline = BuiltinLabTimeline(
                self._lab.rolling_trace,
                lambda: store.view,
                lambda: self.is_shown,
                self._lab.validate_and_send,
            )
            self._attach_live_timeline(self._lab_timeline)
        return self._lab_timeline

    def _attach_live_timeline(self, timeline: PollingTimeline) -> None:
        """Attach a running lab's timeline to the debugger screen, and keep it and the selection up to date."""
        self._store.dispatch(r.StateChanged(_LIVE_TAB_STATE))
        self._run = timeline
        self._debugger.attach(timeline)
        self.auto_scroll.follow(timeline)
        self._dashboard.run_in_background(timeline.advance(), "timeline")
