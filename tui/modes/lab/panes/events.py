"""The event pane: what happened, newest at the bottom, alike lines as one.

Law 1: while it follows, the newest line is shown; with a line chosen, it stands still.
"""

from __future__ import annotations

from cluster.telemetry.view import ClusterView, display_tag
from tui.modes.lab.panes.folding import CROWD_LEAST, Folded
from tui.modes.lab.panes.log_lines import chosen, shown
from tui.state import Row, UiState
from tui.widgets.drawing.spans import clip, clock, fit, whole_clauses, window_around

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
    "RUMOUR": "accent",
    "REFUSED": "bad",
    "MISSED": "bad",
    "WARN": "warn",
    "LOST": "bad",
    "STANDS": "paused",
    "LAB": "dim",
}


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """As many lines as fit, of those that contain the filter, the chosen one among them."""
    lines = shown(view, ui)
    if not lines:
        return fit([[(f" no events match {ui.filter!r}" if ui.filter else " no events yet", "dim")]], width, height)
    zero = view.lab.at_us if view.lab else 0
    who_cells = 7 if len(view.nodes) >= CROWD_LEAST else 6
    here = chosen(lines, ui)
    return [
        _line(lines[place], zero, width, who_cells, marked=place == here and not ui.follow)
        for place in window_around(len(lines), here, height)
    ]


def _line(line: Folded, zero_us: int, width: int, who_cells: int, *, marked: bool) -> Row:
    """One row: when it began, who says it, what; how often stays in sight even where the text is cut."""
    # Votes and gaps matter by the hundredth: a clock of tenths would show an election as one moment.
    hundredths = max(0, line.first_us - zero_us) // 10_000 % 10
    over = "+cursor" if marked else ""
    head: Row = (
        ("▸" if marked else " ", "cursor" if marked else "axis"),
        (f"{clock(line.first_us, zero_us)}{hundredths} ", f"axis{over}"),
        (line.who.ljust(who_cells), f"dim{over}"),
        (f"{display_tag(line.kind):<8}", KIND_STYLES.get(line.kind, "") + over),
    )
    style = "cursor" if marked else "dim" if line.kind in ("VOTE", "START") else ""
    room = max(0, width - sum(len(text) for text, _ in head) - len(line.tail))
    return clip((*head, *clip(((whole_clauses(line.text, room), style),), room), (line.tail, "accent")), width)
