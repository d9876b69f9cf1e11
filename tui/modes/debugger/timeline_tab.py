"""Opens the dashboard's timeline tab (key 4), which shows a running lab or a replay on the debugger screen.

While *tracing* is on, the nodes report every message. The result is the *trace*: the lab's messages and events in time
order, numbered as *steps*. A *timeline* object holds the trace, draws it as a sequence diagram, and runs debugger
commands such as `why`, which lists the causes of a step.

Tracing starts when the tab is first opened, or at startup with `--messages`. It stays on while other tabs are shown, so
that the trace includes the faults injected there.
"""

from __future__ import annotations

import asyncio
from bisect import bisect_right
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, Protocol, runtime_checkable

from msgspec.structs import replace

from cluster.causes.detector.state import detector_at
from cluster.causes.reasons import Reason
from cluster.session.playback import Playback
from cluster.telemetry.control import BreakpointReached, TraceBatch
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.auto_scroll import AutoScroll
from tui.modes.debugger.lab_timeline import BuiltinLabTimeline, load_recorded_timeline
from tui.modes.debugger.polling_timeline import FIRST_DRAW_INTERVAL_S, PollingTimeline
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.state import DebuggerState, RunSource
from tui.modes.debugger.target import DebugTarget
from tui.modes.debugger.view import Branch, DebugView
from tui.modes.lab.mode import LabMode
from tui.modes.lab.panes.detector.pair import selected_pair
from tui.shell import reducer as r
from tui.shell.controller import Context

# A read-only client cannot turn tracing on, and waits this long to find out whether it is on.
READ_ONLY_CLIENT_WAIT_S = 1.0
# How long `explain_suspicion` waits for a new trace to include the failure detectors' states.
DETECTOR_STATES_WAIT_S = 3.0
LOADING_NOTICE = "loading messages …"
TRACING_STARTED_NOTICE = (
    "Message tracing started. The lab is still running. Press p to partition, f to freeze, or 1 to go back."
)
_LIVE_TAB_STATE = DebuggerState(source=RunSource.LIVE, is_timeline_tab=True)


@runtime_checkable
class TracedSession(Protocol):
    """A session that can deliver the trace of a running lab."""

    def subscribe_to_trace(self, on_trace: Callable[[TraceBatch | BreakpointReached], None]) -> None: ...


class TimelineHost(Protocol):
    """The parts of the debugger's controller that the tab uses."""

    @property
    def is_attached(self) -> bool: ...
    def attach(self, target: DebugTarget) -> None: ...
    def run_command_at(self, step: int | None, command: str) -> None: ...


class TimelineTab:
    """Creates the timeline of the lab or replay on first use, and attaches it to the debugger screen."""

    def __init__(self, context: Context, debugger: TimelineHost) -> None:
        self._dashboard = context.dashboard
        self._store = context.store
        self._session = context.session
        self._lab = context.controller_for_class(LabMode)
        self._debugger = debugger
        self._lab_timeline: BuiltinLabTimeline | None = None
        self.auto_scroll = AutoScroll(context.store)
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
        """Start collecting the lab's trace without opening the tab. Tracing must already be on."""
        if self._lab_timeline is None and isinstance(self._session, TracedSession):
            self._create_lab_timeline(self._session)

    def describe_missing_history(self, causes: Iterable[Reason]) -> str:
        """Return a notice if one of the `causes` that `why` listed is older than the trace, or else ""."""
        return "" if self._lab_timeline is None else self._lab_timeline.describe_missing_history(causes)

    def explain_suspicion(self) -> None:
        """Open the tab and run `why PEER suspected by OBSERVER` for the nodes that the failure detector chart shows."""
        view = self._store.view  # read now, because a replay keeps playing while its timeline loads
        pair = selected_pair(view, self._store.ui)
        if pair is None:
            self._dashboard.show_toast("nothing to explain: a failure detector needs at least two nodes", bad=True)
            return
        self.open()
        command = f"why {pair.peer} suspected by {pair.observer}"
        self._dashboard.run_in_background(self._run_command_when_shown(command, view), "timeline")

    async def _run_command_when_shown(self, command: str, view: ClusterView) -> None:
        """Run a debugger command once the tab is shown.

        For a running lab, the command applies to the newest step. For a replay, it applies to the step that `view` has
        reached.
        """
        await self._not_opening.wait()
        # A new trace cannot explain a suspicion until it includes the state of every node's failure detector.
        for _ in range(round(DETECTOR_STATES_WAIT_S / FIRST_DRAW_INTERVAL_S)):
            if self._store.ui.screen != "timeline":
                return  # there is no timeline, or the user has moved on
            if self._lab_timeline is not None:
                await self._lab_timeline.refresh()
            if self._lab_timeline is None or self._has_detector_states():
                break
            await asyncio.sleep(FIRST_DRAW_INTERVAL_S)
        is_live = self._lab_timeline is not None
        step = None if is_live else _find_replay_step(self._store.mode_view(DebugView).branch, view)
        self._debugger.run_command_at(step, command)

    def _has_detector_states(self) -> bool:
        """Return whether the trace includes the state of every running node's failure detector."""
        branch = self._store.mode_view(DebugView).branch
        running = (node.node for node in self._store.view.nodes.values() if node.process == "up")
        return all(detector_at(branch.trace, node, branch.step_count) is not None for node in running)

    def restart_trace(self) -> None:
        """Start the timeline afresh, because the dashboard was suspended and has missed messages."""
        if self._lab_timeline is not None:
            self._lab_timeline.restart()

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

    def _load_recording(self, path: str) -> DebugRun:
        return load_recorded_timeline(path)

    def _open_replay(self, playback: Playback) -> None:
        async def load() -> bool:
            run = await asyncio.to_thread(self._load_recording, playback.recording.path)
            self._store.dispatch(r.StateChanged(DebuggerState(source=RunSource.RECORDING, is_timeline_tab=True)))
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

    def _open_lab(self, session: TracedSession) -> None:
        """Turn tracing on if necessary and permitted, then show the timeline or report why there is none."""
        view = self._store.view
        timeline = self._lab_timeline or self._create_lab_timeline(session)
        if not (timeline.is_receiving or view.closed or self._store.ui.observer):
            self._dashboard.submit("messages on")
        if timeline.has_started:
            self._show()
        elif view.closed:
            self._dashboard.show_toast("no timeline: the lab stopped before tracing started", bad=True)
        elif view.frozen:
            self._dashboard.show_toast("no messages traced yet: resume the frozen lab, then press 4", bad=True)
        elif self._store.ui.observer:
            self._show_when_ready(lambda: self._wait_for_trace(timeline))
        else:
            self._show()
            self._store.dispatch(r.StateChanged(replace(_LIVE_TAB_STATE, notice=TRACING_STARTED_NOTICE)))
        self._dashboard.run_in_background(timeline.refresh(), "timeline")

    async def _wait_for_trace(self, timeline: BuiltinLabTimeline) -> bool:
        """Wait up to `READ_ONLY_CLIENT_WAIT_S` for the trace to start, and return whether it did."""
        for _ in range(round(READ_ONLY_CLIENT_WAIT_S / FIRST_DRAW_INTERVAL_S)):
            if timeline.has_started:
                return True
            await asyncio.sleep(FIRST_DRAW_INTERVAL_S)
        self._dashboard.show_toast("no timeline: tracing is off; an operator can start it by pressing 4", bad=True)
        return False

    def _create_lab_timeline(self, session: TracedSession) -> BuiltinLabTimeline:
        """Create the lab's timeline, subscribe it to the lab's events and trace, and attach it to the screen."""
        store = self._store
        timeline = self._lab_timeline = BuiltinLabTimeline(
            lambda: store.view, lambda: store.ui.screen == "timeline", self._lab.validate_and_send
        )
        store.listen_to_events(timeline.add_events)
        session.subscribe_to_trace(timeline.add_reports)
        self._attach_live_timeline(timeline)
        return timeline

    def _attach_live_timeline(self, timeline: PollingTimeline) -> None:
        """Attach a running lab's timeline to the debugger screen, and keep it and the selection up to date."""
        self._store.dispatch(r.StateChanged(_LIVE_TAB_STATE))
        self._debugger.attach(timeline)
        self.auto_scroll.follow(timeline)
        self._dashboard.run_in_background(timeline.advance(), "timeline")


def _find_replay_step(branch: Branch, view: ClusterView) -> int | None:
    """Return the last step that a replay has reached in `view`, or None before its lab starts."""
    if view.lab is None:
        return None
    changes = [*(speed.since_us for speed in view.speeds), view.now_us]
    frozen_us = sum(
        end_us - speed.since_us for speed, end_us in zip(view.speeds, changes[1:], strict=True) if not speed.pace
    )
    elapsed_us = view.now_us - view.lab.at_us - frozen_us  # trace time stops during a freeze
    return max(1, bisect_right(range(branch.step_count + 1), elapsed_us, key=branch.time_of_step) - 1)
