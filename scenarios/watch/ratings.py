"""Rates the values of an incident run as good, neutral or bad.

The incident spec gives each column and counter conditions such as `bad = "> 1"`. Ratings only highlight values in the
dashboard, and never decide the verdict.
"""

from enum import IntEnum

from scenarios.spec.sources import evaluate_test, format_value
from scenarios.spec.view import Column
from scenarios.spec.view_matching import parse_show
from scenarios.watch.run_view import COUNTER_ROW, CellRef, RunView


class Rating(IntEnum):
    """How good a value is. A higher rating is better."""

    BAD = -1
    NEUTRAL = 0
    GOOD = 1


def rate_value(column: Column, value: object) -> Rating:
    """Rate a value by the conditions of a column or counter. The `bad` condition takes precedence."""
    if value is None:
        return Rating.NEUTRAL
    # With `show = "each FIELD"`, the value has one letter per record. It is bad if any letter is bad.
    parts = format_value(value) if parse_show(column)[0] == "each" else (value,)
    if any(evaluate_test(column.bad, part) for part in parts):
        return Rating.BAD
    return Rating.GOOD if any(evaluate_test(column.good, part) for part in parts) else Rating.NEUTRAL


def rate_cell(run: RunView, row_name: str, column_index: int) -> Rating:
    """Rate a table cell. An empty cell is neutral."""
    column = run.view_spec.column[column_index]
    cells = run.rows.get(row_name, {})
    if column_index not in cells:
        return Rating.NEUTRAL
    # A column with `same_as` is rated by whether it equals the other column, rather than by its own conditions.
    if column.same_as:
        other = cells.get([candidate.title for candidate in run.view_spec.column].index(column.same_as))
        if other is not None:
            return Rating.GOOD if cells[column_index].rated_value == other.rated_value else Rating.BAD
    return rate_value(column, cells[column_index].rated_value)


def bad_in_both_runs(broken: RunView, fixed: RunView) -> frozenset[CellRef]:
    """Return the cells and counters that are bad both with and without the incident's fix.

    Such values result from the injected fault itself, not from the bug.
    """
    if broken.view_spec != fixed.view_spec:
        return frozenset()
    cells = {CellRef(name, i) for name, row in broken.rows.items() for i in row}
    counters = zip(broken.view_spec.counter, broken.counters, fixed.counters, strict=False)
    return frozenset(
        {cell for cell in cells if all(rate_cell(run, *cell) is Rating.BAD for run in (broken, fixed))}
        | {
            CellRef(COUNTER_ROW, i)
            for i, (counter, *both) in enumerate(counters)
            if all(rate_value(counter, cell.rated_value) is Rating.BAD for cell in both)
        }
    )
