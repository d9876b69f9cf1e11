"""`DiagramNavigator`: moves the selection in the debugger's sequence diagram.

For example, the user selects a vote and presses `c` to jump to the vote request that caused it.
"""

from msgspec.structs import replace

from cluster.debugger.answers.reasons import Reason
from cluster.debugger.diagrams.diagram_rows import EXTERNAL_EVENT, FOLD, DiagramRow
from tui.modes.debugger.panes import causality, selection
from tui.modes.debugger.panes.diagram import row_index_at_line
from tui.modes.debugger.search import SearchController
from tui.modes.debugger.state import DebuggerState
from tui.modes.debugger.target import Destination
from tui.modes.debugger.view import DebugView
from tui.shell import reducer as r
from tui.shell.store import Store


class DiagramNavigator:
    """Selects rows, messages and steps. If a jump is impossible, a one-line notice below the diagram says why."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.search = SearchController(store, self)

    def go_to(self, step: int, message: int = 0, match_number: int = 0, match_count: int = 0) -> None:
        """Select `step` and, unless `message` is 0, the message with that ID.

        If the step is a search match, `match_number` and `match_count` give its position, as in "2 of 17".
        """
        state = selection.select_step(self._view.branch, self._state, step, message)
        self._set_state(
            replace(state, why_index=self._why_index_after_move, match_number=match_number, match_count=match_count)
        )

    def go_to_destination(self, destination: Destination) -> None:
        if destination.is_newest_row:
            self.go_to_end()
        else:
            self.go_to(destination.step, destination.message)

    def go_to_reason(self, reason: Reason) -> None:
        self.go_to(reason.step, reason.message_id)

    def go_to_start(self) -> None:
        self._select(row=0, message_id=0)

    def go_to_end(self) -> None:
        self._select(row=len(self._rows) - 1, message_id=0, step_override=self._view.branch.step_count)

    def move_by_rows(self, offset: int) -> None:
        index = selection.selected_index(self._view, self._store.ui) + offset
        self._select(row=min(max(0, index), max(0, len(self._rows) - 1)), message_id=0)

    def select_row_at_line(self, line: int, height: int) -> None:
        """Select the row at screen line `line` of a diagram that is `height` lines high."""
        row = row_index_at_line(self._view, self._store.ui, height, line)
        if row is not None:
            self._select(row=row, message_id=0)

    def move_by_message(self, direction: int) -> None:
        """Select the next (`direction` = 1) or previous (-1) message. At the end of a row, move to the adjacent row."""
        view = self._view
        ui = self._store.ui
        row = selection.selected_row(view, ui)
        if row is None:
            return
        position = row.messages.index(selection.selected_message(view, ui)) + direction if row.messages else -1
        if 0 <= position < len(row.messages):
            self._select(message_id=row.messages[position])
            return
        index = selection.selected_index(view, ui) + direction
        if 0 <= index < len(self._rows):
            other = self._rows[index].messages
            self._select(row=index, message_id=(other[0] if direction > 0 else other[-1]) if other else 0)

    def go_to_cause(self) -> None:
        """Select the direct cause of the selected row, or show a notice if there is none."""
        row = selection.selected_row(self._view, self._store.ui)
        if row is not None and row.kind == FOLD and not self._view.branch.trace.protocols.server_names:
            # A fold has no single cause, so select the message inside it that caused a later row.
            cause = causality.find_cause_inside_fold(self._view, self._store.ui)
            if cause is None:
                self.show_notice("this row is collapsed: press enter to expand it, select a message, then press c")
            else:
                self.go_to(cause.step, cause.message_id)
            return
        older = causality.find_direct_cause(self._view, self._store.ui)
        if older is None and self._view.branch.trace.protocols.server_names:
            self.show_notice(causality.UNTRACED_SERVERS)
        elif older is None:
            self.show_notice("no earlier cause: this event came from a timer, client, fault or startup")
        else:
            self.go_to(older.step, older.message_id)

    def go_to_effect(self) -> None:
        """Select the first direct effect of the selected row, or show a notice if there is none."""
        view = self._view
        ui = self._store.ui
        row = selection.selected_row(self._view, self._store.ui)
        effect_rows = causality.effect_row_indexes(view, ui) - {selection.selected_index(view, ui)}
        if effect_rows:
            self._select(row=min(effect_rows), message_id=0)
        elif row is not None and row.kind == FOLD:
            self.show_notice("this row is collapsed: press enter to expand it, select a message, then press e")
        elif row is not None and row.kind == EXTERNAL_EVENT:
            self.show_notice("no effect found: this fault caused no election or leader step-down")
        else:
            self.show_notice("no effect found: this event caused no further messages")

    def expand_fold(self, fold: DiagramRow) -> None:
        self._select(expanded_folds=(*self._state.expanded_folds, fold.step), message_id=0)

    def find_enclosing_fold(self) -> DiagramRow | None:
        """Return the expanded fold that contains the selected row, or None."""
        row = selection.selected_row(self._view, self._store.ui)
        folds = (
            fold for fold in self._view.branch.rows if fold.kind == FOLD and fold.step in self._state.expanded_folds
        )
        return next((fold for fold in folds if any(inner is row for inner in fold.folded_rows)), None)

    def collapse_fold(self, fold: DiagramRow) -> None:
        """Collapse an expanded fold and select it."""
        expanded = tuple(step for step in self._state.expanded_folds if step != fold.step)
        state = replace(self._state, expanded_folds=expanded)
        # No message has the ID -1, so `select_step` finds no reason to expand the fold again.
        self._set_state(selection.select_step(self._view.branch, state, fold.step, -1))

    def show_notice(self, text: str) -> None:
        text = self._store.ui.hide_secrets(text)  # it can quote a search or a command
        text = self._store.ui.adapt_commands(text)
        if text != self._state.notice:
            self._set_state(replace(self._state, notice=text))

    @property
    def _view(self) -> DebugView:
        return self._store.mode_view(DebugView)

    @property
    def _state(self) -> DebuggerState:
        return selection.debugger_state(self._store.ui)

    @property
    def _rows(self) -> tuple[DiagramRow, ...]:
        return selection.visible_rows(self._view, self._store.ui)

    @property
    def _why_index_after_move(self) -> int:
        """The entry to select in the WHY pane, which explains the selected row, after the diagram's selection moves.

        This is the first entry, except that the entry stays unchanged while the pane shows the output of a command.
        """
        return self._state.why_index if self._view.command else 0

    def _select(self, **fields: object) -> None:
        """Set `fields` of the `DebuggerState`, and reset the fields that described the previous selection."""
        self.search.cancel_queued_jumps()
        state = replace(self._state, why_index=self._why_index_after_move, match_number=0, notice="")
        state = replace(state, step_override=0, time_override_us=0)
        self._set_state(replace(state, **fields))

    def _set_state(self, state: DebuggerState) -> None:
        self._store.dispatch(r.StateChanged(state))
