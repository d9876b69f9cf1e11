"""The EVENTS pane: the log, newest at the bottom, with similar events grouped."""

from __future__ import annotations

from cluster.telemetry.view import ClusterView, display_tag
from tui.modes.lab.panes.folding import LARGE_CLUSTER_MIN, LineGroup
from tui.modes.lab.panes.log_lines import filtered_lines, selected_index
from tui.state import Row, UiState
from tui.widgets.drawing.spans import clip, clock, fit, whole_clauses, width_of, window_around, wrapped

# With less room than this for the text, an event is truncated instead of wrapped.
WRAP_CELLS_MIN = 30
# The style of each kind of line, here and in the journal.
KIND_STYLES = {
    "LEADER": "leader",
    "ELECT": "candidate",
    "RESIGN": "stale",
    "VOTE": "dim",
    "FAULT": "warn",
    "HEAL": "good",
    "SUSPECT": "warn",
    "CLEAR": "good",
    "PAUSE": "paused",
    "DOWN": "dead",
    "UP": "good",
    "READY": "good",
    "START": "dim",
    "GAP": "paused",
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
}


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the events that match the filter, around the selected one."""
    lines = filtered_lines(view, ui)
    if not lines:
        return fit([[(f" no events match {ui.filter!r}" if ui.filter else " no events yet", "dim")]], width, height)
    zero_us = view.lab.at_us if view.lab else 0
    node_cells = 7 if len(view.nodes) >= LARGE_CLUSTER_MIN else 6
    selected = selected_index(lines, ui)
    entries = {
        index: _entry(lines[index], zero_us, width, node_cells, is_selected=index == selected and not ui.follow)
        for index in window_around(len(lines), selected, height)
    }
    # Wrapped events need extra rows. Drop the events farthest from the selected one to make room.
    while len(entries) > 1 and sum(map(len, entries.values())) > height:
        del entries[max(entries, key=lambda index: abs(index - selected))]
    return [row for entry in entries.values() for row in entry][:height]


def _entry(line: LineGroup, zero_us: int, width: int, node_cells: int, *, is_selected: bool) -> list[Row]:
    """Draw an event's time, node, kind and text in one or two rows. The repeat count is always visible."""
    # Show hundredths of a second: a whole election can fit in one tenth.
    hundredths = max(0, line.first_us - zero_us) // 10_000 % 10
    style_suffix = "+cursor" if is_selected else ""
    head: Row = (
        ("▸" if is_selected else " ", "cursor" if is_selected else "axis"),
        (f"{clock(line.first_us, zero_us)}{hundredths} ", f"axis{style_suffix}"),
        (line.who.ljust(node_cells), f"dim{style_suffix}"),
        (f"{display_tag(line.kind):<8}", KIND_STYLES.get(line.kind, "") + style_suffix),
    )
    style = "cursor" if is_selected else "dim" if line.kind in ("VOTE", "START") else ""
    indent = width_of(head)
    text_cells = max(0, width - indent - len(line.tail))
    tail = (line.tail, "accent")
    if len(line.text) > text_cells >= WRAP_CELLS_MIN:
        text = "\N{NO-BREAK SPACE}".join(line.text.rsplit(" ", 1))  # never wrap a single word, as in "term 2"
        first, *rest = wrapped(text, text_cells, style, lines_max=2)
        if rest:
            return [(*head, first[1]), ((" " * indent, ""), rest[0][1], tail)]
    return [clip((*head, *clip(((whole_clauses(line.text, text_cells), style),), text_cells), tail), width)]
