"""The EVENTS pane: the log, newest at the bottom, with similar events grouped."""

from collections.abc import Sequence
from functools import lru_cache

from cluster.telemetry.reducers.log_lines import display_tag
from cluster.telemetry.view import ClusterView
from cluster.text.wrapping import wrap
from tui.modes.lab.panes.log_groups import LineGroup
from tui.modes.lab.panes.log_lines import filtered_groups, selected_index
from tui.modes.lab.panes.reporters import label_reporters, list_unnamed_reporters, measure_label_width
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import ELLIPSIS, clip, fit, format_clock, truncate_at_clause, width_of, window_around

LINES_PER_EVENT_MAX = 4
# An event's text starts to the right of its time, node and kind. If the width left for the text is less than this, the
# text is truncated instead of wrapped.
FIRST_LINE_WIDTH_MIN = 20
# If the width left for the text is at least this, continuation lines are aligned with the start of the text. Otherwise
# they are indented by `NARROW_INDENT`.
ALIGNED_WIDTH_MIN = 45
NARROW_INDENT = 10
_NO_BREAK_SPACE = "\N{NO-BREAK SPACE}"
# The style of each kind of line, here and in the JOURNAL pane.
KIND_STYLES = {
    "LEADER": "leader",
    "ELECT": "candidate",
    "RESIGN": "stale",
    "VOTE": "dim",
    "FAULT": "warn",
    "HEAL": "good",
    "SUSPECT": "warn",
    "FAILED": "bad",
    "CLEAR": "good",
    "PAUSE": "paused",
    "DOWN": "dead",
    "UP": "good",
    "READY": "good",
    "START": "dim",
    "GAP": "dim",
    "STALL": "bad",
    "TRUNC": "stale",
    "GROUP": "accent",
    "SNAP": "dim",
    "LIGHT": "bad",
    "COUNT": "good",
    "TUNE": "accent",
    "RUMOUR": "accent",
    "REFUSED": "bad",
    "MISSED": "bad",
    "WARN": "warn",
    "LOST": "bad",
    "STANDS": "paused",
    "LAB": "dim",
    "MANUAL": "accent",
}


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the events that match the filter, around the selected one."""
    lines = filtered_groups(view, ui)
    if not lines:
        return fit(
            [[Span(f" no events match {ui.shown_filter!r}" if ui.filter else " no events yet", "dim")]], width, height
        )
    return [row for _, row in _lay_out(view, ui, lines, width, height)]


def find_group(view: ClusterView, ui: UiState, width: int, height: int, row: int) -> int | None:
    """Return the index in `filtered_groups` of the event that `rows` draws in a row."""
    groups = filtered_groups(view, ui)
    drawn = _lay_out(view, ui, groups, width, height) if groups else []
    return drawn[row][0] if 0 <= row < len(drawn) else None


def _lay_out(
    view: ClusterView, ui: UiState, lines: Sequence[LineGroup], width: int, height: int
) -> list[tuple[int, Row]]:
    """Return the visible rows, each with the index of its event."""
    node_width = measure_label_width(view) + 1
    selected = selected_index(lines, ui)
    entries = {
        index: _render_event(view, lines[index], width, node_width, is_selected=index == selected and not ui.follow)
        for index in window_around(len(lines), selected, height)
    }
    # Wrapped events need extra rows. Drop the events farthest from the selected one to make room.
    while len(entries) > 1 and sum(map(len, entries.values())) > height:
        del entries[max(entries, key=lambda index: abs(index - selected))]
    return [(index, row) for index, entry in entries.items() for row in entry][:height]


def _render_event(view: ClusterView, group: LineGroup, width: int, node_width: int, *, is_selected: bool) -> list[Row]:
    """Draw an event's time, node, kind and text in one or more rows. The repeat count is always visible."""
    lab_start_us = view.lab.at_us if view.lab else 0
    # Show hundredths of a second: a whole election can fit in one tenth.
    hundredths = max(0, group.first_us - lab_start_us) // 10_000 % 10
    style_suffix = "+selected" if is_selected else ""
    head: Row = (
        Span("▸" if is_selected else " ", "selected" if is_selected else "axis"),
        Span(f"{format_clock(group.first_us, lab_start_us)}{hundredths} ", f"axis{style_suffix}"),
        Span(label_reporters(view, group).ljust(node_width), f"dim{style_suffix}"),
        Span(f"{display_tag(group.kind):<8}", KIND_STYLES.get(group.kind, "") + style_suffix),
    )
    style = "selected" if is_selected else "dim" if group.kind in ("VOTE", "START") else ""
    indent = width_of(head)
    if width - indent < FIRST_LINE_WIDTH_MIN:
        text = truncate_at_clause(group.text, max(0, width - indent - len(group.repeat_suffix)))
        return [
            clip(
                (
                    *head,
                    *clip((Span(text, style),), width - indent - len(group.repeat_suffix)),
                    Span(group.repeat_suffix, "accent"),
                ),
                width,
            )
        ]
    hanging_indent = indent if width - indent >= ALIGNED_WIDTH_MIN else NARROW_INDENT
    text = group.text
    names = list_unnamed_reporters(group)
    if indent + len(text) + len(names) + len(group.repeat_suffix) <= width:  # the names never take an extra row
        text += names
    first, *rest = _wrap_text(text, group.repeat_suffix, indent, hanging_indent, width)
    rows: list[Row] = [(*head, Span(first, style)), *((Span(" " * hanging_indent), Span(text, style)) for text in rest)]
    if group.repeat_suffix:
        rows[-1] = (*rows[-1], Span(group.repeat_suffix, "accent"))
    return [clip(row, width) for row in rows]


@lru_cache(maxsize=512)  # wrapping is slow, and the same events are shown in many frames
def _wrap_text(text: str, repeat_suffix: str, first_indent: int, indent: int, width: int) -> tuple[str, ...]:
    """Wrap an event's text, leaving room after the last line for `repeat_suffix`, the repeat count.

    The lines are returned without their indents.
    """
    # Keep the last two words together, as in "term 2", and reserve the tail's width after them.
    reserved = _NO_BREAK_SPACE * len(repeat_suffix)
    lines = wrap(
        _NO_BREAK_SPACE.join(text.rsplit(" ", 1)) + reserved,
        width,
        initial_indent=" " * first_indent,
        subsequent_indent=" " * indent,
        break_on_hyphens=False,
        max_lines=LINES_PER_EVENT_MAX,
        placeholder=f" {ELLIPSIS}{reserved}",
    )
    return tuple(line.replace(_NO_BREAK_SPACE, " ").strip() for line in lines) or ("",)
