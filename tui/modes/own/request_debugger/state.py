"""The UI state of an application's debugger, and the rows that it selects."""

from bisect import bisect_right
from collections.abc import Sequence
from functools import lru_cache
from heapq import merge

from cluster.debugger.user_systems.requests.rows import RequestRow, join_rows, select_all
from cluster.debugger.user_systems.requests.timeline import Entry, RequestTimeline
from tui.modes.debugger.view import Branch, DebugView
from tui.state import ModeState, UiState


class RequestsState(ModeState, frozen=True):
    """`entry` is the index of the selected entry. With `shows_packets`, the screen is the timeline of any servers."""

    entry: int = 0
    shows_all: bool = False
    shows_log_lines: bool = False
    shows_packets: bool = False


def shown_timeline(view: DebugView, ui: UiState) -> RequestTimeline | None:
    """Return None while packets are shown."""
    return None if ui.mode_state(RequestsState).shows_packets else view.branch.requests


def list_rows(branch: Branch, state: RequestsState) -> Sequence[RequestRow]:
    return _build_rows(branch, shows_all=state.shows_all, shows_log_lines=state.shows_log_lines)


@lru_cache(maxsize=8)
def _build_rows(branch: Branch, *, shows_all: bool, shows_log_lines: bool) -> Sequence[RequestRow]:
    timeline = branch.requests
    assert timeline is not None, "a branch without requests is shown as packets"
    entries = branch.followed
    if shows_all or not entries:
        entries = select_all(timeline)
    logs = timeline.logs if shows_log_lines else ()
    return join_rows(merge(entries, logs, key=lambda entry: entry.index))


def find_row(branch: Branch, rows: Sequence[RequestRow], entry_index: int) -> int:
    """Return the position of the row that shows an entry, or else of the last row before it, or else 0."""
    assert branch.requests is not None, "a branch without requests is shown as packets"
    entries = branch.requests.entries
    entry = entries[min(entry_index, len(entries) - 1)]  # the index can be that of the previous branch
    if entry.request and entry.kind == "response":
        position = find_row(branch, rows, branch.requests.sent[entry.request.id].index)
        if rows[position].has_result and rows[position].entry.request is entry.request:
            return position
    return max(0, bisect_right(rows, entry_index, key=lambda row: row.entry.index) - 1)


def selected_entry(view: DebugView, ui: UiState) -> Entry:
    state = ui.mode_state(RequestsState)
    rows = list_rows(view.branch, state)
    return rows[find_row(view.branch, rows, state.entry)].entry
