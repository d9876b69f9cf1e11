"""Draws bar charts, marks and time labels that share a time axis. Times are seconds since the drill started."""

from collections.abc import Iterable
from math import ceil
from typing import NamedTuple

from cluster.text.durations import format_minutes
from tui.state import Row, Span
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.glyphs import BARS, BARS_ASCII
from tui.widgets.drawing.spans import merge_spans

TICK_INTERVALS_S = (10, 15, 30, 60, 120, 300, 600, 1_800, 3_600)
TICK_WIDTH_MIN = 8  # a label, and enough of the line to tell it from the next one
_BAR_HEIGHTS_PER_ROW = len(BARS) - 1


class TimeAxis(NamedTuple):
    """Maps the time from `start_s` to `end_s` to `width` columns."""

    start_s: float
    end_s: float
    width: int

    def column(self, at_s: float) -> int:
        """Return the column of a time, clamped to the axis."""
        return min(max(0, int((at_s - self.start_s) / (self.end_s - self.start_s) * self.width)), self.width - 1)


class Sample(NamedTuple):
    """A value that was measured during the `duration_s` seconds from `at_s`."""

    at_s: float
    value: float
    style: str
    duration_s: float = 1.0


class Mark(NamedTuple):
    at_s: float
    text: str
    style: str


def draw_bars(
    samples: Iterable[Sample], axis: TimeAxis, height: int = 1, *, top: float = 0.0, ascii: bool = False
) -> list[Row]:
    """Draw a chart, top row first. A column shows its highest sample. Zero has a minimal bar, and no sample a blank.

    The scale reaches at least `top`.
    """
    highest: dict[int, Sample] = {}
    for sample in samples:
        first = axis.column(sample.at_s)
        for column in range(first, max(first + 1, axis.column(sample.at_s + sample.duration_s))):
            if column not in highest or sample.value > highest[column].value:
                highest[column] = sample
    values = [0.0, top, *(sample.value for sample in highest.values())]
    lowest, extent = min(values), max(values) - min(values) or 1.0
    steps_max = height * _BAR_HEIGHTS_PER_ROW - 2  # the top step stays empty, so that two charts do not touch
    glyphs = BARS_ASCII if ascii else BARS

    def draw_cell(sample: Sample | None, row: int) -> Span:
        if sample is None:
            return Span(" ")
        fill = 1 + round((sample.value - lowest) / extent * steps_max) - row * _BAR_HEIGHTS_PER_ROW
        return Span(glyphs[min(max(0, fill), _BAR_HEIGHTS_PER_ROW)], sample.style)

    return [
        tuple(merge_spans(draw_cell(highest.get(column), row) for column in range(axis.width)))
        for row in reversed(range(height))
    ]


def draw_marks(marks: Iterable[Mark], axis: TimeAxis, margin: int = 0) -> Row:
    """Draw marks that are in time order. One whose place is taken moves right, up to `margin` cells past the axis."""
    canvas = Canvas(axis.width + margin, 1)
    free = 0
    for mark in marks:
        column = max(free, axis.column(mark.at_s))
        canvas.put(column, 0, mark.text, mark.style)
        free = column + len(mark.text)
    return canvas.to_rows()[0]


def draw_ruler(axis: TimeAxis, line_style: str = "frame") -> Row:
    """Draw a line with time labels. Each label starts in the column of its time."""
    canvas = Canvas(axis.width, 1)
    canvas.put(0, 0, "─" * axis.width, line_style)
    shortest_s = TICK_WIDTH_MIN * (axis.end_s - axis.start_s) / axis.width
    step_s = next((step for step in TICK_INTERVALS_S if step >= shortest_s), TICK_INTERVALS_S[-1])
    for at_s in range(ceil(axis.start_s / step_s) * step_s, ceil(axis.end_s), step_s):
        label = format_minutes(at_s)
        if axis.column(at_s) + len(label) <= axis.width:
            canvas.put(axis.column(at_s) - 1, 0, f" {label} ", "dim")
    return canvas.to_rows()[0]
