"""Draws the upper part of the φ chart: a curve of the suspicion level φ for each of four failure detectors.

For example, when a monitored peer is paused, its heartbeats stop and the curves rise towards the threshold line. The
monitoring node uses only one detector, the *deciding detector*. The other three are plotted for comparison.

To reduce clutter, those three curves are drawn only during a *notable silence*: a gap between heartbeats in which a
detector reached the threshold, or an unusually long gap in which the peer was paused, down or unreachable.

Invariants:
- Each column covers a period of time and shows the highest φ in it, so a short peak is never lost.
- Rounding never makes a curve touch the threshold line while its φ is below the threshold.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from cluster.core.types import MS, Micros
from tui.modes.lab.panes.detector.description import DETECTOR_ORDER
from tui.modes.lab.panes.detector.silences import PairHistory, SilenceSegment, is_notable_silence
from tui.widgets.drawing.canvas import Canvas, Point
from tui.widgets.drawing.glyphs import BARS, BARS_ASCII

# The height of the threshold line, as a share of the plot's height.
THRESHOLD_HEIGHT_FRACTION = 0.7
# Each string has the six glyphs that draw a curve, in this order: the horizontal line, the vertical line, the two
# corners of a step up (bottom, top), and the two corners of a step down (top, bottom).
HEAVY_LINE = "━┃┛┏┓┗"
LIGHT_LINE = "─│╯╭╮╰"
HEAVY_LINE_ASCII = "######"
LIGHT_LINE_ASCII = "-|'..'"
# The detectors whose curves rise first. They are labelled on the left of their curves, and the others on the right.
STEEP_DETECTORS = ("akka", "normal")
DETECTOR_DISPLAY_NAMES = {"timeout": "fixed timeout"}


class TimeAxis(NamedTuple):
    """The horizontal axis: `column_count` columns of `column_us` each, starting at time `start_us` and x = `left_x`."""

    start_us: Micros
    column_us: Micros
    column_count: int
    left_x: int

    @classmethod
    def ending_at(cls, end_us: Micros, span_us: Micros, column_count: int, left_x: int) -> TimeAxis:
        """Return an axis that covers about `span_us`, and whose last column contains `end_us`."""
        column_us = -(-span_us // (column_count * MS)) * MS
        # Columns start at multiples of their duration, so a chart scrolls by whole columns and keeps its shape.
        return cls((end_us // column_us + 1 - column_count) * column_us, column_us, column_count, left_x)

    def column_at(self, at_us: Micros) -> int:
        """Return the column that contains a time. It is out of range for a time outside the axis."""
        return (at_us - self.start_us) // self.column_us

    def columns_between(self, start_us: Micros, end_us: Micros) -> range:
        """Return the visible columns that contain any time from `start_us` to `end_us`."""
        return range(max(0, self.column_at(start_us)), min(self.column_count, self.column_at(end_us) + 1))


class PlotColumn(NamedTuple):
    """The values of one column: each detector's highest φ in its period, and the threshold in force."""

    phi_by_detector: dict[str, float]
    threshold: float
    is_notable_silence: bool


def compute_columns(history: PairHistory, axis: TimeAxis) -> list[PlotColumn | None]:
    """Return the values of each column, or None where there is no data."""
    longest: dict[int, tuple[Micros, SilenceSegment, bool]] = {}
    for silence in history.silences:
        is_notable = is_notable_silence(history, silence)
        for segment in silence.segments:
            for column in axis.columns_between(segment.start_us, segment.end_us):
                column_end_us = axis.start_us + (column + 1) * axis.column_us - 1
                silence_us = min(segment.end_us, column_end_us) - segment.silent_since_us
                if column not in longest or silence_us >= longest[column][0]:
                    longest[column] = (silence_us, segment, is_notable)
    return [_evaluate_detectors(*longest[column]) if column in longest else None for column in range(axis.column_count)]


def _evaluate_detectors(silence_us: Micros, segment: SilenceSegment, is_notable: bool) -> PlotColumn:
    sample = segment.sample
    phi = {detector: sample.phi_tenths_after(silence_us, detector) / 10 for detector in DETECTOR_ORDER}
    return PlotColumn(phi, sample.tuning.threshold, is_notable)


def _format_axis_label(phi: float) -> str:
    return f"{phi:.0f}" if phi >= 10 else f"{phi:.2g}"


def draw_curve(canvas: Canvas, origin: Point, heights: Sequence[int | None], glyphs: str, style: str) -> None:
    """Draw a stepped line with one height for each column, upwards and to the right of `origin`."""
    left_x, bottom = origin
    horizontal, vertical, rise_start, rise_end, fall_start, fall_end = tuple(glyphs)
    previous: int | None = None
    for index, height in enumerate(heights):
        x = left_x + index
        if height is not None and previous in (None, height):
            canvas.put(x, bottom - height, horizontal, style)
        elif height is not None and previous is not None:
            for between in range(min(height, previous) + 1, max(height, previous)):
                canvas.put(x, bottom - between, vertical, style)
            canvas.put(x, bottom - previous, rise_start if height > previous else fall_start, style)
            canvas.put(x, bottom - height, rise_end if height > previous else fall_end, style)
        previous = height


def draw_column(canvas: Canvas, x: int, rows: range, fraction: float, style: str, *, ascii: bool) -> None:
    """Fill `fraction` of a column from the bottom. Any fraction above 0 is visible."""
    glyphs = BARS_ASCII if ascii else BARS
    eighths = max(1, round(fraction * len(rows) * 8)) if fraction else 0
    for y in reversed(rows):
        if eighths <= 0:
            return
        canvas.put_cell((x, y), glyphs[min(8, eighths)], style)
        eighths -= 8


class Plot:
    """Draws the curves, the threshold line and the φ axis on `row_count` rows of a canvas, starting at row `top`.

    `threshold` is the current threshold. In the methods, a *height* is a number of rows above the row of φ = 0.
    """

    def __init__(
        self,
        canvas: Canvas,
        axis: TimeAxis,
        top: int,
        row_count: int,
        columns: Sequence[PlotColumn | None],
        threshold: float,
    ) -> None:
        self._canvas = canvas
        self._axis = axis
        self._bottom = top + row_count - 1
        self._max_height = row_count - 1
        self._columns = columns
        self._threshold = threshold
        highest_threshold = max([threshold, *(column.threshold for column in columns if column is not None)])
        self._phi_per_row = highest_threshold / max(1, round(self._max_height * THRESHOLD_HEIGHT_FRACTION))

    def draw(self, deciding_detector: str, *, ascii: bool, colour: bool) -> None:
        """Draw the plot, with the curve of `deciding_detector` in front of the others."""
        self._draw_phi_axis(ascii=ascii)
        self._draw_threshold()
        # Without colour, the other curves are thinner, so that the deciding detector's curve stands out.
        heavy, light = (
            (HEAVY_LINE_ASCII, LIGHT_LINE_ASCII) if ascii else (HEAVY_LINE, HEAVY_LINE if colour else LIGHT_LINE)
        )
        others = [detector for detector in DETECTOR_ORDER if detector != deciding_detector]
        heights = {detector: self._curve_heights(detector, is_continuous=False) for detector in reversed(others)}
        heights[deciding_detector] = self._curve_heights(deciding_detector, is_continuous=True)
        for detector, curve in heights.items():
            glyphs = heavy if detector == deciding_detector else light
            draw_curve(self._canvas, (self._axis.left_x, self._bottom), curve, glyphs, f"detector.{detector}")
        for detector in (deciding_detector, *others):
            self._label_curve(detector, heights[detector])

    def _threshold_height(self, threshold: float) -> int:
        return max(1, round(threshold / self._phi_per_row))

    def _curve_heights(self, detector: str, *, is_continuous: bool) -> list[int | None]:
        """Return the height of a detector's curve in each column, or None where the curve is not drawn.

        If `is_continuous` is false, the curve is drawn only during notable silences.
        """
        heights: list[int | None] = []
        for column in self._columns:
            if column is None or not (is_continuous or column.is_notable_silence):
                heights.append(None)
                continue
            phi = column.phi_by_detector[detector]
            height = min(self._max_height, round(phi / self._phi_per_row))
            threshold_height = self._threshold_height(column.threshold)
            heights.append(
                max(height, threshold_height) if phi >= column.threshold else min(height, threshold_height - 1)
            )
        return heights

    def _draw_phi_axis(self, *, ascii: bool) -> None:
        x = self._axis.left_x - 1
        threshold_height = self._threshold_height(self._threshold)
        labels = {0: "0"}
        if self._max_height > threshold_height:
            labels[self._max_height] = f"{_format_axis_label(self._max_height * self._phi_per_row)}+"
        if threshold_height >= 4 and threshold_height % 2 == 0:
            labels[threshold_height // 2] = _format_axis_label(threshold_height // 2 * self._phi_per_row)
        for height in range(self._max_height + 1):
            has_tick = height in labels or height == threshold_height
            self._canvas.put(x, self._bottom - height, ("+" if ascii else "┤") if has_tick else "│", "axis")
        for height, text in labels.items():
            self._canvas.put(x - 1 - len(text), self._bottom - height, text, "axis")
        text = f"{self._threshold:g}"
        self._canvas.put(x - 1 - len(text), self._bottom - threshold_height, text, "title")
        self._canvas.put(1, self._bottom - self._max_height, "phi" if ascii else "φ", "title")

    def _draw_threshold(self) -> None:
        """Draw the threshold that was in force in each column."""
        threshold = self._threshold
        for index in reversed(range(len(self._columns))):
            column = self._columns[index]
            threshold = threshold if column is None else column.threshold
            self._canvas.put(self._axis.left_x + index, self._bottom - self._threshold_height(threshold), "╍", "text")
        right = self._axis.left_x + self._axis.column_count
        self._canvas.put(right + 1, self._bottom - self._threshold_height(self._threshold), "threshold", "title")

    def _label_curve(self, detector: str, heights: Sequence[int | None]) -> None:
        """Write the detector's name beside the most recent peak of its curve that has free space next to it."""
        style = f"detector.{detector}"
        for column, y in self._rising_cells(heights):
            x = self._axis.left_x + column
            if detector in STEEP_DETECTORS:
                # These curves nearly coincide and rise first, so their labels share the free space on their left.
                places = [(x - gap - len(detector), detector) for gap in (1, 2)]
            elif self._canvas.style_at(x, y) == style and self._canvas.is_blank(x + 1, y, 1):
                places = [(x + 2, text) for text in (DETECTOR_DISPLAY_NAMES.get(detector, detector), detector)]
            else:
                continue
            for start, text in places:
                is_inside = 0 <= start - self._axis.left_x <= self._axis.column_count - len(text)
                if is_inside and self._canvas.is_blank(start, y, len(text)):
                    self._canvas.put(start, y, text, f"{style}+bold")
                    return

    def _rising_cells(self, heights: Sequence[int | None]) -> Iterator[tuple[int, int]]:
        """Yield the (column, canvas row) positions along the rising edges of a curve, newest first."""
        # Skip rises that end below half the height of the threshold line.
        lowest_height = max(1, self._threshold_height(self._threshold) // 2)
        for column in reversed(range(1, len(heights))):
            height = heights[column]
            previous = heights[column - 1]
            if height is not None and previous is not None and height > previous and height >= lowest_height:
                for between in range(min(height, self._max_height - 1), max(0, previous - 1), -1):
                    yield column, self._bottom - between
