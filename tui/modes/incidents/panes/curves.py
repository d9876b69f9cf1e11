"""Draws the bar charts at the bottom of an incident's run panel, such as a queue's length over time.

The incident spec defines each chart as a `Curve` (see `scenarios.spec.view`). A value is highlighted as *bad* if it
meets the curve's condition, such as `bad = "> 1"`. The value of a `Sample` holds until the next sample.

The charts of the broken and the fixed run have the same time and value scales, so that they can be compared.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import accumulate, groupby

from scenarios.spec.sources import evaluate_test
from scenarios.spec.view import Curve
from scenarios.watch.run_view import RunView, Sample
from tui.state import Span
from tui.widgets.drawing.glyphs import BARS, BARS_ASCII
from tui.widgets.drawing.spans import duration

CHART_HEIGHT_MAX = 8
CHART_HEIGHT_MIN = 2  # a title, and one row of the curve
# Glyphs for negative values: the zero line only, a half-height bar, a full-height bar.
NEGATIVE_BARS = "▔▀█"
NEGATIVE_BARS_ASCII = "-*#"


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
            [(f" {curve.title} ", "axis"), _peak_label(curve, plotted), (f" in {duration(elapsed_us)}", "dim")]
        )
        lines += _render_bars(curve, _resample(run, plotted, width - 2, length_ns), chart_height, ascii=ascii)
    return lines


def _peak_label(curve: Curve, samples: Sequence[Sample]) -> Span:
    """Describe the peak, and also the latest value if the curve can be negative."""
    values = [sample.value for sample in samples] or [0]
    if curve.depth:
        return f"peak {max(values):g}, last {values[-1]:g}{_bad_value_mark(curve, values[-1])}", _style_of_value(
            curve, values[-1]
        )
    return f"peak {max(values):g}{_bad_value_mark(curve, max(values))}", _style_of_value(curve, max(values))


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


def _render_bars(curve: Curve, values: Sequence[float], chart_height: int, *, ascii: bool) -> list[list[Span]]:
    """Render the bars of one chart, top row first."""
    bars, negative_bars = (BARS_ASCII, NEGATIVE_BARS_ASCII) if ascii else (BARS, NEGATIVE_BARS)
    # The vertical axis runs from `-curve.depth` to `curve.full`, so a depth of 0 draws no negative values. Negative
    # values go below a zero line, on the same scale as positive values as far as the height allows.
    negative_rows = (
        min(chart_height - 1, max(1, round(chart_height * curve.depth / (curve.full + curve.depth))))
        if curve.depth
        else 0
    )
    positive_rows = chart_height - negative_rows
    eighths = [
        min(8 * positive_rows, max(1 if value > 0 else 0, round(8 * positive_rows * value / curve.full)))
        for value in values
    ]
    lines = [
        _build_row(
            [
                (bars[min(8, max(0, bar_eighths - 8 * row))], _style_of_value(curve, value))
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
            (glyph, _style_of_value(curve, value) if value < 0 else "dim")
            for glyph, value in zip(glyphs, values, strict=True)
        ]
        lines.append(_build_row(_with_error_glyphs(cells)))
    return lines


def _with_error_glyphs(glyphs: Sequence[Span]) -> list[Span]:
    """Replace the first glyph of each sequence of bad values with ✖, so that color is not the only signal."""
    before = ["", *(style for _, style in glyphs)]
    return [
        ("✖" if style == "bad" != last and glyph != " " else glyph, style)
        for (glyph, style), last in zip(glyphs, before, strict=False)
    ]


def _build_row(glyphs: Sequence[Span]) -> list[Span]:
    """Build a row, merging adjacent glyphs that have the same style."""
    return [
        (" ", ""),
        *(("".join(glyph for glyph, _ in group), style) for style, group in groupby(glyphs, key=lambda cell: cell[1])),
    ]
