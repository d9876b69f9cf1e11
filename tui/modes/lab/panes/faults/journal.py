"""The JOURNAL pane: all retained events of the cluster, with long lines wrapped."""

from collections.abc import Sequence

from cluster.commands import display_command
from cluster.telemetry.reducers.log_lines import display_tag
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.events import KIND_STYLES
from tui.modes.lab.panes.log_groups import LineGroup
from tui.modes.lab.panes.log_lines import filtered_groups, selected_index
from tui.modes.lab.panes.reporters import label_reporters, list_unnamed_reporters, measure_label_width
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, count, fit, format_clock, format_number, width_of, wrap_to_rows

LINES_PER_ENTRY_MAX = 3

_NumberedRow = tuple[int | None, Row]  # with the index of the entry that it belongs to


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return a heading, the entries around the selected one, and the response to the last command."""
    return fit([row for _, row in _lay_out(view, ui, width, height)], width, height, ascii=ui.ascii)


def find_group(view: ClusterView, ui: UiState, width: int, height: int, row: int) -> int | None:
    """Return the index in `filtered_groups` of the entry that `rows` draws in a row."""
    drawn = _lay_out(view, ui, width, height)
    return drawn[row][0] if 0 <= row < len(drawn) else None


def _lay_out(view: ClusterView, ui: UiState, width: int, height: int) -> list[_NumberedRow]:
    response = _render_last_response(view, width) if height >= 6 else []
    heading = 1 if height >= 4 else 0
    available = height - len(response)
    available -= heading
    groups = filtered_groups(view, ui)
    below, body = (
        _render_around_selection(groups, selected_index(groups, ui), view, ui, width, available) if groups else (0, [])
    )
    if not body:
        placeholder = f"No events match “{ui.shown_filter}”." if view.log and ui.filter.split() else "No events yet."
        body = [(None, (Span(f" {placeholder}", "dim"),))]
    head = [_render_heading(view, ui, below, len(groups), width)] if heading else []
    return [*_number_rows(None, head), *body, *_number_rows(None, response)]


def _number_rows(index: int | None, rows: Sequence[Row]) -> list[_NumberedRow]:
    return [(index, row) for row in rows]


def _render_around_selection(
    groups: Sequence[LineGroup], selected_index: int, view: ClusterView, ui: UiState, width: int, height: int
) -> tuple[int, list[_NumberedRow]]:
    """Return the number of entries hidden below, and the rows centred on entry `selected_index`."""
    node_width = measure_label_width(view)
    entry = _render_entry(view, groups[selected_index], width, node_width)
    middle = _number_rows(selected_index, entry if ui.follow else _with_cursor(entry))
    before: list[_NumberedRow] = []
    after: list[_NumberedRow] = []
    low = selected_index
    high = selected_index + 1
    while len(before) + len(middle) + len(after) < height and (low > 0 or high < len(groups)):
        if high < len(groups) and (len(after) < len(before) or low == 0):
            after += _number_rows(high, _render_entry(view, groups[high], width, node_width))
            high += 1
        else:
            low -= 1
            before[:0] = _number_rows(low, _render_entry(view, groups[low], width, node_width))
    overflow = max(0, len(before) + len(middle) + len(after) - height)
    above = min(overflow, len(before))
    return len(groups) - high, [*_truncate_first_entry(before, above), *middle, *after][: max(0, height)]


def _truncate_first_entry(rows: list[_NumberedRow], excess_rows: int) -> list[_NumberedRow]:
    """Drop `excess_rows` rows from the end of the first entry, so that its time and node stay visible."""
    entry = sum(index == rows[0][0] for index, _ in rows)
    if not excess_rows or entry <= excess_rows:
        return rows[excess_rows:]
    *kept, (index, last) = rows[: entry - excess_rows]
    text, style = last[-1]
    truncated = (*last[:-1], Span(f"{text.rstrip()[:-1]}…", style))
    return [*kept, (index, truncated), *rows[entry:]]


def _with_cursor(entry: Sequence[Row]) -> list[Row]:
    """Highlight an entry and put the cursor in its left margin."""
    (_, *first), *others = entry
    rows = [(Span("▸"), *first), *others]
    return [tuple(Span(text, f"{style}+selected" if style else "selected") for text, style in row) for row in rows]


def _render_entry(view: ClusterView, group: LineGroup, width: int, node_width: int) -> list[Row]:
    lab_start_us = view.lab.at_us if view.lab is not None else 0
    style = KIND_STYLES.get(group.kind, "dim")
    prefix = f"{format_clock(group.first_us, lab_start_us)} {label_reporters(view, group) or '–':<{node_width}} "
    edge = Span(" ")
    kind = f"{display_tag(group.kind):<8}"
    full_text = group.text + group.repeat_suffix
    available = width - 1 - len(prefix) - len(kind)
    if available < 20:
        return [clip((edge, Span(prefix, "dim"), Span(kind, style), Span(full_text)), width)]
    names = list_unnamed_reporters(group)
    if len(full_text) + len(names) <= available:  # name the other nodes only if that needs no extra row
        full_text += names
    text = wrap_to_rows(full_text, available, "bad" if style == "bad" else "", lines_max=LINES_PER_ENTRY_MAX)
    first: Row = (edge, Span(prefix, "dim"), Span(kind, style), text[0][1])
    blank = " " * (1 + len(prefix) + len(kind))
    return [first, *((Span(blank), row[1]) for row in text[1:])]


def _render_heading(view: ClusterView, ui: UiState, entries_below: int, entry_count: int, width: int) -> Row:
    """Return the event count, shortened if necessary to leave room for the filter and the count of newer entries."""
    notices: Row = ()
    if ui.filter.split():
        notices += (Span(f" · filter “{ui.shown_filter}”", "warn"),)
    if entries_below:
        notices += (
            Span(f" · {count(entries_below, 'newer entry', 'newer entries')} below: ", "warn"),
            Span("end", "key"),
        )
    texts = [count(view.log_total, "event")]
    if view.log_total > len(view.log):
        kept = f"{texts[0]}, {format_number(len(view.log))} retained"
        texts += [kept, f"{kept} (recent and key events)"]
    if not ui.filter.split() and entry_count < len(view.log):
        texts.append(f"{texts[-1]}, similar events grouped")
    available = width - 1 - width_of(notices)
    return (
        Span(" "),
        Span(next((text for text in reversed(texts) if len(text) <= available), texts[0]), "axis"),
        *notices,
    )


def _render_last_response(view: ClusterView, width: int) -> list[Row]:
    if not view.last_command:
        return []
    style = "good" if view.last_ok else "bad"
    return wrap_to_rows(
        f"{display_command(view.last_command)} → {view.last_answer or 'done'}",
        width,
        style,
        prefix=" : ",
        prefix_style="key",
        lines_max=2,
    )
