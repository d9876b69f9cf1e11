"""The METRICS pane of the on-call console: event counts per batch, with the most unusual ones first.

A batch is one run of the service's workload. The counts come from its log records. Each count is compared with the
baseline, which consists of the clean batches before the incident. A deviation may be the cause, a symptom or noise;
the pane does not distinguish them.
"""

from __future__ import annotations

import re
from itertools import takewhile
from typing import NamedTuple

from tui.modes.drill.panes.rendering import batch_status, is_focused, overflow_key, selected_name_index
from tui.modes.drill.view import Batch, BatchState, DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, fit, pad, window_around

NAME_CELLS_MIN = 30
NAME_MARGIN_CELLS = 5  # the cursor and arrow before a name, and the gap after it
COLUMN_CELLS = 6
BASELINE_BATCHES_MIN = 2


class Metric(NamedTuple):
    """One row of the pane.

    Attributes:
        name: Process and event, such as "payd charged".
        counts: One count per batch.
        deviation: Relative deviation from the baseline; negative if below it.
    """

    name: str
    counts: tuple[int, ...]
    deviation: float


def sorted_metrics(view: DrillView) -> list[Metric]:
    """Return the metrics, sorted by deviation (largest first) and then by name."""
    batches = view.batches
    names = dict.fromkeys(name for batch in batches for name in batch.observation.counts)
    baseline = _baseline_batches(view)
    last = next(reversed(view.completed_batches), None)
    running = batches[-1] if batches and batches[-1].state == BatchState.RUNNING else None
    # The counts of a running batch are incomplete, so only an excess is a deviation.
    deviation = {
        name: max(0.0, _deviation(name, baseline, running)) or _deviation(name, baseline, last) for name in names
    }
    all_metrics = [
        Metric(name, tuple(batch.observation.counts.get(name, 0) for batch in batches), deviation[name])
        for name in names
    ]
    return sorted(all_metrics, key=lambda metric: (-abs(metric.deviation), _natural_key(metric.name)))


def _natural_key(name: str) -> list[tuple[int, str]]:
    """Return a natural sort key, so that s2 sorts before s10."""
    return [(int(part), "") if part.isdecimal() else (-1, part) for part in re.split(r"(\d+)", name)]


def _baseline_batches(view: DrillView) -> list[Batch]:
    """Return the clean batches before the first one with customer impact. Unscored batches are excluded."""
    before = takewhile(lambda batch: batch.state != BatchState.IMPACTED, view.completed_batches)
    return [batch for batch in before if batch.state == BatchState.CLEAN]


def _deviation(name: str, baseline: list[Batch], last: Batch | None) -> float:
    """Return how far a metric in batch `last` lies outside its normal range, relative to its baseline maximum.

    The normal range is the baseline's minimum to maximum, widened on each side by the difference between the two.
    Return 0 if there are too few baseline batches to estimate it.
    """
    if last is None or len(baseline) < BASELINE_BATCHES_MIN or last in baseline:
        return 0.0
    baseline_counts = [batch.observation.counts.get(name, 0) for batch in baseline]
    count = last.observation.counts.get(name, 0)
    highest = max(baseline_counts)
    lowest = min(baseline_counts)
    spread = highest - lowest
    return (max(0, count - highest - spread) - max(0, lowest - spread - count)) / max(1, highest)


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the metrics for as many recent batches as fit."""
    all_metrics = sorted_metrics(view)
    if not all_metrics:
        return fit([((" No metrics yet.", "dim"),)], width, height, ascii=ui.ascii)
    name_cells = _name_cells(all_metrics, width)
    max_columns = max(1, (width - name_cells - 2) // COLUMN_CELLS)
    first = max(0, len(view.batches) - max_columns)
    selected = selected_name_index(ui, [metric.name for metric in all_metrics])
    focused = is_focused(ui, "batch_metrics")
    shown = window_around(len(all_metrics), selected if focused else 0, height - 1)
    head: list[Span] = [
        (_count_label(len(shown), len(all_metrics), overflow_key(ui, "batch_metrics"))[: name_cells - 1], "axis")
    ]
    for index, batch in enumerate(view.batches[first:]):
        glyph, style = batch_status(batch)
        pad(head, name_cells + index * COLUMN_CELLS)
        head += [(f"{batch.number:>3}", "axis"), (glyph[0], style)]
    return fit(
        [head, *(_row(all_metrics[i], first, name_cells, marked=focused and i == selected) for i in shown)],
        width,
        height,
        ascii=ui.ascii,
    )


def _name_cells(metrics: list[Metric], width: int) -> int:
    """Return the width of the name column: enough for the longest name, as long as two batches still fit."""
    needed = NAME_MARGIN_CELLS + max(len(metric.name) for metric in metrics)
    return max(NAME_CELLS_MIN, min(needed, width - 2 * COLUMN_CELLS - 2))


def _count_label(shown: int, total: int, key: str) -> str:
    """Return the column heading, which says how many metrics fit and which key shows the others."""
    return f" {total} metrics" if shown == total else f" {shown} of {total}, {key} for more"


def _row(metric: Metric, first: int, name_cells: int, *, marked: bool) -> list[Span]:
    highlight = "+cursor" if marked else ""
    style = "warn" if metric.deviation else "text"
    (name,) = clip(((metric.name, f"{style}{highlight}"),), name_cells - NAME_MARGIN_CELLS)
    spans: list[Span] = [("▸" if marked else " ", "cursor" if marked else ""), _arrow(metric.deviation), name]
    for index, count in enumerate(metric.counts[first:]):
        pad(spans, name_cells + index * COLUMN_CELLS - 1)
        spans.append((f"{count:>4}" if count else "   ·", "text" if count else "faint"))
    return spans


def _arrow(deviation: float) -> Span:
    if not deviation:
        return ("  ", "")
    return ("↑ " if deviation > 0 else "↓ ", "warn")
