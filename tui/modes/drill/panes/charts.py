"""Draws the bar charts of the on-call console, one for each metric of the service, such as its p99 latency.

A `Signal` holds one metric's values in one batch, and a `SignalTrend` holds them for all batches. Beside each chart are
the current value and the *baseline*, which is the mean over the healthy batches before the incident.

All charts share one time axis. It gives every batch the same number of columns, and skips the time between batches.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from math import ceil
from typing import NamedTuple

from scenarios.drill.trainee.observations import Signal
from scenarios.drill.trainee.trends import BatchState, SignalTrend, format_measurement, latest_measured_index
from tui.modes.drill.panes.rendering import deviation_arrow
from tui.modes.drill.view import DrillView
from tui.state import Row, Span
from tui.widgets.drawing.glyphs import BARS, BARS_ASCII
from tui.widgets.drawing.spans import pad

VALUE_WIDTH = 10
CHART_WIDTH_MIN = 16
SHORT_NAME_WIDTH = len("p99 latency")  # the standard signals keep their names beside their charts, even on a phone
BATCH_SLOTS_MIN = 4  # the axis has room for at least this many batches, even if fewer have run
# With fewer columns than this per batch, the chart shows one value for each batch and no gaps between batches.
SAMPLED_BATCH_WIDTH_MIN = 3
_NAME_INDENT = 3
_BAR_HEIGHTS_PER_ROW = len(BARS) - 1


class _TimeAxis(NamedTuple):
    """The indexes of the batches that are shown, and the number of columns per batch."""

    batches: range
    batch_width: int


class _Column(NamedTuple):
    value: float | None
    style: str


def chart_rows(view: DrillView, trends: Sequence[SignalTrend], width: int, height: int, *, ascii: bool) -> list[Row]:
    """Render a heading with the batch numbers, and a chart of `height` rows for each trend."""
    room = width - _NAME_INDENT - 2 * VALUE_WIDTH - 2
    fitting = (len(trend.name) for trend in trends if len(trend.name) <= max(SHORT_NAME_WIDTH, room - CHART_WIDTH_MIN))
    name_cells = max((len("batch"), *fitting))
    chart_start = _NAME_INDENT + name_cells + 1
    chart_cells = max(1, room - name_cells)
    count = len(view.batches)
    axis = _TimeAxis(range(max(0, count - chart_cells), count), max(1, chart_cells // max(BATCH_SLOTS_MIN, count)))
    latest = latest_measured_index(view.observed_batches)
    heading: list[Span] = [(f"{'batch ':>{chart_start}}{_batch_labels(view, axis):<{chart_cells}}", "axis")]
    period = "so far" if view.batches[latest].state == BatchState.RUNNING else f"batch {view.batches[latest].number}"
    lines: list[Row] = [(*heading, (f"{period:>{VALUE_WIDTH}}{'baseline':>{VALUE_WIDTH}}", "axis"))]
    for trend in trends:
        *upper, bottom = _draw_bars(_build_columns(trend, axis), trend.baseline, chart_cells, height, ascii=ascii)
        style = "warn" if trend.directions[latest] else "text"
        row: list[Span] = [(" ", ""), deviation_arrow(trend.directions[latest])]
        if len(trend.name) > name_cells:  # a long name has a row of its own
            lines.append((*row, (trend.name, style)))
            row = []
        else:
            row.append((trend.name, style))
        pad(row, chart_start)
        row += bottom
        row.append((f"{format_measurement(trend.value(latest), trend.unit):>{VALUE_WIDTH}}", style))
        row.append((f"{format_measurement(trend.baseline, trend.unit):>{VALUE_WIDTH}}", "dim"))
        lines += [*(((" " * chart_start, ""), *spans) for spans in upper), tuple(row)]
    return lines


def _batch_labels(view: DrillView, axis: _TimeAxis) -> str:
    """Write each batch's number at its first column, leaving out the numbers that would touch or overflow."""
    text = ""
    for position, index in enumerate(axis.batches):
        column = position * axis.batch_width
        label = str(view.batches[index].number)
        if (not text or len(text) < column) and column + len(label) <= len(axis.batches) * axis.batch_width:
            text = text.ljust(column) + label
    return text


def _build_columns(trend: SignalTrend, axis: _TimeAxis) -> list[_Column]:
    longest_s = max((len(signal.samples) for signal in trend.signals if signal is not None), default=0)
    columns = []
    for index in axis.batches:
        style = "warn" if trend.directions[index] else "accent"
        values = _resample(trend.signals[index], longest_s, axis.batch_width)
        columns += [_Column(value, style) for value in values]
    return columns


def _resample(signal: Signal | None, longest_s: int, width: int) -> list[float | None]:
    """Convert one batch's samples to `width` column values, with None for an empty column.

    `longest_s` is the length of the longest batch, which sets the time scale.
    """
    if signal is None:
        return [None] * width
    if width < SAMPLED_BATCH_WIDTH_MIN:  # too narrow for samples: show the value of the whole batch
        return [signal.value] * width
    # The first `width - 1` columns cover `longest_s` seconds, and each shows its highest one-second sample. The last
    # column is the gap before the next batch.
    edges = [cell * longest_s // (width - 1) for cell in range(width)]
    periods = (signal.samples[start : max(start + 1, stop)] for start, stop in pairwise(edges))
    return [*(max((sample for sample in period if sample is not None), default=None) for period in periods), None]


def _draw_bars(
    columns: Sequence[_Column], baseline: float | None, width: int, height: int, *, ascii: bool
) -> list[Row]:
    """Render the rows of one chart, top row first. A missing value is blank, whereas zero still has a minimal bar."""
    values = [value for value in (0.0, baseline, *(column.value for column in columns)) if value is not None]
    lowest = min(values)
    extent = max(values) - lowest or 1.0

    def steps(value: float | None) -> int:
        """Return a bar's height. The top step stays empty, so that a chart does not touch the one above it."""
        return 0 if value is None else 1 + ceil((value - lowest) / extent * (height * _BAR_HEIGHTS_PER_ROW - 2))

    glyphs = BARS_ASCII if ascii else BARS
    baseline_row = (steps(baseline) - 1) // _BAR_HEIGHTS_PER_ROW if height > 1 else -1
    padded = [*columns, *[_Column(None, "")] * (width - len(columns))]
    lines: list[Row] = []
    for row in reversed(range(height)):
        empty = ("─", "axis") if row == baseline_row else (" ", "")
        fills = (min(_BAR_HEIGHTS_PER_ROW, steps(column.value) - row * _BAR_HEIGHTS_PER_ROW) for column in padded)
        lines.append(
            tuple(
                (glyphs[fill], column.style) if fill > 0 else empty for fill, column in zip(fills, padded, strict=True)
            )
        )
    return lines
