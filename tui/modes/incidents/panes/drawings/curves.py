"""Draws an incident's bar charts, such as a queue's length over time: small in a run panel, or large in its picture.

The incident spec defines each chart as a `Curve` (see `scenarios.spec.view`). A value is highlighted as *bad* if it
meets the curve's condition, such as `bad = "> 1"`. The value of a `Sample` holds until the next sample.

The charts of the broken and the fixed run have the same time and value scales, so that they can be compared.
"""

import math
import re
from bisect import bisect_left
from collections.abc import Sequence
from itertools import accumulate, count, groupby

from rich.cells import cell_len

from cluster.text.plaintext import mask_controls
from scenarios.records.outcome import fault_name
from scenarios.spec.sources import evaluate_test
from scenarios.spec.view import Curve
from scenarios.watch.picture.builder import Picture
from scenarios.watch.run_view import RunView, Sample
from tui.state import Row, Span
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.glyphs import BARS, BARS_ASCII
from tui.widgets.drawing.spans import clip, duration, group_digits, width_of

CHART_HEIGHT_MAX = 8
CHART_HEIGHT_MIN = 2  # a title, and one row of the curve
# Glyphs for negative values: the zero line only, a half-height bar, a full-height bar.
NEGATIVE_BARS = "▔▀█"
NEGATIVE_BARS_ASCII = "-*#"
_LARGE_HEIGHT_MIN = 4  # a title, and rows below, at and above the limit
_TICK_WIDTH_MIN = 8  # a time, and enough of the axis to separate it from the next
_LIMIT = re.compile(r"[<>]=? ?(\d+(?:\.\d+)?)\Z")
# The ASCII glyph and the style of each layer of a stack. The last is for all other groups.
_LAYERS = (("#", "term.0"), ("%", "term.1"), ("o", "term.4"), ("=", "term.2"), ("+", "term.3"), (":", "term.5"))
_MIXED_LAYER = Span("@", "text")
_STEP_MARKS = {"harm": Span("✖ ", "bad"), "good": Span("✓ ", "good+bold")}
# By style. The outcome matters most, and a run that has done harm must not show only what went well.
_MARK_PRIORITIES = {"bad": 0, "good+bold": 1, "cut": 2, "text": 2}


def render_charts(
    run: RunView, all_runs: Sequence[RunView], width: int, height: int, *, ascii: bool
) -> list[list[Span]]:
    """Render as many of a run's charts as fit, stacked vertically. The runs in `all_runs` share the time scale."""
    curves = run.view_spec.curve
    shown = curves[: height // (CHART_HEIGHT_MIN + any(curve.depth for curve in curves))]
    if not shown or not run.workload_start_ns:
        return []
    chart_height = min(CHART_HEIGHT_MAX, height // len(shown) - 1)
    length_ns = max(
        (each_run.ended_ns or each_run.now_ns) - each_run.workload_start_ns
        for each_run in all_runs
        if each_run.workload_start_ns
    )
    elapsed_us = ((run.ended_ns or run.now_ns) - run.workload_start_ns) // 1_000
    lines: list[list[Span]] = []
    for curve, samples in zip(shown, run.curves, strict=False):
        plotted = _running_totals(samples) if curve.show == "count" else samples
        lines.append(
            [Span(f" {curve.title} ", "axis"), _peak_label(curve, plotted), Span(f" in {duration(elapsed_us)}", "dim")]
        )
        lines += _render_bars(curve, _resample(run, plotted, width - 2, length_ns), chart_height, ascii=ascii)
    return lines


def _peak_label(curve: Curve, samples: Sequence[Sample]) -> Span:
    """Describe the peak, and also the latest value if the curve can be negative."""
    values = [sample.value for sample in samples] or [0]
    if curve.depth:
        return Span(
            f"peak {max(values):g}, last {values[-1]:g}{_bad_value_mark(curve, values[-1])}",
            _style_of_value(curve, values[-1]),
        )
    return Span(f"peak {max(values):g}{_bad_value_mark(curve, max(values))}", _style_of_value(curve, max(values)))


def _running_totals(samples: Sequence[Sample]) -> tuple[Sample, ...]:
    """Replace each sample's value with the sum of the values up to it."""
    return tuple(
        Sample(total, sample.at_ns)
        for total, sample in zip(accumulate(sample.value for sample in samples), samples, strict=True)
    )


def _bad_value_mark(curve: Curve, value: float) -> str:
    """Return " ✖" if `value` meets the curve's `bad` condition, else "". The mark also works without color."""
    return " ✖" if evaluate_test(curve.bad, value) else ""


def _style_of_value(curve: Curve, value: float) -> str:
    return "bad" if evaluate_test(curve.bad, value) else "accent"


def _resample(run: RunView, samples: Sequence[Sample], width: int, duration_ns: int) -> list[float]:
    """Convert samples to one value per terminal column, where `width` columns cover `duration_ns`.

    A column takes the maximum of its samples. The result stops at the run's end, or at its current time.
    """
    now_ns = run.ended_ns or run.now_ns
    cell_ns = max(1, duration_ns // max(1, width))
    values = list[float]()
    last = 0.0
    index = 0
    for begin_ns in range(run.workload_start_ns, now_ns, cell_ns):
        column_values = list[float]()
        while index < len(samples) and samples[index].at_ns < begin_ns + cell_ns:
            column_values.append(float(samples[index].value))
            index += 1
        values.append(max(column_values, default=last))
        last = column_values[-1] if column_values else last
    return values[:width]


def _count_negative_rows(curve: Curve, chart_height: int) -> int:
    # The vertical axis runs from `-curve.depth` to `curve.full`, so a depth of 0 draws no negative values. Negative
    # values go below a zero line, on the same scale as positive values as far as the height allows.
    rows = max(1, round(chart_height * curve.depth / (curve.full + curve.depth)))
    return min(chart_height - 1, rows) if curve.depth else 0


def _measure_bar(curve: Curve, value: float, rows: int, limit: float) -> int:
    """Return a bar's height in eighths of a row.

    A `limit` other than 0 moves to the nearest edge between two rows, so that only a greater value crosses its line.
    """
    limit_rows = min(rows - 1, max(1, round(rows * limit / curve.full))) if limit else 0
    if value <= limit:
        return max(1, round(8 * limit_rows * value / limit)) if value > 0 else 0
    share = (value - limit) / (curve.full - limit) if value < curve.full else 1
    return 8 * limit_rows + max(1, round(8 * (rows - limit_rows) * share))


def _render_bars(
    curve: Curve, values: Sequence[float], chart_height: int, limit: float = 0, *, ascii: bool
) -> list[list[Span]]:
    """Render the bars of one chart, top row first."""
    bars, negative_bars = (BARS_ASCII, NEGATIVE_BARS_ASCII) if ascii else (BARS, NEGATIVE_BARS)
    negative_rows = _count_negative_rows(curve, chart_height)
    positive_rows = chart_height - negative_rows
    eighths = [_measure_bar(curve, value, positive_rows, limit) for value in values]
    lines = [
        _build_row(
            [
                Span(bars[min(8, max(0, bar_eighths - 8 * row))], _style_of_value(curve, value))
                for bar_eighths, value in zip(eighths, values, strict=True)
            ]
        )
        for row in range(positive_rows - 1, -1, -1)
    ]
    halves = (
        [
            min(2 * negative_rows, max(1, round(2 * negative_rows * -value / curve.depth))) if value < 0 else 0
            for value in values
        ]
        if negative_rows
        else []
    )
    for row in range(negative_rows):
        glyphs = [
            negative_bars[min(2, max(0, bar_halves - 2 * row))] if bar_halves > 2 * row or not row else " "
            for bar_halves in halves
        ]
        cells = [
            Span(glyph, _style_of_value(curve, value) if value < 0 else "dim")
            for glyph, value in zip(glyphs, values, strict=True)
        ]
        lines.append(_build_row(_with_error_glyphs(cells)))
    return lines


def _with_error_glyphs(glyphs: Sequence[Span]) -> list[Span]:
    """Replace the first glyph of each sequence of bad values with ✖, so that color is not the only signal."""
    before = ["", *(style for _, style in glyphs)]
    return [
        Span("✖" if style == "bad" != last and glyph != " " else glyph, style)
        for (glyph, style), last in zip(glyphs, before, strict=False)
    ]


def _build_row(glyphs: Sequence[Span]) -> list[Span]:
    """Build a row, merging adjacent glyphs that have the same style."""
    return [
        Span(" "),
        *(
            Span("".join(glyph for glyph, _ in group), style)
            for style, group in groupby(glyphs, key=lambda cell: cell.style)
        ),
    ]


# ---- the large chart ------------------------------------------------------------------------------------------------


def render_large_chart(
    run: RunView, all_runs: Sequence[RunView], picture: Picture, width: int, height: int, *, ascii: bool
) -> list[Row]:
    """Render as many of a run's curves as fit, above a time axis that marks its faults and the picture's steps.

    `run` may be an earlier moment of one of `all_runs`, which alone determine the scales and the colors.
    """
    notes_height = (height >= 7) + (height >= 11)  # the rows below the axis; a low chart has its marks on the axis
    axis_y = height - 1 - notes_height
    curves = run.view_spec.curve[: axis_y // _LARGE_HEIGHT_MIN]
    left = 2 + max((len(_format_value(value)) for each in curves for value in (each.full, -each.depth)), default=0)
    if not curves or not run.workload_start_ns or width - left <= _TICK_WIDTH_MIN:
        return []
    length_s = max(each.workload_elapsed_s / each.scale for each in all_runs)
    chart = _LargeChart(Canvas(width, height), run, left, length_s, ascii=ascii)
    for index, curve in enumerate(curves):
        groups = sorted({sample.group for each in all_runs for sample in each.curves[index]}) if curve.by else []
        rows = range(axis_y * index // len(curves), axis_y * (index + 1) // len(curves))
        chart.draw_curve(curve, run.curves[index], groups, rows)
    chart.draw_marks(picture, range(height - max(1, notes_height), height))
    chart.draw_time_axis(axis_y)
    return chart.canvas.to_rows()


def _format_value(value: float) -> str:
    return group_digits(f"{value or 0:.10g}")


class _LargeChart:
    def __init__(self, canvas: Canvas, run: RunView, left: int, length_s: float, *, ascii: bool) -> None:
        self.canvas = canvas
        self._run = run
        self._left = left
        self._ascii = ascii
        self._columns = canvas.width - left - 1
        round_steps = (digit * 10**power for power in count() for digit in (1, 2, 5))
        self._tick_s = next(step for step in round_steps if length_s / step <= self._columns // _TICK_WIDTH_MIN)
        self._length_s = max(1, math.ceil(length_s))
        self._length_ns = round(self._length_s * run.scale * 1e9)

    def draw_curve(self, curve: Curve, samples: Sequence[Sample], groups: list[str], rows: range) -> None:
        """Draw the title in the first of `rows`, and the bars with their value axis in the others."""
        found = _LIMIT.match(curve.bad)
        limit = float(found[1]) if found and float(found[1]) <= curve.full else 0
        positive = rows[1 : len(rows) - _count_negative_rows(curve, len(rows) - 1)][::-1]  # from zero upwards
        limit = limit if len(positive) > 1 else 0
        bars = _render_bars(curve, self._list_values(curve, samples), len(rows) - 1, limit, ascii=self._ascii)
        for y, line in zip(rows[1:], bars, strict=True):
            self._put_row(self._left - 1, y, line)
        legend = self._draw_layers(curve, samples, groups, positive, limit)
        if limit and limit * len(positive) < curve.full / 2:  # its line has moved up to the first row's edge
            legend.append(Span("  (not to scale below the limit)", "dim"))
        title = [Span(curve.title.removesuffix(":"), "title"), *legend]
        while len(title) > 1 and width_of(title) >= self.canvas.width:
            title.pop()
        self._put_row(1, rows[0], title)
        for y, value in ((rows[-1], -curve.depth), (positive[0], 0), (positive[-1], curve.full)):
            self.canvas.put(0, y, f"{_format_value(value):>{self._left - 1}}", "axis")
        if limit:
            self._draw_limit(curve, limit, positive[_measure_bar(curve, limit, len(positive), limit) // 8])

    def _list_values(self, curve: Curve, samples: Sequence[Sample]) -> list[float]:
        plotted = _running_totals(samples) if curve.show == "count" else samples
        return _resample(self._run, plotted, self._columns, self._length_ns)

    def _draw_layers(
        self, curve: Curve, samples: Sequence[Sample], groups: list[str], rows: range, limit: float
    ) -> list[Span]:
        """Color the bars by group, and return the legend."""
        named = [group for group in groups if group][: len(_LAYERS) - 1]
        names = [*named, "other"][: len(groups)]
        stacks = [
            [each for each in samples if each.group in named[: i + 1] or i == len(named)] for i in range(len(names))
        ]
        for x, values in enumerate(zip(*(self._list_values(curve, each) for each in stacks), strict=True), self._left):
            *edges, top = (_measure_bar(curve, value, len(rows), limit) for value in values)
            for bottom, y in zip(range(0, top, 8), rows, strict=False):
                middle = (bottom + min(top, bottom + 8)) / 2
                # A bar with less than half a row for each group would seem to belong to only one or two of them.
                glyph, style = _LAYERS[bisect_left(edges, middle)] if top >= 4 * len(names) else _MIXED_LAYER
                self.canvas.put(x, y, glyph if self._ascii else self.canvas.character_at(x, y), style)
        layers = [*zip(names, _LAYERS, strict=False), ("mixed", _MIXED_LAYER)] if names else []
        return [Span(f"  {glyph if self._ascii else '■'} {name}", style) for name, (glyph, style) in layers]

    def _draw_limit(self, curve: Curve, limit: float, y: int) -> None:
        """Draw a line along the lower edge of row `y`, in front of the bars."""
        line = "_" if self._ascii else BARS[1]
        for x in range(self._left, self._left + self._columns):
            glyph = self.canvas.character_at(x, y)
            if glyph == " " or self._ascii:
                self.canvas.put(x, y, line, "bad")
            elif glyph in BARS[4:]:  # a lower bar is itself little more than a line
                self.canvas.put(x, y, BARS[2], f"{self.canvas.style_at(x, y)}+inverse")
        word = "limit" if curve.bad.startswith(">") else "minimum"
        self.canvas.put(0, y, f"{_format_value(limit):>{self._left - 1}} {word} ", "bad")

    def draw_marks(self, picture: Picture, rows: range) -> None:
        """Point to the steps so far, and to the first fault of each type. A label without room is omitted."""
        steps = list(zip(picture.sequence.steps, picture.times_ns, strict=True))[: picture.sequence.happened_count]
        firsts = {fault_name(fault.fault_type): self._find_x(fault.started_ns) for fault in reversed(self._run.faults)}
        names = {x: ", ".join(sorted(name for name in firsts if firsts[name] == x)) for x in firsts.values()}
        marks = [(x, text, "cut") for x, text in sorted(names.items())]
        for step, at_ns in steps:
            sign, style = _STEP_MARKS.get(step.tone, Span("", "text"))
            marks += [(self._find_x(at_ns), sign + step.text, style)] if step.record else []
        marks.sort(key=lambda mark: _MARK_PRIORITIES[mark[2]])
        for x, text, style in marks:
            size = cell_len(text) + 2
            places = [
                (start, y, label) for start, label in ((x, f"▲ {text}"), (x + 1 - size, f"{text} ▲")) for y in rows
            ]
            for start, y, label in places:
                if 0 <= start <= self.canvas.width - size and self.canvas.is_blank(start - 1, y, size + 2):
                    self._put_row(start, y, [Span(label, style)])
                    break

    def draw_time_axis(self, y: int) -> None:
        """Draw the times, joined by a line that is heavy while a fault is active."""
        for at_s in range(0, self._length_s + 1, self._tick_s):
            label = f"{at_s} s"
            x = min(self._left + self._columns * at_s // self._length_s, self.canvas.width - len(label))
            if self.canvas.is_blank(x - 1, y, len(label) + 2):
                self.canvas.put(x - 1, y, f" {label} ", "axis")
        now_ns = self._run.ended_ns or self._run.now_ns
        spans = [(self._find_x(each.started_ns), self._find_x(each.ended_ns or now_ns)) for each in self._run.faults]
        for x in range(self._left, self._left + self._columns):
            if self.canvas.is_blank(x, y, 1):
                is_faulty = any(first <= x <= last for first, last in spans)
                self.canvas.put(x, y, *(Span("━", "cut+bold") if is_faulty else Span("─", "line")))

    def _find_x(self, at_ns: int) -> int:
        column = (at_ns - self._run.workload_start_ns) * self._columns // self._length_ns
        return self._left + min(self._columns - 1, max(0, column))

    def _put_row(self, x: int, y: int, spans: Sequence[Span]) -> None:
        for text, style in clip([Span(mask_controls(text), style) for text, style in spans], self.canvas.width - x):
            self.canvas.put(x, y, text, style)
            x += cell_len(text)
