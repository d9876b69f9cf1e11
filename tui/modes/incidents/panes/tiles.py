"""Columns as tiles beside each other: one sign for each row, at the same place in every tile and on both sides.

Law 1: a sign is ✖ or ✓ where the column says what is wrong or right, else the first letter of the value; a dot is a row without one.
Law 2: where there are more rows than places, a place is the worst of several rows, and the tiles say so: narrow ones by `1:4`.
Law 3: a tile that is named like a server stands for it, and has the sign of its process.
"""

from __future__ import annotations

from collections.abc import Sequence

from scenarios.watch.differences import text_of
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import sign_of
from tui.modes.incidents.panes.values import sign_and_style
from tui.state import Span, UiState
from tui.widgets.drawing.spans import clip, pad, width_of

WIDTH_LEAST, HEIGHT_LEAST = 10, 3  # of a tile
GAP = 2
STYLE_PRIORITY = ("bad", "good", "")


def rows(run: RunView, both: Sequence[RunView], ui: UiState, width: int, room: int) -> list[list[Span]]:
    """A line of titles, and the tiles."""
    known = list(dict.fromkeys(name for one in both for name in one.rows))
    count = len(run.view.column)
    high = room - 1
    gap = next(
        (gap for gap in (GAP, 1) if len(known) <= _cells(width, count, gap) * high), GAP
    )  # nearer where each row has a place then
    cells = _cells(width, count, gap)
    wide = 2 if -(-len(known) // (cells // 2)) <= high else 1  # signs with a blank between them are told apart sooner
    across = cells // wide
    pooled = -(-len(known) // (across * high)) or 1
    places = [known[i : i + pooled] for i in range(0, len(known), pooled)]
    titles = _titles(run, known, ui, pooled, cells)
    lines: list[list[Span]] = [[] for _ in range(1 + -(-len(places) // across))]
    for i in range(count):
        tile = [titles[i]]
        tile += [
            [_sign(run, names, i, wide) for names in places[at : at + across]] for at in range(0, len(places), across)
        ]
        for line, spans in zip(lines, tile, strict=True):
            pad(line, 1 + i * (cells + gap))
            line += clip(spans, cells)
    return lines


def _cells(width: int, count: int, gap: int) -> int:
    """Across a tile, of so many."""
    return (width - 1 - gap * (count - 1)) // count


def _titles(run: RunView, known: Sequence[str], ui: UiState, pooled: int, cells: int) -> list[list[Span]]:
    """Law 2 in the same words for all of them; in a sign, where there is room for it, if these do not fit everywhere."""
    titles = [_title(run, known, i, ui) for i in range(len(run.view.column))]
    titles = [
        title if width_of(title) <= cells else title[:-1] for title in titles
    ]  # omit a count that would be truncated
    if pooled == 1:
        return titles
    long = f" worst of {pooled}"
    short = f" 1:{pooled}"
    said = long if all(width_of(title) + len(long) <= cells for title in titles) else short
    return [[*title, (said, "dim")] if width_of(title) + len(said) <= cells else title for title in titles]


def _title(run: RunView, known: Sequence[str], i: int, ui: UiState) -> list[Span]:
    """In how many rows something is wrong; if nothing is, how many are right, or have any value."""
    column = run.view.column[i]
    process = run.processes.get(column.title)
    signs = [sign_and_style(run, name, i) for name in known if _value(run, name, i) is not None]
    worst = min(signs, key=lambda sign: STYLE_PRIORITY.index(sign[1]), default=("", ""))
    spans = [sign_of(process, run, ascii=ui.ascii)] if process is not None else []
    return [*spans, (column.title, "axis"), (f" {signs.count(worst)} {worst[0]}".rstrip(), worst[1] or "title")]


def _value(run: RunView, name: str, i: int) -> object:
    cell = run.rows.get(name, {}).get(i)
    return cell.value if cell is not None and cell.value != "" else None


def _sign(run: RunView, names: Sequence[str], i: int, wide: int) -> Span:
    """Law 2: what is wrong comes first, then what is missing."""
    told = [(*sign_and_style(run, name, i), _value(run, name, i)) for name in names]
    sign, style, value = next((one for one in told if one[1] == "bad"), None) or min(
        told, key=lambda one: one[2] is not None
    )
    return ("·".ljust(wide), "faint") if value is None else ((sign or text_of(value)[:1]).ljust(wide), style)
