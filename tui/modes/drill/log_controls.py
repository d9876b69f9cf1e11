"""Handles the keys of the LOG pane in an on-call drill: choosing a batch, filtering, searching and pinning.

An *event* is a kind of log line, as counted in the METRICS pane.
"""

from scenarios.drill.model.actions import LineId
from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.console_context import ConsoleContext
from tui.modes.drill.panes import grouped_log, log
from tui.modes.drill.panes.rendering import is_log_grouped, is_searching_all_batches
from tui.modes.drill.state import LOG_PANE
from tui.shell import reducer as r
from tui.state import Prompt, hints

SEARCH_HINT = "Search all logs, for example for an order ID or for WARN. Press enter to apply or esc to cancel."


class LogControls:
    """Changes what the LOG pane shows, and starts the background reads that it needs."""

    def __init__(self, console: ConsoleContext) -> None:
        self._console = console
        self._store = console.store
        self._dashboard = console.dashboard
        self._drill = console.drill
        self._requested_search = ("", 0)  # the last search text, and how many batches had completed

    def request_search(self) -> None:
        """Search the completed batches in the background if the search text has changed or a batch has completed."""
        ui = self._store.ui
        wanted = ui.filter if is_searching_all_batches(ui) else "", len(self._console.view.completed_batches)
        is_new = wanted != self._requested_search
        self._requested_search = wanted
        if is_new and wanted[0]:
            self._dashboard.run_in_background(self._drill.search(ui.filter), "search")

    def keep_current_batch(self) -> None:
        """Keep showing the current batch when the next one starts, until the user presses escape."""
        batch = self._console.view.shown_batch(self._console.state.batch)
        if batch is not None:
            self._console.update_state(batch=batch.number)

    def move(self, by: int) -> None:
        """Move the selection, and stop following new lines and batches."""
        entries = log.matching_entries(self._console.view, self._store.ui)
        index = min(max(0, log.selected_index(entries, self._store.ui) + by), len(entries) - 1)
        if not is_searching_all_batches(self._store.ui):
            self.keep_current_batch()
        if entries:
            self._console.update_state(selected_line_id=entries[index].reference)

    def show_other_batch(self, offset: int) -> None:
        """Show the log of the previous (`offset` = -1) or next (1) batch.

        If a search of all batches was active, its text now filters only that batch.
        """
        numbers = [*dict.fromkeys(batch.number for batch in self._console.view.batches)]
        listed = log.listed_batch(self._console.view, self._store.ui)
        shown = listed or self._console.view.shown_batch(self._console.state.batch)
        if shown is None:
            return
        index = min(max(0, numbers.index(shown.number) + offset), len(numbers) - 1)
        newest = index == len(numbers) - 1
        self._console.update_state(
            batch=0 if newest and offset > 0 else numbers[index], selected_line_id="", searches_all_batches=False
        )
        if not newest:
            self._dashboard.run_in_background(self._drill.load_batch(numbers[index]), "read")

    def show_log(self, text: str = "", process: str = "", *, all_batches: bool = False) -> None:
        """Focus the log, and filter it by `text` and `process`."""
        self._console.focus(LOG_PANE)
        self._console.update_state(process_filter=process, selected_line_id="", searches_all_batches=all_batches)
        self._store.dispatch(r.FilterChanged(text))

    def show_line(self, line_id: LineId, text: str = "") -> None:
        """Select a line in its batch's log, filtered by `text`."""
        self.show_log(text)
        self._show_batch(line_id.batch)
        self._console.update_state(selected_line_id=str(line_id))

    def _show_batch(self, number: int) -> None:
        self._console.update_state(batch=number)
        batch = self._console.view.shown_batch(number)
        if batch is not None and not batch.observation.lines:
            self._dashboard.run_in_background(self._drill.load_batch(number), "read")

    def toggle_grouping(self) -> None:
        """Show all lines instead of the groups, or the groups instead of any list of lines."""
        shows_lines = is_log_grouped(self._store.ui)
        self.show_log()
        self._console.update_state(shows_lines=shows_lines, batch=0)

    def open_group(self) -> None:
        """List the lines of the selected group."""
        if (group := grouped_log.selected_group(self._console.view, self._store.ui)) is not None:
            self.show_log(group.search_phrase, all_batches=True)

    def filter_by_event(self, name: str) -> None:
        """Show an event's log lines. If the displayed batch has none, switch to the newest batch that has."""
        view = self._console.view
        self.show_log(name)
        candidates = (view.shown_batch(self._console.state.batch), *reversed(view.batches))
        with_event = (batch for batch in candidates if batch is not None and name in batch.observation.counts)
        if (batch := next(with_event, None)) is not None:
            self._show_batch(batch.number)

    def filter_by_selected_id(self) -> None:
        """Filter the selected line's batch by an ID in that line, and keep the line selected."""
        entry = log.selected_entry(self._console.view, self._store.ui)
        if entry is None:
            self._dashboard.show_toast("no log line selected", bad=True)
        elif name := log.find_correlation_id(self._console.view, self._store.ui):
            self.show_line(LineId(entry.batch, entry.line.file, entry.line.number), name)
        else:
            self._dashboard.show_toast("no other process logged an ID from this line")

    def open_search_prompt(self) -> None:
        text = self._store.ui.filter if self._console.state.searches_all_batches else ""
        self.show_log(text, all_batches=True)
        self._store.dispatch(r.PromptOpened(Prompt("/", "/", text, hints(SEARCH_HINT))))

    def toggle_pin(self) -> None:
        """Pin or unpin the selected log line. If no single line can be selected yet, lead the trainee to one."""
        view = self._console.view
        entry = log.selected_entry(view, self._store.ui)
        if self._store.ui.pane != LOG_PANE:
            self._console.focus(LOG_PANE)
            self._dashboard.show_toast("select a log line with ↑ ↓, then press e to pin it")
        elif is_log_grouped(self._store.ui):
            self.open_group()
            self._dashboard.show_toast("select one of these lines with ↑ ↓, then press e to pin it")
        elif entry is None:
            self._dashboard.show_toast("no log line selected", bad=True)
        elif view.is_superseded(entry) and entry.reference not in view.pins:
            self._dashboard.show_toast("that period was not scored; select a newer log line", bad=True)
        elif self._is_following_running_batch():  # the line may have arrived after the trainee last read the screen
            self.move(0)
            self._dashboard.show_toast("stopped following the log; check the selected line, then press e to pin it")
        else:
            self.move(0)  # pressing the key again must act on the same line
            self._console.execute(f"{'unpin' if entry.reference in view.pins else 'pin'} {entry.reference}")

    def _is_following_running_batch(self) -> bool:
        batch = self._console.view.shown_batch(self._console.state.batch)
        return not self._console.state.selected_line_id and batch is not None and batch.state == BatchState.RUNNING
