"""The timeline tab of a lab of user-supplied nodes, which shows the messages between the nodes.

The user can hold messages back or freeze the lab. A message that this keeps from its receiver is *waiting*.
"""

from __future__ import annotations

from msgspec.structs import replace

from cluster.causes.debugger import WriteFile
from cluster.causes.diagram_rows import HELD
from cluster.session.playback import Playback
from cluster.telemetry.events import Event, FreezeChanged
from cluster.telemetry.traffic import InterceptionChanged, MessagesLogged, MessagesManipulated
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
        self._expects_messages = False  # whether the next logged messages are the result of an operator's command

    def open(self) -> None:
        if isinstance(self._session, Playback):
            super().open()
            return
        self.collect_trace()
        self._show()
        self._refresh()

    def collect_trace(self) -> None:
        if self._timeline is None:
            store = self._store
            self._timeline = UserNodeTimeline(
                lambda: store.view, lambda: store.ui.screen == "timeline", self._save_export
            )
            store.listen_to_events(self._add_events)
            self._attach_live_timeline(self._timeline)

    def restart_trace(self) -> None:
        if self._timeline is not None:
            self._timeline.restart()

    def _load_recording(self, path: str) -> DebugRun:
        return load_recorded_timeline(path, self._save_export)

    def _add_events(self, events: tuple[Event, ...]) -> None:
        """Add events to the trace, and redraw at once if the user is likely to be expecting their messages."""
        assert self._timeline is not None, "events are received only while tracing"
        self._timeline.add_events(events)
        self._expects_messages |= any(
            isinstance(event, MessagesManipulated | InterceptionChanged | FreezeChanged) for event in events
        )
        has_messages = any(isinstance(event, MessagesLogged) for event in events)
        # The user expects messages while the lab is frozen, and just after an intervention.
        if has_messages and (self._expects_messages or self._store.view.frozen):
            self._expects_messages = False
            self._refresh()

    def _refresh(self) -> None:
        if self._timeline is not None:
            self._dashboard.run_in_background(self._timeline.refresh(), "timeline")


class _WaitingMessageAutoScroll(AutoScroll):
    """Follows the waiting messages, if there are any, instead of the newest row."""

    def _selection_after(self, new_view: DebugView) -> DebuggerState:
        """Return the selection for the redrawn view.

        A selected message stays selected while it is waiting. Afterwards, or if the selection follows the end of the
        timeline, select the first of these that exists:
        1. The message at which a breakpoint froze the lab.
        2. The oldest waiting message.
        3. The delivery or loss of the previously selected message.
        4. The newest row.
        """
        old = self._store.mode_view(DebugView)
        ui = self._store.ui
        state = super()._selection_after(new_view)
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
