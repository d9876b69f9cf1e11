"""TIMELINE, afterwards: a column a batch with its verdict, what befell it and what was done; below, all of it by time."""

from __future__ import annotations

from tui.modes.drill.panes.marks import minutes, scrolled, sign_of
from tui.modes.drill.view import Debrief, DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, pad, wrapped

NAME_CELLS = 22
COLUMN_CELLS = 5
LETTERS = {
    "P": "page",
    "a": "ack",
    "e": "pin",
    "d": "diagnose",
    "w": "summary",
    "m": "mitigate",
    "r": "restart",
    "h": "hint",
    "D": "resolve",
}


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """What happened by time from where it was scrolled to."""
    told = view.debrief
    if told is None:
        return fit([((" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    above = _batch_columns(told, width)
    events = [
        row
        for at_s, text in told.events
        for row in wrapped(text, width - 2, "text", f" {minutes(at_s):>5}  ", lines_max=4)
    ]
    return fit(
        [*above, (), *scrolled(ui, "happened", events, max(0, height - len(above) - 1))], width, height, ascii=ui.ascii
    )


def _batch_columns(told: Debrief, width: int) -> list[Row]:
    """Where there is no room for all batches, from the last one before the trouble on."""
    cells = max(COLUMN_CELLS, *(len(batch.deeds) + 1 for batch in told.batches))
    room = max(1, (width - NAME_CELLS - 1) // cells)
    struck = next((place for place, batch in enumerate(told.batches) if batch.state == "harmed"), 0)
    first = max(0, min(struck - 1, len(told.batches) - room))
    shown = told.batches[first : first + room]
    faults = dict.fromkeys(fault for batch in shown for fault in batch.faults)
    lines = {
        ("batch", "axis"): [(str(batch.number), "axis") for batch in shown],
        ("violations", "text"): list(map(sign_of, shown)),
        **{(fault, "warn"): [("▒▒" if fault in batch.faults else "", "warn") for batch in shown] for fault in faults},
        ("your actions", "accent"): [(batch.deeds, "accent") for batch in shown],
    }
    return [*(_line(name, texts, cells) for name, texts in lines.items()), *_legend(told, width)]


def _legend(told: Debrief, width: int) -> list[Row]:
    """What the letters mean, as many to a line as fit."""
    used = "".join(batch.deeds for batch in told.batches)
    lines = [""]
    for part in (f" {letter} {meant} " for letter, meant in LETTERS.items() if letter in used):
        if lines[-1] and len(lines[-1] + part) > width:
            lines.append("")
        lines[-1] += part
    return [((line, "dim"),) for line in lines]


def _line(name: Span, texts: list[Span], cells: int) -> Row:
    spans: list[Span] = [(" ", ""), *clip((name,), NAME_CELLS - 2)]
    for place, text in enumerate(texts):
        pad(spans, NAME_CELLS + place * cells)
        spans.append(text)
    return tuple(spans)
