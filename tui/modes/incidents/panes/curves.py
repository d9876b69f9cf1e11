"""Charts of a run's values over time.

Invariants:
- Both sides share the time and value scales.
- A value holds until the next sample. A cell with several samples shows the maximum, so peaks are kept.
- Negative values hang below a zero line, on the same scale as positive values as far as the height allows.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import accumulate, groupby

from scenarios.card.view import Curve, evaluate_test
from scenarios.watch.run_view import Cell, RunView
from tui.state import Span
from tui.widgets.drawing.glyphs import BARS, BARS_ASCII
from tui.widgets.drawing.spans import duration

ROWS_MAX = 8
ROWS_MIN = 2  # a title, and one row of the curve
# Glyphs for negative values: the zero line only, half a cell, a full cell.
HANGING = "▔▀█"
HANGING_ASCII = "-*#"


def rows_of(run: RunView, both: Sequence[RunView], width: int, room: int, *, ascii: bool) -> list[list[Span]]:
    """Render as many of a run's charts as fit, stacked vertically. The runs in `both` share the time scale."""
    curves = run.view.curve
    shown = curves[: room // (ROWS_MIN + any(curve.depth for curve in curves))]
    if not shown or not run.went_ns:
        return []
    height = min(ROWS_MAX, room // len(shown) - 1)
    length_ns = max((side_run.ended_ns or side_run.now_ns) - side_run.went_ns for side_run in both if side_run.went_ns)
    elapsed_us = ((run.ended_ns or run.now_ns) - run.went_ns) // 1_000
    lines: list[list[Span]] = []
    for curve, samples in zip(shown, run.curves, strict=False):
        cells = _running_totals(samples) if curve.show == "count" else samples
        lines.append([(f" {curve.title} ", "axis"), _peak_label(curve, cells), (f" in {duration(elapsed_us)}", "dim")])
        lines += _curve_rows(curve, _values_by_cell(run, cells, width - 2, length_ns), height, ascii=ascii)
    return lines


def _peak_label(curve: Curve, cells: Sequence[Cell]) -> Span:
    """Describe the peak, and also the latest value if the curve can be negative."""
    values = [cell.value for cell in cells] or [0]
    if curve.depth:
        return f"peak {max(values):g}, last {values[-1]:g}{_sign(curve, values[-1])}", _style(curve, values[-1])
    return f"peak {max(values):g}{_sign(curve, max(values))}", _style(curve, max(values))


def _running_totals(cells: Sequence[Cell]) -> tuple[Cell, ...]:
    return tuple(
        Cell(total, cell.at_ns) for total, cell in zip(accumulate(cell.value for cell in cells), cells, strict=True)
    )


def _sign(curve: Curve, value: float) -> str:
    """Mark a bad value with a glyph, for terminals without color."""
    return " ✖" if evaluate_test(curve.bad, value) else ""


def _style(curve: Curve, value: float) -> str:
    return "bad" if evaluate_test(curve.bad, value) else "accent"


def _values_by_cell(run: RunView, cells: Sequence[Cell], width: int, length_ns: int) -> list[float]:
    """Resample to one value per cell, keeping maxima. The result stops at the run's end or current time."""
    now_ns = run.ended_ns or run.now_ns
    cell_ns = max(1, length_ns // max(1, width))
    values = list[float]()
    last = 0.0
    at = 0
    for begin_ns in range(run.went_ns, now_ns, cell_ns):
        samples = list[float]()
        while at < len(cells) and cells[at].at_ns < begin_ns + cell_ns:
            samples.append(float(cells[at].value))
            at += 1
        values.append(max(samples, default=last))
        last = samples[-1] if samples else last
    return values[:width]


def _curve_rows(curve: Curve, values: Sequence[float], height: int, *, ascii: bool) -> list[list[Span]]:
    """Render the bars of one chart, top row first."""
    bars, hanging = (BARS_ASCII, HANGING_ASCII) if ascii else (BARS, HANGING)
    below = min(height - 1, max(1, round(height * curve.depth / (curve.full + curve.depth)))) if curve.depth else 0
    above = height - below
    eighths = [min(8 * above, max(1 if value > 0 else 0, round(8 * above * value / curve.full))) for value in values]
    lines = [
        _row(
            [
                (bars[min(8, max(0, high - 8 * row))], _style(curve, value))
                for high, value in zip(eighths, values, strict=True)
            ]
        )
        for row in range(above - 1, -1, -1)
    ]
    halves = (
        [min(2 * below, max(1, round(2 * below * -value / curve.depth))) if value < 0 else 0 for value in values]
        if below
        else []
    )
    for row in range(below):
        glyphs = [hanging[min(2, max(0, deep - 2 * row))] if deep > 2 * row or not row else " " for deep in halves]
        cells = [
            (glyph, _style(curve, value) if value < 0 else "dim") for glyph, value in zip(glyphs, values, strict=True)
        ]
        lines.append(_row(_with_error_glyphs(cells)))
    return lines


def _with_error_glyphs(cells: Sequence[Span]) -> list[Span]:
    """Mark the start of each bad stretch with a glyph, so that color is not the only signal."""
    before = ["", *(style for _, style in cells)]
    return [
        ("✖" if style == "bad" != last and glyph != " " else glyph, style)
        for (glyph, style), last in zip(cells, before, strict=False)
    ]


def _row(cells: Sequence[Span]) -> list[Span]:
    """Build a row, merging adjacent cells that have the same style."""
    return [
        (" ", ""),
        *(("".join(glyph for glyph, _ in group), style) for style, group in groupby(cells, key=lambda cell: cell[1])),
    ]
