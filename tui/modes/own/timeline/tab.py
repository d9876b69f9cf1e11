"""The timeline tab of a lab of user-supplied nodes, which shows the messages between the nodes."""

from msgspec.structs import replace

from cluster.debugger.debugger import WriteFile
from cluster.debugger.diagrams.diagram_rows import HELD
from cluster.debugger.user_systems.run import ObservedRun
from cluster.lab.session.playback import Playback
from cluster.lab.session.recording import Recording
from cluster.telemetry.event_types.messages import InterceptionChanged, MessagesLogged, MessagesManipulated
from cluster.telemetry.events import Event, FreezeChanged
from tui.modes.debugger.auto_scroll import AutoScroll
from tui.modes.debugger.panes import selection
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.state import DebuggerState
from tui.modes.debugger.timeline_tab import TimelineHost, TimelineTab
from tui.modes.debugger.view import DebugView
from tui.modes.own.timeline.run import UserNodeTimeline, load_recorded_timeline
from tui.shell.controller import Context


class UserNodeTimelineTab(TimelineTab):
    """The tab for a running lab or a replay. `save_export` saves the files that the user exports."""

    def __init__(self, context: Context, debugger: TimelineHost, save_export: WriteFile | None) -> None:
        super().__init__(context, debugger)
        self.auto_scroll = _WaitingMessageAutoScroll(context.store)
        self._save_export = save_export
        self._timeline: UserNodeTimeline | None = None
        self._has_intervened = False  # true from an operator's intervention until the next logged messages

    def open(self) -> None:
        if isinstance(self._session, Playback):
            super().open()
            return
        self.collect_trace()
        self._show()
        self._refresh()

    def collect_trace(self) -> None:
        """Start collecting the lab's messages without opening the tab."""
        if self._timeline is None:
            store = self._store
            self._timeline = UserNodeTimeline(
                lambda: store.view, lambda: store.ui.screen == "timeline", self._save_export
            )
            store.listen_to_events(self._add_events)
            self._attach_live_timeline(self._timeline)

    async def read_run(self) -> ObservedRun:
        """Return the running lab's trace, with all events so far."""
        self.collect_trace()
        assert self._timeline is not None, "`collect_trace` created it"
        await self._timeline.refresh()
        return self._timeline.run

    def restart_trace(self) -> None:
        """Start the timeline afresh, because the dashboard was suspended and has missed messages."""
        if self._timeline is not None:
            self._timeline.restart()

    def _load_recording(self, recording: Recording) -> DebugRun:
        return load_recorded_timeline(recording, self._save_export)

    def _add_events(self, events: tuple[Event, ...]) -> None:
        """Add events to the timeline.

        New messages normally appear at the next periodic redraw. They appear at once if the lab is frozen, or if the
        user has just intervened, for example by delivering a held message.
        """
        assert self._timeline is not None, "events are received only while tracing"
        self._timeline.add_events(events)
        self._has_intervened |= any(
            isinstance(event, MessagesManipulated | InterceptionChanged | FreezeChanged) for event in events
        )
        has_messages = any(isinstance(event, MessagesLogged) for event in events)
        if has_messages and (self._has_intervened or self._store.view.frozen):
            self._has_intervened = False
            self._refresh()

    def _refresh(self) -> None:
        if self._timeline is not None:
            self._dashboard.run_in_background(self._timeline.refresh(), "timeline")


class _WaitingMessageAutoScroll(AutoScroll):
    """Auto-scrolls to a waiting message, if there is one, instead of to the newest row."""

    def _next_selection(self, new_view: DebugView) -> DebuggerState:
        """Return the screen's state with the row to select in `new_view`, the redrawn timeline.

        If the user has scrolled back to an earlier row, it stays selected. Otherwise, select the first row that exists:
        1. The selected message, if it is waiting.
        2. The waiting message at which a breakpoint froze the lab.
        3. The oldest waiting message.
        4. The delivery or loss of the selected message, if it was waiting until now.
        5. The newest row.
        """
        old = self._store.mode_view(DebugView)
        ui = self._store.ui
        state = super()._next_selection(new_view)
        if new_view.branch is old.branch:
            return state
        row = selection.selected_row(old, ui)
        was_waiting = row is not None and row.kind == HELD
        rows = selection.expand_folds(new_view.branch, state.expanded_folds)
        if not was_waiting and (state.step_override != new_view.branch.step_count or state.match_number):
            return state
        # Waiting messages are listed last, so their row indexes change whenever rows are added.
        waiting = {number: index for index, each in enumerate(rows) if each.kind == HELD for number in each.messages}
        if not waiting:
            handled = selection.selected_message(old, ui) if was_waiting else 0
            index = selection.index_rows(new_view.branch, state.expanded_folds).row_by_message.get(handled)
            if index is not None:
                return replace(state, row=index, message_id=handled, step_override=0)
            return replace(state, row=max(0, len(rows) - 1), message_id=0, step_override=new_view.branch.step_count)
        preferred = (selection.selected_message(old, ui), self._store.view.traffic.interception.stopped_at)
        number = next((number for number in preferred if number in waiting), min(waiting))
        return replace(state, row=waiting[number], message_id=number, step_override=new_view.branch.step_count)
