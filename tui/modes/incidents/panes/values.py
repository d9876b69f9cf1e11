"""Chooses the *mark*, a (glyph, style) pair, that shows whether a value of an incident run is good or bad.

For example, a run's table has one row per order and a "charges" column. If the incident spec gives that column the
condition `bad = "> 1"`, an order that was charged twice gets a red ✖. A value that meets a `good` condition gets a
green ✓, and other values get no mark.

Some bad values are an expected result of the injected fault, and do not show the incident's bug. They get the warning
mark ▒ instead of ✖.
"""

from __future__ import annotations

from scenarios.spec.view import Column, parse_show
from scenarios.watch.differences import format_cell, rank_of, rank_of_cell
from scenarios.watch.run_view import RunView
from tui.state import Span
from tui.widgets.drawing.spans import draw_bar

GAUGE_WIDTH = 10
CAUSED_BY_FAULT_MARK = ("▒", "warn")
_MARK_BY_RANK = {-1: ("✖", "bad"), 0: ("", ""), 1: ("✓", "good")}  # by rank: bad, neutral, good


def plain_value_mark(run: RunView, row_name: str, column_index: int) -> Span:
    """Return the mark of a table value, judged without the other values in its row: ✓, ✖, ▒ or none."""
    rank = rank_of_cell(run, row_name, column_index)
    return (
        CAUSED_BY_FAULT_MARK if rank < 0 and _is_caused_by_fault(run, row_name, column_index) else _MARK_BY_RANK[rank]
    )


def counter_mark(run: RunView, counter_index: int) -> Span:
    """Return the mark of a counter, which is a single value for the whole run."""
    counter = run.view.counter[counter_index]
    rank = rank_of(counter, run.counters[counter_index].compared)
    # A count or sum that is below its required minimum is neutral until the run is over, because it may still grow.
    if rank < 0 and not run.is_over and _may_still_reach_minimum(counter):
        return _MARK_BY_RANK[0]
    return CAUSED_BY_FAULT_MARK if rank < 0 and _is_caused_by_fault(run, "", counter_index) else _MARK_BY_RANK[rank]


def _may_still_reach_minimum(counter: Column) -> bool:
    """Return whether a counter is a count or sum with a required minimum, such as `bad = "< 10"`."""
    return parse_show(counter)[0] in ("count", "sum") and not counter.stage and counter.bad.startswith("<")


def value_mark(run: RunView, row_name: str, column_index: int) -> Span:
    """Return the mark of a table value, judged together with its row: ▒ becomes ✓ if the row also has a good value."""
    rank = rank_of_cell(run, row_name, column_index)
    if rank < 0 and _is_caused_by_fault(run, row_name, column_index):
        return ("✓", "good") if is_fault_handled(run, row_name, column_index) else CAUSED_BY_FAULT_MARK
    return _MARK_BY_RANK[rank]


def is_fault_handled(run: RunView, row_name: str, column_index: int) -> bool:
    """Return whether the fault made a value bad, but a good value in the same row shows that the system coped."""
    bad = rank_of_cell(run, row_name, column_index) < 0 and _is_caused_by_fault(run, row_name, column_index)
    return bad and any(rank_of_cell(run, row_name, other) > 0 for other in run.rows[row_name])


def _is_caused_by_fault(run: RunView, row_name: str, column_index: int) -> bool:
    """Return whether to blame a bad value on the fault rather than on the bug. For a counter, `row_name` is ""."""
    # The bug is not the cause if the value is bad in both the broken and the fixed run, or if the run passed.
    return (row_name, column_index) in run.bad_in_both or (run.outcome is not None and run.outcome.verdict == "PASS")


def format_with_gauge(column: Column, value: object) -> str:
    """Format a value. If the column sets `gauge`, add a bar that shows the value as a share of that maximum."""
    if not column.gauge or not isinstance(value, int | float):
        return format_cell(value)
    return f"{format_cell(value).rjust(len(f'{column.gauge:g}'))} {draw_bar(value / column.gauge, GAUGE_WIDTH)}"
