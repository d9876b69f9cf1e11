"""Marks each value in an incident run's table as good or bad, for the run panel and its diagrams.

The incident spec rates values with conditions such as `bad = "> 1"` (see `scenarios.spec.view`). A value is shown as:
- Green ✓ if it is good.
- Red ✖ if it is bad because of the incident's bug.
- A warning (▒) if it is bad because of the injected fault. The fault is assumed to be the cause if the value is bad in
  both the broken and the fixed run, or if the run passed.
- Plain text otherwise.

A fault counts as *handled* in a row that has both a warning and a good value. `value_mark` shows such a warning as ✓,
whereas `plain_value_mark` still shows it as ▒.

The module also marks counters, which are single values for the whole run, and draws gauges (bars beside numbers).
A *mark* is a (glyph, style) pair.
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
    """Return the mark of one table value: ✓, ✖, ▒ or none. The mark stays ▒ even if the fault was handled."""
    rank = rank_of_cell(run, row_name, column_index)
    return (
        CAUSED_BY_FAULT_MARK if rank < 0 and _is_caused_by_fault(run, row_name, column_index) else _MARK_BY_RANK[rank]
    )


def counter_mark(run: RunView, counter_index: int) -> Span:
    """Return the mark of a counter.

    A count or sum that is below its required minimum is neutral until the run is over, because it may still grow.
    """
    counter = run.view.counter[counter_index]
    rank = rank_of(counter, run.counters[counter_index].compared)
    if rank < 0 and not run.is_over and _may_still_reach_minimum(counter):
        return _MARK_BY_RANK[0]
    return CAUSED_BY_FAULT_MARK if rank < 0 and _is_caused_by_fault(run, "", counter_index) else _MARK_BY_RANK[rank]


def _may_still_reach_minimum(counter: Column) -> bool:
    """Return whether a counter is a count or sum with a required minimum, such as `bad = "< 10"`."""
    return parse_show(counter)[0] in ("count", "sum") and not counter.stage and counter.bad.startswith("<")


def value_mark(run: RunView, row_name: str, column_index: int) -> Span:
    """Return the mark of one table value, with a green ✓ in place of ▒ if the run handled the fault."""
    rank = rank_of_cell(run, row_name, column_index)
    if rank < 0 and _is_caused_by_fault(run, row_name, column_index):
        return ("✓", "good") if is_fault_handled(run, row_name, column_index) else CAUSED_BY_FAULT_MARK
    return _MARK_BY_RANK[rank]


def is_fault_handled(run: RunView, row_name: str, column_index: int) -> bool:
    """Return whether a value is bad because of the fault, and another value in the same row is good."""
    bad = rank_of_cell(run, row_name, column_index) < 0 and _is_caused_by_fault(run, row_name, column_index)
    return bad and any(rank_of_cell(run, row_name, other) > 0 for other in run.rows[row_name])


def _is_caused_by_fault(run: RunView, row_name: str, column_index: int) -> bool:
    """Return whether a bad value occurs in both runs, or in a run that passed. For a counter, `row_name` is ""."""
    return (row_name, column_index) in run.bad_in_both or (run.outcome is not None and run.outcome.verdict == "PASS")


def format_with_gauge(column: Column, value: object) -> str:
    """Format a value, with an aligned bar if the column defines a gauge maximum."""
    if not column.gauge or not isinstance(value, int | float):
        return format_cell(value)
    return f"{format_cell(value).rjust(len(f'{column.gauge:g}'))} {draw_bar(value / column.gauge, GAUGE_WIDTH)}"
