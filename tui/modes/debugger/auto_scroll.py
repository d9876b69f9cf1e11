"""`AutoScroll`: keeps the newest row selected while the timeline of a running lab grows, like `tail -f`."""

from msgspec.structs import replace

from tui.modes.debugger.panes import selection
from tui.modes.debugger.state import DebuggerState
from tui.modes.debugger.target import DebugTarget
from tui.modes.debugger.view import DebugView
from tui.shell import reducer as r
from tui.shell.store import Store


class AutoScroll:
    """Selects the newest row after each redraw, unless the user has scrolled back to an earlier row."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._paused_selection: tuple[int, int] | None = None  # (row, step_override)

    @property
    def is_paused(self) -> bool:
        """Whether auto-scrolling is on hold until the user closes the command output or the zoomed pane."""
        state = selection.debugger_state(self._store.ui)
        return self._paused_selection == (state.row, state.step_override)

    def follow(self, timeline: DebugTarget) -> None:
        """Start following a timeline that is already attached to the debugger screen."""
        store = self._store
        update_screen = timeline.on_change

        def on_change(view: DebugView) -> None:
            state = self._next_selection(view)
            update_screen(view)
            if state != store.ui.mode_state(DebuggerState):
                store.dispatch(r.StateChanged(state))

        timeline.on_change = on_change

    def _next_selection(self, new_view: DebugView) -> DebuggerState:
        """Return the screen's state with the row to select in `new_view`, the redrawn timeline."""
        old = self._store.mode_view(DebugView)
        ui = self._store.ui
        state = selection.debugger_state(ui)
        if new_view.branch is old.branch or not old.is_live:  # the screen may be explaining an instant replay
            return state
        at_end = selection.selected_index(old, ui) >= len(selection.visible_rows(old, ui)) - 1
        is_following = at_end or self.is_paused
        # The user is inspecting a zoomed pane, command output, a command in progress or a search match.
        is_inspecting = bool(ui.zoom or new_view.command or new_view.running_command or state.match_number)
        self._paused_selection = (
            (state.row, state.step_override) if is_following and is_inspecting and not state.match_number else None
        )
        if is_following and not is_inspecting:
            return replace(
                state,
                row=max(0, len(selection.visible_rows(new_view, ui)) - 1),
                message_id=0,
                step_override=new_view.branch.step_count,
            )
        if new_view.branch.trace is not old.branch.trace:
            step = min(selection.selected_step(old, ui), new_view.branch.step_count)
            return selection.select_step(new_view.branch, replace(state, expanded_folds=(), match_number=0), step)
        return state
