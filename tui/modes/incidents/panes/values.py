"""Chooses the *mark*, a (glyph, style) pair, that shows whether a value of an incident run is good or bad.

A run is displayed as a table with one row per item, such as an order. A value's mark is:
- Green ✓ if the value is good.
- Empty if the value is neutral.
- Red ✖ if the value is bad because of the incident's bug.
- ▒ if the value is bad as an expected result of the injected fault. If another cell in the same row is good, the system
  recovered from the fault, so a green ✓ replaces the ▒.
"""

from scenarios.spec.view import Column
from scenarios.spec.view_matching import parse_show
from scenarios.watch.cells import format_cell
from scenarios.watch.ratings import Rating, rate_cell, rate_value
from scenarios.watch.run_view import COUNTER_ROW, CellRef, RunView
from tui.state import Span
from tui.widgets.drawing.spans import draw_bar

GAUGE_WIDTH = 10
CAUSED_BY_FAULT_MARK = Span("▒", "warn")
_MARK_BY_RATING = {Rating.BAD: Span("✖", "bad"), Rating.NEUTRAL: Span(""), Rating.GOOD: Span("✓", "good")}


def cell_mark(run: RunView, row_name: str, column_index: int) -> Span:
    if is_fault_handled(run, row_name, column_index):
        return _MARK_BY_RATING[Rating.GOOD]
    return cell_mark_ignoring_row(run, row_name, column_index)


def cell_mark_ignoring_row(run: RunView, row_name: str, column_index: int) -> Span:
    """Return the mark of a table cell, but keep ▒ even if the row shows a recovery."""
    return _choose_mark(run, CellRef(row_name, column_index), rate_cell(run, row_name, column_index))


def counter_mark(run: RunView, counter_index: int) -> Span:
    """Return the mark of a counter."""
    counter = run.view_spec.counter[counter_index]
    rating = rate_value(counter, run.counters[counter_index].rated_value)
    if rating is Rating.BAD and not run.is_over and _has_required_minimum(counter):
        rating = Rating.NEUTRAL  # the counter may still reach its minimum
    return _choose_mark(run, CellRef(COUNTER_ROW, counter_index), rating)


def _has_required_minimum(counter: Column) -> bool:
    """Return whether a counter is a count or sum with a condition such as `bad = "< 10"`."""
    return parse_show(counter)[0] in ("count", "sum") and not counter.stage and counter.bad.startswith("<")


def _choose_mark(run: RunView, cell: CellRef, rating: Rating) -> Span:
    return CAUSED_BY_FAULT_MARK if rating is Rating.BAD and _is_caused_by_fault(run, cell) else _MARK_BY_RATING[rating]


def is_fault_handled(run: RunView, row_name: str, column_index: int) -> bool:
    """Return whether the fault made a cell bad, but a good cell in the same row shows that the system recovered."""
    return cell_mark_ignoring_row(run, row_name, column_index) == CAUSED_BY_FAULT_MARK and any(
        rate_cell(run, row_name, other) is Rating.GOOD for other in run.rows[row_name]
    )


def _is_caused_by_fault(run: RunView, bad_cell: CellRef) -> bool:
    """Return whether a cell is bad because of the injected fault rather than the bug.

    That is the case if the cell is bad both with and without the fix, or if the run passed.
    """
    return bad_cell in run.bad_in_both or (run.outcome is not None and run.outcome.verdict == "PASS")


def format_with_gauge(column: Column, value: object) -> str:
    """Format a value. If the column sets `gauge`, add a bar that shows the value as a share of that maximum."""
    if not column.gauge or not isinstance(value, int | float):
        return format_cell(value)
    return f"{format_cell(value).rjust(len(f'{column.gauge:g}'))} {draw_bar(value / column.gauge, GAUGE_WIDTH)}"
