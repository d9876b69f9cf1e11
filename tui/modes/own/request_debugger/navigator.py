"""`RequestNavigator`: moves the selection among an application's requests, or else among its packets."""

from functools import lru_cache

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.debugger.answers.reasons import Reason
from cluster.debugger.debug_commands import parse_pattern_line
from cluster.debugger.user_systems.claims import EntryCited
from cluster.debugger.user_systems.requests.queries import find_entries
from cluster.debugger.user_systems.requests.timeline import Entry, RequestTimeline
from tui.modes.debugger.panes import matches, selection
from tui.modes.debugger.search import SearchController
from tui.modes.debugger.target import Destination
from tui.modes.debugger.view import Branch, DebugView
from tui.modes.own.request_debugger.state import RequestsState, find_row, list_rows, selected_entry, shown_timeline
from tui.modes.own.timeline.controller import UserNodeNavigator
from tui.shell.reducer import StateChanged
from tui.shell.store import Store


class RequestNavigator(UserNodeNavigator):
    """A jump to an entry that the picture hides widens the picture, instead of selecting something else."""

    def __init__(self, store: Store) -> None:
        super().__init__(store)
        self.search = _RequestSearch(store, self)

    @property
    def timeline(self) -> RequestTimeline | None:
        return shown_timeline(self._view, self._store.ui)

    @property
    def entry(self) -> Entry:
        return selected_entry(self._view, self._store.ui)

    @property
    def options(self) -> RequestsState:
        return self._store.ui.mode_state(RequestsState)

    def select_entry(self, entry: Entry, match_number: int = 0, match_count: int = 0) -> None:
        options = replace(self.options, entry=entry.index, shows_packets=False)
        followed = self._view.branch.followed
        if entry.kind == "log":
            options = replace(options, shows_log_lines=True)
        elif followed and not any(each is entry for each in followed):
            options = replace(options, shows_all=True)
        self._store.dispatch(StateChanged(options))
        # The packets' first row has no message, so that no other pane or key takes one for selected.
        self._select(
            row=0,
            step_override=entry.step,
            time_override_us=entry.at_us,
            match_number=match_number,
            match_count=match_count,
        )

    def forget_matches(self) -> None:
        if self.timeline:
            self._set_state(replace(self._state, match_number=0, match_count=0))

    def change_options(self, **options: bool) -> None:
        """Change what is shown, and keep the selection as near as possible."""
        step = selection.selected_step(self._view, self._store.ui)
        had_requests = self.timeline is not None
        self._store.dispatch(StateChanged(replace(self.options, **options)))
        if had_requests and self.timeline:
            self.select_entry(self.entry)
        elif self.timeline:
            self.go_near(step)
        else:
            losses = self._view.branch.trace.losses  # only its ID opens the fold around a lost packet
            self.go_to(step, next((lost.number for lost in losses if lost.step == step), 0))

    def go_to(self, step: int, message: int = 0, match_number: int = 0, match_count: int = 0) -> None:
        timeline = self.timeline
        entry = timeline.find_at_step(step) if timeline else None
        if timeline is None or (entry is None and message > 0):
            self._store.dispatch(StateChanged(replace(self.options, shows_packets=True)))
            self._set_state(replace(self._state, time_override_us=0))
            super().go_to(step, message, match_number, match_count)
            return
        if entry is None:
            self.go_near(step)
        else:
            self.select_entry(entry)
            self._select(step_override=step, match_number=match_number, match_count=match_count)

    def go_near(self, step: int) -> None:
        """Go to a step, and mark the last row up to it among those that are shown."""
        last = self.timeline.find_last_of_step(step) if self.timeline else None
        self._store.dispatch(StateChanged(replace(self.options, entry=last.index if last else 0)))
        self._select(row=0, step_override=step)

    def go_to_destination(self, destination: Destination) -> None:
        if destination.entry is not None:
            self.select_entry(destination.entry)
        elif destination.is_other_branch and self.timeline:
            self.go_near(destination.step)
        else:
            super().go_to_destination(destination)

    def go_to_reason(self, reason: Reason) -> None:
        if isinstance(reason.claim, EntryCited) and (timeline := self._view.branch.requests):
            self.select_entry(timeline.entries[reason.claim.entry])
        else:
            super().go_to_reason(reason)

    def go_to_start(self) -> None:
        if self.timeline is None:
            super().go_to_start()
        else:
            self.move_by_rows(-len(self.timeline.entries))

    def go_to_end(self) -> None:
        if self.timeline is None:
            super().go_to_end()
        else:
            self.move_by_rows(len(self.timeline.entries))

    def move_by_rows(self, offset: int) -> None:
        if self.timeline is None:
            super().move_by_rows(offset)
            return
        rows = list_rows(self._view.branch, self.options)
        position = find_row(self._view.branch, rows, self.options.entry) + offset
        self.select_entry(rows[min(max(0, position), len(rows) - 1)].entry)

    def move_by_message(self, direction: int) -> None:
        """Select the next or the previous request."""
        if self.timeline is None:
            super().move_by_message(direction)
            return
        rows = list_rows(self._view.branch, self.options)
        position = find_row(self._view.branch, rows, self.options.entry) + direction
        while 0 <= position < len(rows):
            if rows[position].entry.kind == "request":
                self.select_entry(rows[position].entry)
                return
            position += direction
        self.show_notice(f"no {'later' if direction > 0 else 'earlier'} request in this picture")

    def go_to_cause(self) -> None:
        if self.timeline is None:
            super().go_to_cause()
        elif self.entry.request and self.entry.kind == "response":
            self.select_entry(self.timeline.sent[self.entry.request.id])
        else:
            self.show_notice("only a response has a traced cause: its request. Press w for the earlier events.")

    def go_to_effect(self) -> None:
        if self.timeline is None:
            super().go_to_effect()
            return
        entry = self.entry
        if entry.request is None or entry.kind == "response":
            self.show_notice("only a request has a traced effect: its response")
        elif response := self.timeline.answered.get(entry.request.id):
            self.select_entry(response)
            if self.entry is entry:
                self.show_notice("the response came at once, so it shares this row")
        else:
            self.show_notice("no response to this request was recorded")


class _RequestSearch(SearchController):
    """Searches the requests, logs and events. A pattern that matches none of them can still match packets."""

    _navigator: RequestNavigator

    def _choose_hint(self) -> str:
        return "Search requests, results and logs. Examples: R1059, POST from worker, lost, crash"

    def _try_jump(self, direction: int, *, inclusive: bool = False) -> bool:
        navigator = self._navigator
        text = self._store.ui.filter
        found = _search(self._store.mode_view(DebugView).branch, text) if navigator.timeline else []
        if not found:
            if inclusive:
                navigator.forget_matches()
            return super()._try_jump(direction, inclusive=inclusive)
        for number, entry in list(enumerate(found, 1))[::direction]:
            # A new search begins with its first match.
            if inclusive or (entry.index - navigator.options.entry) * direction > 0:
                navigator.select_entry(entry, number if text else 0, len(found))
                return True
        subject = f"match for '{text}'" if text else "fault or event"
        navigator.show_notice(f"no {subject} {'after' if direction > 0 else 'before'} this row")
        return False


@lru_cache(maxsize=8)
def _search(branch: Branch, text: str) -> list[Entry]:
    """Return the matches or, without a pattern, the events and the lost responses."""
    timeline = branch.requests
    assert timeline is not None, "requests are shown"
    if not text:
        answered = timeline.answered.values()
        lost = [entry for entry in answered if entry.request and entry.request.loss in ("request", "response")]
        return sorted([*timeline.events, *lost], key=lambda entry: entry.index)
    try:
        pattern = parse_pattern_line(text, branch.trace.protocols)
    except UsageError:
        return []  # the search of the packets reports it
    indexes = {entry.index for entry in find_entries(timeline, pattern)}
    for match in matches.search_branch(branch, text):
        if not match.message_id and (entry := timeline.find_at_step(match.step)):
            indexes.add(entry.index)
    return [timeline.entries[index] for index in sorted(indexes)]
