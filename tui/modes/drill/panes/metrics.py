"""METRICS: how often each thing happened, a column a batch; what is unlike the calm batches comes first.

Law 1: it counts records and judges nothing: what is unlike may be the trouble, its trace, or nobody's fault.
"""

from __future__ import annotations

import re
from itertools import takewhile
from typing import NamedTuple

from tui.modes.drill.panes.marks import chosen, is_chosen, key_to_more, sign_of
from tui.modes.drill.view import Batch, DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, pad, window_around

NAME_CELLS = 30
COLUMN_CELLS = 6
CALM_MIN = 2


class Figure(NamedTuple):
    """`name`: "payd charged"; `counts`: one a batch. `off`: by what part it is beyond what it was in calm batches; below 0: short of it."""

    name: str
    counts: tuple[int, ...]
    off: float


def figures(view: DrillView) -> list[Figure]:
    """What is most unlike first, then by name."""
    batches = view.batches
    names = dict.fromkeys(name for batch in batches for name in batch.seen.counts)
    calm = _calm_batches(view)
    last = next(reversed(view.over), None)
    now = batches[-1] if batches and batches[-1].state == "work" else None  # what it has too few of may still come
    off = {
        name: max(0.0, _deviation_from_calm(name, calm, now)) or _deviation_from_calm(name, calm, last)
        for name in names
    }
    found = [Figure(name, tuple(batch.seen.counts.get(name, 0) for batch in batches), off[name]) for name in names]
    return sorted(found, key=lambda figure: (-abs(figure.off), _by_number(figure.name)))


def _by_number(name: str) -> list[tuple[int, str]]:
    """s2 comes before s10."""
    return [(int(part), "") if part.isdecimal() else (-1, part) for part in re.split(r"(\d+)", name)]


def _calm_batches(view: DrillView) -> list[Batch]:
    """Those before the first that did harm. One that could not be judged is none: nobody knows what it had too few of."""
    before = takewhile(lambda batch: batch.state != "harmed", view.over)
    return [batch for batch in before if batch.state == "clean"]


def _deviation_from_calm(name: str, calm: list[Batch], last: Batch | None) -> float:
    """Beyond what calm batches differ by among themselves; one alone says nothing of that."""
    if last is None or len(calm) < CALM_MIN or last in calm:
        return 0.0
    known = [batch.seen.counts.get(name, 0) for batch in calm]
    now = last.seen.counts.get(name, 0)
    most = max(known)
    least = min(known)
    spread = most - least
    return (max(0, now - most - spread) - max(0, least - spread - now)) / max(1, most)


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """The newest batches that there is room for."""
    found = figures(view)
    if not found:
        return fit([((" No metrics yet.", "dim"),)], width, height, ascii=ui.ascii)
    room = max(1, (width - NAME_CELLS - 2) // COLUMN_CELLS)
    first = max(0, len(view.batches) - room)
    at = chosen(ui, [figure.name for figure in found])
    lit = is_chosen(ui, "figures")
    shown = window_around(len(found), at if lit else 0, height - 1)
    head: list[Span] = [(_how_many(len(shown), len(found), key_to_more(ui, "figures"))[: NAME_CELLS - 1], "axis")]
    for place, batch in enumerate(view.batches[first:]):
        sign, style = sign_of(batch)
        pad(head, NAME_CELLS + place * COLUMN_CELLS)
        head += [(f"{batch.number:>3}", "axis"), (sign[0], style)]
    return fit([head, *(_row(found[i], first, marked=lit and i == at) for i in shown)], width, height, ascii=ui.ascii)


def _how_many(shown: int, known: int, key: str) -> str:
    return f" {known} metrics" if shown == known else f" {shown} of {known}, {key} for more"


def _row(figure: Figure, first: int, *, marked: bool) -> list[Span]:
    over = "+cursor" if marked else ""
    unlike = "warn" if figure.off else "text"
    (name,) = clip(((figure.name, f"{unlike}{over}"),), NAME_CELLS - 5)
    spans: list[Span] = [("▸" if marked else " ", "cursor" if marked else ""), _arrow(figure.off), name]
    for place, count in enumerate(figure.counts[first:]):
        pad(spans, NAME_CELLS + place * COLUMN_CELLS - 1)
        spans.append((f"{count:>4}" if count else "   ·", "text" if count else "faint"))
    return spans


def _arrow(off: float) -> Span:
    return ("↑ ", "warn") if off > 0 else ("↓ ", "warn") if off < 0 else ("  ", "")
