"""Draws the LOG pane of the on-call console, which merges the logs of all processes and can filter them.

The pane shows groups of repeated lines (`grouped_log`), the log of one batch, or the results of a search.

A log line's *origin* is its service and process, such as `payment-worker[w1]`. Its *reference* identifies it by batch,
file and line number, such as `4:ledger/payd:12`. A long *line* wraps over several screen *rows*.
"""

import operator
import re
from bisect import bisect
from collections.abc import Callable, Hashable, Sequence
from functools import partial

from rich.cells import cell_len, chop_cells

from cluster.text.durations import format_minutes
from scenarios.drill.model.log_lines import LineId, LogEntry
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.drill.trainee.search import SearchResult
from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.panes import grouped_log
from tui.modes.drill.panes.rendering import (
    LEVEL_STYLES,
    is_focused,
    is_log_grouped,
    is_searching_all_batches,
    render_heading,
)
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import BatchView, DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import visible_blocks
from tui.widgets.drawing.spans import count, fit, width_of, window_around

ID_FREQUENCY_MAX = 0.3  # a value that occurs in more than this share of a batch's lines is too common to be an ID
ALIGNED_WIDTH_MIN = 100  # a narrower pane has no room to align the messages in a column
ALIGNED_LINES = 200  # this many of the newest lines set the width of the origin column, so scrolling does not change it
NARROW_INDENT = 10
NOTE_ROOM_MIN = 2  # the rows that a note must leave, because a typical line wraps once at 80 columns
CACHED_RESULTS_MAX = 64  # enough for two search results per participant in the largest team drill
_FIELD_VALUE_WITH_DIGIT = re.compile(r"=([^\s=]*\d[^\s=]*)")
_FIRST_FIELD = re.compile(r"\S+=|\Z")


class _ResultCache:
    """Caches one search result per key."""

    def __init__(self) -> None:
        self._results: dict[Hashable, tuple[tuple[object, ...], SearchResult]] = {}

    def get(self, key: Hashable, sources: tuple[object, ...], compute: Callable[[], SearchResult]) -> SearchResult:
        """Return the cached result for `key`, or call `compute` if there is none or it is outdated.

        `sources` are the inputs of `compute`. The result is outdated if any of them is a different object than before.
        """
        cached_sources, result = self._results.pop(key, ((), None))
        if (
            result is None
            or len(sources) != len(cached_sources)
            or any(map(operator.is_not, sources, cached_sources, strict=True))
        ):
            result = compute()
        self._results[key] = sources, result
        if len(self._results) > CACHED_RESULTS_MAX:
            del self._results[next(iter(self._results))]
        return result


# Search results are cached because several panes need them for every frame and key press. In a team drill, the
# consoles of all participants share this cache.
_CACHE = _ResultCache()


def find_matches(view: DrillView, ui: UiState) -> SearchResult:
    """Return the lines that match the current filters."""
    if is_searching_all_batches(ui):
        result = _search_all(view, ui.filter)
        listed = listed_batch(view, ui)
        return result if listed is None else result.only_batch(listed.number)
    state = ui.mode_state(DrillState)
    batch = view.shown_batch(state.batch)
    if batch is None:
        return SearchResult(ui.filter)
    key = "filter", ui.filter, state.batch, state.process_filter
    return _CACHE.get(key, (batch.observation, batch.number), partial(_filter_batch, batch, ui))


def listed_batch(view: DrillView, ui: UiState) -> BatchView | None:
    """Return the one batch whose lines are listed. Return None if a search lists every batch, or has found nothing."""
    state = ui.mode_state(DrillState)
    if not is_searching_all_batches(ui):
        return view.shown_batch(state.batch)
    if view.has_steady_traffic:  # its IDs are not reused; see `scenarios.drill.trainee.search`
        return None
    if selected := LineId.parse(state.selected_line_id):
        return view.shown_batch(selected.batch)
    number = _search_all(view, ui.filter).choose_batch(view.observed_batches)
    return view.shown_batch(number) if number else None


def matching_entries(view: DrillView, ui: UiState) -> tuple[LogEntry, ...]:
    """Return the log lines to list: those that match the filters, plus the selected line."""
    found = find_matches(view, ui).entries
    selected = ui.mode_state(DrillState).selected_line_copy
    if selected is None:
        return found
    index = find_line(found, selected.reference)
    if index is None:
        # The selected line can drop out of the matches when a search keeps only its newest ones, or when the line's
        # batch is run again.
        index = bisect(found, selected.at_s, key=lambda entry: entry.at_s)
        return (*found[:index], selected, *found[index:])
    return (*found[:index], selected, *found[index + 1 :]) if view.is_superseded(selected) else found


def find_line(shown: Sequence[LogEntry], reference: str) -> int | None:
    """Return the index of the line in `shown` that has `reference`, or None."""
    number = int(reference.rpartition(":")[2])  # compared first, because formatting a reference is slow
    same_number = (index for index in reversed(range(len(shown))) if shown[index].line.number == number)
    return next((index for index in same_number if shown[index].reference == reference), None)


def _filter_batch(batch: BatchView, ui: UiState) -> SearchResult:
    found = batch.observation.search_entries(batch.number, ui.filter, ui.mode_state(DrillState).process_filter)
    return SearchResult(ui.filter, found, {batch.number: len(found)})


def _search_all(view: DrillView, phrase: str) -> SearchResult:
    """Return the lines of all batches that contain `phrase`."""
    # Start from the result of the background search, and add the batches that it has not covered.
    result = view.search if view.search.phrase == phrase else SearchResult(phrase)
    numbers = [batch.number for batch in view.batches]
    for batch in view.batches[-2:]:
        may_be_outdated = batch.state == BatchState.RUNNING or numbers.count(batch.number) > 1
        if batch.observation.lines and (may_be_outdated or batch.number not in result.counts):
            search = partial(SearchResult(phrase).with_batch, batch.number, batch.observation)
            key = "search", phrase, batch.state == BatchState.RUNNING
            found = _CACHE.get(key, (batch.observation, batch.number), search)
            result = result.with_matches(batch.number, found.entries, found.counts[batch.number])
    return result


def is_search_pending(view: DrillView, ui: UiState) -> bool:
    """Return whether the search in all batches, which runs in the background, has no result for the filter yet."""
    return view.search.phrase != ui.filter


def _batch_observation(view: DrillView, number: int) -> BatchObservation:
    batch = view.shown_batch(number)
    return batch.observation if batch is not None else BatchObservation()


def selected_index(log_entries: Sequence[LogEntry], ui: UiState) -> int:
    """Return the index of the selected line (by default the newest), or -1 if there are no lines."""
    reference = ui.mode_state(DrillState).selected_line_id
    index = find_line(log_entries, reference) if reference else None
    return len(log_entries) - 1 if index is None else index


def selected_entry(view: DrillView, ui: UiState) -> LogEntry | None:
    """Return the selected line, or None."""
    shown = matching_entries(view, ui)
    return shown[selected_index(shown, ui)] if shown else None


def find_correlation_id(view: DrillView, ui: UiState) -> str:
    """Return an ID in the selected line that other processes also logged, such as an order ID, or "" if none."""
    selected = selected_entry(view, ui)
    if selected is None:
        return ""
    observation = _batch_observation(view, selected.batch)
    if not observation.lines:  # a match from an older batch, whose other lines are not loaded
        observation = _batch_observation(view, 0)
    processes = {entry.name for entry in observation.processes} | {entry.process for entry in observation.lines}
    names: list[tuple[bool, bool, int, str]] = []
    for value in dict.fromkeys(
        part for found in _FIELD_VALUE_WITH_DIGIT.findall(selected.line.message) for part in (found, *found.split("/"))
    ):
        others = observation.search_lines(value)
        logged_by = {entry.process for entry in others}
        # Skip a value by which the log is already filtered. Also skip a very common value, which identifies a peer
        # rather than a request.
        if (
            len(value) > 1
            and value != ui.filter
            and len(logged_by) > 1
            and len(others) <= len(observation.lines) * ID_FREQUENCY_MAX
        ):
            # Prefer a value with a letter, then one that is not a process name, then the one in the most lines.
            names.append((bool(re.search("[a-z]", value, re.IGNORECASE)), value not in processes, len(others), value))
    return max(names)[-1] if names else ""


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the heading, and as many groups or complete log lines around the selection as fit."""
    lines = [row for _, row in _lay_out(view, ui, width, height - 1)] or [(Span(_explain_empty_log(view, ui), "dim"),)]
    if is_log_grouped(ui):
        kinds = len(grouped_log.list_groups(view))
        # Without the explanation, "×20 … order=order-1009" would read as 20 lines about that order.
        label = f"{count(kinds, 'kind of line', 'kinds of lines')}, each with its latest example"
        text: Row = (Span(label, "dim"),) if kinds else ()
        hint: Row = (Span("l ", "key"), Span("all lines", "dim"))
    else:
        text, hint = _describe_lines(view, ui), (Span("esc ", "key"), Span("back", "dim"))
        if is_focused(ui, "log") and not ui.observer and (entry := selected_entry(view, ui)) is not None:
            hint = (Span("e ", "key"), Span("unpin  " if entry.reference in view.pins else "pin  ", "dim"), *hint)
    heading = render_heading(ui, "log", "LOG", width, text, () if ui.mode_state(DrillState).dialog else hint)
    return fit([heading, *lines], width, height, ascii=ui.ascii)


def _describe_lines(view: DrillView, ui: UiState) -> Row:
    """Say how many lines are listed, of which period, and how they are filtered."""
    state = ui.mode_state(DrillState)
    found = find_matches(view, ui)
    total = sum(found.counts.values())
    amount = count(total, "line") if total == len(found.entries) else f"last {len(found.entries)} of {total} lines"
    period = Span("")
    is_searching = is_searching_all_batches(ui)
    if is_searching and is_search_pending(view, ui):
        amount = "searching…"
    elif (batch := listed_batch(view, ui)) is not None:
        period = Span(f" since {format_minutes(batch.began_s)}", "dim")
        later = [each for each in view.batches if each.began_s > batch.began_s]
        if later and (state.batch or is_searching):
            period = Span(f" from {format_minutes(batch.began_s)} to {format_minutes(later[0].began_s)}", "warn")
    filters = ((" of ", state.process_filter), (" matching ", ui.shown_filter))
    return (
        Span(amount, "dim"),
        period,
        *(span for word, text in filters if text for span in (Span(word, "dim"), Span(text, "accent"))),
    )


def item_at(view: DrillView, ui: UiState, width: int, height: int, line: int) -> int | None:
    """Return the index of the group, or in `matching_entries` of the log line, in row `line` below the heading."""
    layout = _lay_out(view, ui, width, height - 1)
    return layout[line][0] if 0 <= line < len(layout) else None


def _lay_out(view: DrillView, ui: UiState, width: int, height: int) -> Sequence[tuple[int | None, Row]]:
    """Return the visible rows, each with the index of its group or log line, if it has one."""
    if is_log_grouped(ui):
        return grouped_log.lay_out(view, ui, width, height)
    note = _describe_other_batches(view, ui)
    if note and height > NOTE_ROOM_MIN:
        return [(None, note), *_lay_out_lines(view, ui, width, height - 1)]
    return _lay_out_lines(view, ui, width, height)


def _describe_other_batches(view: DrillView, ui: UiState) -> Row:
    """Say why a search does not list all of its matches, and how to see the others."""
    if not is_searching_all_batches(ui) or (listed := listed_batch(view, ui)) is None:
        return ()
    others = _search_all(view, ui.filter).list_other_batches(listed.number)
    if not others:
        return ()
    more = count(len(others), "other batch has", "other batches have")
    return (Span(f" One batch only, as each reuses the IDs. {more} matches: ", "dim"), Span("←→", "key"))


def _lay_out_lines(view: DrillView, ui: UiState, width: int, height: int) -> list[tuple[int, Row]]:
    shown = matching_entries(view, ui)
    if not shown:
        return []
    selected = selected_index(shown, ui)
    cursor_index = selected if is_focused(ui, "log") else -1
    nearby = window_around(len(shown), selected, max(1, height))
    is_aligned = width >= ALIGNED_WIDTH_MIN
    origin_cells = max(len(entry.line.origin) for entry in shown[-ALIGNED_LINES:]) if is_aligned else 0
    blocks = []
    for index in nearby:
        lead = _render_line_prefix(view, shown[index], origin_cells, is_selected=index == cursor_index)
        indent = width_of(lead) if is_aligned else NARROW_INDENT
        block = _wrap_message(lead, shown[index], indent, width, is_selected=index == cursor_index)
        blocks.append(
            block if len(block) <= height else [*block[: height - 1], (Span(" … y copies the whole line", "dim"),)]
        )
    visible = visible_blocks(blocks, selected - nearby.start, height)
    return [(nearby[i], row) for i in visible for row in blocks[i]]


def _render_line_prefix(view: DrillView, entry: LogEntry, origin_width: int, *, is_selected: bool) -> Row:
    """Render what precedes a log line's message: the cursor, a star if it is evidence, the time, level and origin."""
    line = entry.line
    return (
        Span("▸", "selected") if is_selected else Span(" "),
        Span("★" if entry.reference in view.pins else " ", "accent"),
        Span(f"{entry.timestamp} ", "dim"),
        Span(f"{line.level:<5} ", LEVEL_STYLES[line.level]),
        Span(f"{line.origin:<{origin_width}} ", "accent+selected" if is_selected else "accent"),
    )


def _wrap_message(prefix: Row, entry: LogEntry, indent: int, width: int, *, is_selected: bool) -> list[Row]:
    """Append a line's message to `prefix`, and wrap it with a hanging indent."""
    highlight = "+selected" if is_selected else ""
    message = entry.line.message
    first_field = _FIRST_FIELD.search(message)
    assert first_field is not None, "the pattern matches at the end of any text"
    text, *more = _wrap_fields(message, width - width_of(prefix), width - indent)
    # The text before the first `name=value` field is the event's name, which is emphasized.
    name_end = first_field.start()
    return [
        (*prefix, Span(text[:name_end], f"title{highlight}"), Span(text[name_end:], f"text{highlight}")),
        *((Span(" " * indent), Span(row, f"text{highlight}")) for row in more),
    ]


def _wrap_fields(message: str, first_width: int, width: int) -> list[str]:
    """Wrap a message at spaces. The first row is `first_width` wide, and the others are `width` wide."""
    width = max(1, width)
    lines = [""]
    for word in message.split():
        # Split a word only if it is longer than a whole row.
        for piece in chop_cells(word, width) if cell_len(word) > width else (word,):
            joined = f"{lines[-1]} {piece}".lstrip()
            if cell_len(joined) <= (first_width if len(lines) == 1 else width):
                lines[-1] = joined
            else:
                lines.append(piece)
    return lines


def _explain_empty_log(view: DrillView, ui: UiState) -> str:
    if is_searching_all_batches(ui):
        if is_search_pending(view, ui):
            return " Searching…"
    elif not _batch_observation(view, ui.mode_state(DrillState).batch).lines:
        return (
            " No log lines yet."
            if not view.batches or not view.completed_batches
            else " No log lines in this period yet. Press ← for earlier ones."
        )
    process = ui.mode_state(DrillState).process_filter
    prefix = f" No lines from {process}" if process else " No lines"
    return f"{prefix}{f' match {ui.shown_filter!r}' if ui.filter else ' in this period'}. Press esc to go back."
