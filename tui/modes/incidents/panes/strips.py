"""Shaded strips that show how full each part of an array is, one strip per row.

Invariants:
- All strips share one scale and wrap over the same number of lines.
- A terminal cell that covers several entries shows their maximum, or the mark if any of them is marked.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby

import msgspec

from scenarios.card.view import Column, Strip, evaluate_test
from scenarios.watch.differences import format_cell
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.values import glyph_and_style
from tui.state import Span
from tui.widgets.drawing.spans import pad, width_of

SHADES = "·░░░▒▒▒▓▓█"
MARK = "◆"
GAP = 2
STRIP_CELLS_MIN = 8


def rows(run: RunView, width: int, room: int) -> list[list[Span]]:
    """Render a heading, then each row's other columns with its strip beside them."""
    all_names = sorted(run.rows, key=lambda name: (len(name), name))
    hidden = len(all_names) - room + 2 if len(all_names) > room - 1 else 0
    names = all_names[: max(0, len(all_names) - hidden)]
    if not names:
        return []
    column = run.view.column[-1]
    last = len(run.view.column) - 1
    strips = {name: _strip(run, name, last) for name in names}
    texts = {name: [_text(run, name, i) for i in range(last)] for name in names}
    starts = [1 + GAP + max(len(run.view.title), *map(len, names))]
    for i in range(last):
        starts.append(
            starts[-1] + GAP + max(len(run.view.column[i].title), *(len(texts[name][i][0]) for name in names))
        )
    places = max(STRIP_CELLS_MIN, width - starts[-1] - 1)
    longest = max([1, *(len(strip.levels) for strip in strips.values())])
    lines_per_strip = min((room - 1 - (hidden > 0)) // len(names), -(-longest // places))
    pooled = -(-longest // (places * lines_per_strip))
    places = -(-longest // (pooled * lines_per_strip))  # spread the longest strip evenly over its lines
    lines = [
        _in_columns(
            starts, [(run.view.title, "axis"), *((column_spec.title, "axis") for column_spec in run.view.column)]
        )
    ]
    if pooled > 1:
        long = f", max of {pooled}"
        short = f" 1:{pooled}"
        lines[0].append((long if width_of(lines[0]) + len(long) <= width else short, "dim"))
    for name in names:
        cells = _strip_cells(column, strips[name], pooled)
        lines.append([*_in_columns(starts, [(name, ""), *texts[name], ("", "")]), *_merge_spans(cells[:places])])
        lines += [
            [(" " * starts[-1], ""), *_merge_spans(cells[at : at + places])]
            for at in range(places, places * lines_per_strip, places)
        ]
    return [*lines, [(f" … {hidden} more", "dim")]] if hidden else lines


def _strip(run: RunView, name: str, i: int) -> Strip:
    """Decode a row's strip. Return an empty strip if the value is missing or invalid."""
    cell = run.rows.get(name, {}).get(i)
    try:
        return msgspec.convert(cell.value if cell is not None else {"levels": ""}, Strip)
    except msgspec.ValidationError:
        return Strip("")


def _text(run: RunView, name: str, i: int) -> Span:
    cell = run.rows.get(name, {}).get(i)
    glyph, style = glyph_and_style(run, name, i)
    return (f"{format_cell(cell.value)} {glyph}".rstrip(), style) if cell is not None else ("·", "faint")


def _in_columns(starts: Sequence[int], spans: Sequence[Span]) -> list[Span]:
    line: list[Span] = [(" ", ""), spans[0]]
    for start, span in zip(starts, spans[1:], strict=True):
        pad(line, start)
        line.append(span)
    return line


def _strip_cells(column: Column, strip: Strip, pooled: int) -> list[Span]:
    """Render a strip with `pooled` entries per terminal cell."""
    marked = {at // pooled for at in strip.marked}
    used = len(strip.levels) if strip.used is None else strip.used
    cells: list[Span] = []
    for place, at in enumerate(range(0, len(strip.levels), pooled)):
        level = max(strip.levels[at : at + pooled])
        if place in marked:
            cells.append((MARK, "marked+cursor"))
        elif at >= used:
            cells.append((SHADES[0], "faint"))
        else:
            cells.append((SHADES[int(level)], "bad" if evaluate_test(column.bad, level) else "accent"))
    return cells


def _merge_spans(cells: Sequence[Span]) -> list[Span]:
    return [("".join(glyph for glyph, _ in group), style) for style, group in groupby(cells, key=lambda cell: cell[1])]
