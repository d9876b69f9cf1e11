"""Chooses the glyph and color of each value in a run panel, and draws gauges.

The incident spec rates values with conditions such as `bad = "> 1"` (see `scenarios.spec.view`). The result is a rank:
-1 for bad (red ✖), 0 for neutral, or 1 for good (green ✓).

Red is reserved for effects of the bug. A bad value that also occurs in the other run, or in a run that passed, is an
effect of the injected fault, and is shown as a warning (▒) instead.

In every function, `name` is the name of a row of the run's table. `i` is the index of a column, or of a counter (a
single value for the whole run).
"""

from __future__ import annotations

from scenarios.spec.view import Column, parse_show
from scenarios.watch.differences import format_cell, rank_of, rank_of_cell
from scenarios.watch.run_view import RunView
from tui.widgets.drawing.spans import bar

GAUGE_CELLS = 10
CAUSED_BY_FAULT = ("▒", "warn")
_STYLES = {-1: ("✖", "bad"), 0: ("", ""), 1: ("✓", "good")}


def style_of(run: RunView, name: str, i: int) -> tuple[str, str]:
    """Return the glyph and style of one table value, without the `is_fault_handled` exception of `glyph_and_style`."""
    rank = rank_of_cell(run, name, i)
    return CAUSED_BY_FAULT if rank < 0 and _is_caused_by_fault(run, name, i) else _STYLES[rank]


def counter_glyph_and_style(run: RunView, i: int) -> tuple[str, str]:
    """Return the glyph and style of a counter."""
    counter = run.view.counter[i]
    rank = rank_of(counter, run.counters[i].compared)
    if rank < 0 and not run.is_over and _may_still_reach_minimum(counter):
        return _STYLES[0]
    return CAUSED_BY_FAULT if rank < 0 and _is_caused_by_fault(run, "", i) else _STYLES[rank]


def _may_still_reach_minimum(counter: Column) -> bool:
    """Return whether a counter has a lower bound that further records may still satisfy."""
    return parse_show(counter)[0] in ("count", "sum") and not counter.stage and counter.bad.startswith("<")


def glyph_and_style(run: RunView, name: str, i: int) -> tuple[str, str]:
    """Return the glyph and style of one value. A bad value is shown as good if `is_fault_handled` is true for it."""
    rank = rank_of_cell(run, name, i)
    if rank < 0 and _is_caused_by_fault(run, name, i):
        return ("✓", "good") if is_fault_handled(run, name, i) else CAUSED_BY_FAULT
    return _STYLES[rank]


def is_fault_handled(run: RunView, name: str, i: int) -> bool:
    """Return whether a bad value is an effect of the fault and a good value in its row shows that it was handled."""
    bad = rank_of_cell(run, name, i) < 0 and _is_caused_by_fault(run, name, i)
    return bad and any(rank_of_cell(run, name, other) > 0 for other in run.rows[name])


def _is_caused_by_fault(run: RunView, name: str, i: int) -> bool:
    """Return whether a bad value occurs in both runs, or in a run that passed. A counter has the name ""."""
    return (name, i) in run.bad_in_both or (run.outcome is not None and run.outcome.verdict == "PASS")


def value_with_gauge(column: Column, value: object) -> str:
    """Format a value, with an aligned bar if the column defines a gauge maximum."""
    if not column.gauge or not isinstance(value, int | float):
        return format_cell(value)
    return f"{format_cell(value).rjust(len(f'{column.gauge:g}'))} {bar(value / column.gauge, GAUGE_CELLS)}"
