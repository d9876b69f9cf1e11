"""The TIMELINE pane of the debrief that follows an on-call drill.

A table shows each batch's result, its faults and the trainee's actions. Below the table is a list of all events.
"""

from __future__ import annotations

from cluster.text.durations import format_minutes
from scenarios.drill.trainee.trends import BatchState
from tui.modes.drill.debrief_view import Debrief
from tui.modes.drill.panes.rendering import batch_status, visible_rows
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, pad, wrap_to_rows

NAME_WIDTH_MIN = 22
COLUMN_WIDTH = 5
ACTION_LEGEND = {
    "P": "page",
    "a": "ack",
    "s": "severity",
    "u": "update",
    "R": "reply",
    "e": "pin",
    "d": "diagnose",
    "t": "detail",
    "w": "summary",
    "m": "mitigate",
    "r": "restart",
    "!": "shell",
    "h": "hint",
    "D": "resolve",
}


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the batch table and, below it, the scrollable event list."""
    debrief = view.debrief
    if debrief is None:
        return fit([((" No debrief available.", "dim"),)], width, height, ascii=ui.ascii)
    above = _batch_table_rows(debrief, width)
    events = [
        row
        for at_s, text in debrief.events
        for row in wrap_to_rows(text, width - 2, "text", f" {format_minutes(at_s):>5}  ", lines_max=4)
    ]
    return fit(
        [*above, (), *visible_rows(ui, "debrief_timeline", events, max(0, height - len(above) - 1))],
        width,
        height,
        ascii=ui.ascii,
    )


def _batch_table_rows(debrief: Debrief, width: int) -> list[Row]:
    """Render one column per batch. If not all fit, start just before the first batch with customer impact."""
    texts = (text for batch in debrief.batches for text in (batch.action_letters, batch_status(batch)[0]))
    cells = max(COLUMN_WIDTH, *(len(text) + 1 for text in texts))
    names = (debrief.impact_unit, *(fault for batch in debrief.batches for fault in batch.faults))
    name_cells = max(NAME_WIDTH_MIN, min(max(map(len, names)) + 2, width // 2))
    max_columns = max(1, (width - name_cells - 1) // cells)
    impacted = [index for index, batch in enumerate(debrief.batches) if batch.state == BatchState.IMPACTED] or [0]
    first = max(0, min(impacted[0] - 1, len(debrief.batches) - max_columns))
    shown = debrief.batches[first : first + max_columns]
    if debrief.servers is not None and len(shown) > 3:  # an investigation takes many batches; show how it ended
        end = max(first + len(shown), impacted[-1] + 2)  # include the first batch after the impact
        shown = (*shown[:2], *debrief.batches[:end][2 - len(shown) :])
    faults = dict.fromkeys(fault for batch in shown for fault in batch.faults)
    heading = "batch" if len(shown) == len(debrief.batches) else f"batch ({len(shown)} of {len(debrief.batches)})"
    lines = {
        (heading, "axis"): [(str(batch.number), "axis") for batch in shown],
        (debrief.impact_unit, "text"): list(map(batch_status, shown)),
        **{(fault, "warn"): [("▒▒" if fault in batch.faults else "", "warn") for batch in shown] for fault in faults},
        ("your actions", "accent"): [(batch.action_letters, "accent") for batch in shown],
    }
    return [
        *(_table_row(name, texts, name_cells, cells) for name, texts in lines.items()),
        *_legend_rows(debrief, width),
    ]


def _legend_rows(debrief: Debrief, width: int) -> list[Row]:
    """Render the legend of the action letters in use, wrapped to `width`."""
    used = "".join(batch.action_letters for batch in debrief.batches)
    lines = [""]
    for part in (f" {letter} {meaning} " for letter, meaning in ACTION_LEGEND.items() if letter in used):
        if lines[-1] and len(lines[-1] + part) > width:
            lines.append("")
        lines[-1] += part
    return [((line, "dim"),) for line in lines]


def _table_row(label: Span, values: list[Span], label_width: int, column_width: int) -> Row:
    spans: list[Span] = [(" ", ""), *clip((label,), label_width - 2)]
    for index, text in enumerate(values):
        pad(spans, label_width + index * column_width)
        spans.append(text)
    return tuple(spans)
