"""A diagram with one tile per column and one glyph per row, at the same position in every tile and on both sides.

A glyph is ✖ or ✓ if the column ranks the value, the value's first letter otherwise, or a dot if there is no value. If
rows outnumber positions, each position shows the worst of several rows and the title notes it (`1:4`). A tile named
after a server also shows that process's state.
"""

from __future__ import annotations

from collections.abc import Sequence

from scenarios.watch.differences import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import process_glyph
from tui.modes.incidents.panes.values import glyph_and_style
from tui.state import Span, UiState
from tui.widgets.drawing.spans import clip, pad, width_of

# Minimum size of a tile.
WIDTH_LEAST = 10
HEIGHT_LEAST = 3
GAP = 2
STYLE_PRIORITY = ("bad", "good", "")


def rows(run: RunView, both: Sequence[RunView], ui: UiState, width: int, room: int) -> list[list[Span]]:
    """Render the title line and the tiles, aligned across the runs in `both`."""
    row_names = list(dict.fromkeys(name for side_run in both for name in side_run.rows))
    count = len(run.view.column)
    height = room - 1
    # Narrow the gap if that gives every row its own position.
    gap = next((gap for gap in (GAP, 1) if len(row_names) <= _tile_width(width, count, gap) * height), GAP)
    cells = _tile_width(width, count, gap)
    wide = 2 if -(-len(row_names) // (cells // 2)) <= height else 1  # space the glyphs out if there is room
    across = cells // wide
    pooled = -(-len(row_names) // (across * height)) or 1
    places = [row_names[i : i + pooled] for i in range(0, len(row_names), pooled)]
    titles = _titles(run, row_names, ui, pooled, cells)
    lines: list[list[Span]] = [[] for _ in range(1 + -(-len(places) // across))]
    for i in range(count):
        tile = [titles[i]]
        tile += [
            [_glyph(run, names, i, wide) for names in places[at : at + across]] for at in range(0, len(places), across)
        ]
        for line, spans in zip(lines, tile, strict=True):
            pad(line, 1 + i * (cells + gap))
            line += clip(spans, cells)
    return lines


def _tile_width(width: int, count: int, gap: int) -> int:
    """Return the width of each of `count` tiles."""
    return (width - 1 - gap * (count - 1)) // count


def _titles(run: RunView, row_names: Sequence[str], ui: UiState, pooled: int, cells: int) -> list[list[Span]]:
    """Render the titles with a pooling note, using the short note everywhere unless the long one fits in all tiles."""
    titles = [_title(run, row_names, i, ui) for i in range(len(run.view.column))]
    # Omit a count that would be truncated.
    titles = [title if width_of(title) <= cells else title[:-1] for title in titles]
    if pooled == 1:
        return titles
    long = f" worst of {pooled}"
    short = f" 1:{pooled}"
    note = long if all(width_of(title) + len(long) <= cells for title in titles) else short
    return [[*title, (note, "dim")] if width_of(title) + len(note) <= cells else title for title in titles]


def _title(run: RunView, row_names: Sequence[str], i: int, ui: UiState) -> list[Span]:
    """Render a tile's title with the number of bad rows, or else of good rows, or else of rows with a value."""
    column = run.view.column[i]
    process = run.processes.get(column.title)
    glyphs = [glyph_and_style(run, name, i) for name in row_names if _value(run, name, i) is not None]
    worst = min(glyphs, key=lambda glyph: STYLE_PRIORITY.index(glyph[1]), default=("", ""))
    spans = [process_glyph(process, run, ascii=ui.ascii)] if process is not None else []
    return [*spans, (column.title, "axis"), (f" {glyphs.count(worst)} {worst[0]}".rstrip(), worst[1] or "title")]


def _value(run: RunView, name: str, i: int) -> object:
    cell = run.rows.get(name, {}).get(i)
    return cell.value if cell is not None and cell.value != "" else None


def _glyph(run: RunView, names: Sequence[str], i: int, wide: int) -> Span:
    """Return the glyph for a group of rows. A bad value takes priority, then a missing one."""
    candidates = [(*glyph_and_style(run, name, i), _value(run, name, i)) for name in names]
    glyph, style, value = next((candidate for candidate in candidates if candidate[1] == "bad"), None) or min(
        candidates, key=lambda candidate: candidate[2] is not None
    )
    return ("·".ljust(wide), "faint") if value is None else ((glyph or format_cell(value)[:1]).ljust(wide), style)
