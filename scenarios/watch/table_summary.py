"""Reduces the tables of a broken and a fixed run to a few summary rows, such as "ten orders: charges 2 → 1".

A cell *improved* if its rating is better in the fixed run. The summary is built in four steps:
1. Keep the columns in which some cell improved and none got worse.
2. Keep the table rows that improved in one of those columns.
3. Merge the table rows that have the same ratings and numbers into one `SummaryRow`.
4. If that leaves more than `SUMMARY_ROWS_MAX`, also merge across numbers: "4 → 1" and "12 → 1" become "4 to 12 → 1".
"""

from collections.abc import Hashable, Sequence
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from scenarios.spec.view import Column
from scenarios.watch.cells import format_cell
from scenarios.watch.ratings import Rating, rate_cell
from scenarios.watch.run_pair import Change, RatedValue, RunPair
from scenarios.watch.run_view import RunView

SUMMARY_ROWS_MAX = 5


class SummaryRow(msgspec.Struct, frozen=True):
    """One or more table rows, merged into one line of the summary.

    Attributes:
        names: The names of the table rows, such as order IDs.
        changes: One change per column. Numbers that vary within the group become a range, such as "4 to 12".
    """

    names: tuple[str, ...]
    changes: tuple[Change, ...]


class TableSummary(NamedTuple):
    """The summary rows, worst first. `table_row_count` includes the table rows that the summary omits."""

    column_titles: tuple[str, ...]
    rows: tuple[SummaryRow, ...]
    table_row_count: int


def summarize_tables(pair: RunPair) -> TableSummary:
    """Summarize the table rows that the fix improved."""
    names = list(dict.fromkeys(name for run in pair for name in run.rows))
    columns = pair.broken.view_spec.column if pair.broken.view_spec == pair.fixed.view_spec else ()
    improved_by_column = {
        i: improved
        for i, column in enumerate(columns)
        if not column.strip and (improved := _improved_rows(pair, names, i))
    }
    shown_columns = _with_reference_columns(
        columns, sorted(improved_by_column, key=lambda i: -len(improved_by_column[i]))
    )
    improved_names = [name for name in names if any(name in improved for improved in improved_by_column.values())]
    groups = _group_rows(pair, improved_names, shown_columns)
    # If some of the improved rows are bad in the broken run, show only those.
    bad_groups = [row for row in groups if any(change.broken.rating is Rating.BAD for change in row.changes)]
    rows = sorted(bad_groups or groups, key=_severity_key)
    if len(rows) > SUMMARY_ROWS_MAX:
        rows = _merge_into_ranges(rows)
    return TableSummary(tuple(columns[i].title for i in shown_columns), tuple(rows), len(names))


def _improved_rows(pair: RunPair, row_names: list[str], column_index: int) -> list[str]:
    """Return the table rows that improved in a column, or [] if any got worse."""
    ratings = {
        name: (rate_cell(pair.broken, name, column_index), rate_cell(pair.fixed, name, column_index))
        for name in row_names
    }
    if any(after < before for before, after in ratings.values()):
        return []
    return [name for name, (before, after) in ratings.items() if after > before]


def _with_reference_columns(columns: Sequence[Column], indexes: Sequence[int]) -> list[int]:
    """Return `indexes`, each preceded by the column that holds its expected value (`Column.same_as`), if any."""
    titles = [column.title for column in columns]
    shown = []
    for i in indexes:
        if columns[i].same_as:
            shown.append(titles.index(columns[i].same_as))
        shown.append(i)
    return list(dict.fromkeys(shown))


def _group_rows(pair: RunPair, row_names: list[str], column_indexes: list[int]) -> list[SummaryRow]:
    """Group the table rows whose cells have the same ratings and numbers. A group shows the texts of its first row."""
    groups: dict[Hashable, SummaryRow] = {}
    for name in row_names:
        changes = tuple(pair.build_change(*(_rated_cell(run, name, i) for run in pair)) for i in column_indexes)
        key = tuple(_grouping_key(value) for change in changes for value in (change.broken, change.fixed))
        group = groups.get(key, SummaryRow((), changes))
        groups[key] = replace(group, names=(*group.names, name))
    return list(groups.values())


def _rated_cell(run: RunView, row_name: str, column_index: int) -> RatedValue:
    cell = run.rows.get(row_name, {}).get(column_index)
    return RatedValue("" if cell is None else format_cell(cell.value), rate_cell(run, row_name, column_index))


def _grouping_key(value: RatedValue) -> Hashable:
    """Return a key that is equal for values whose rows can be merged.

    The numbers "2" and "3" have different keys. Free texts with the same rating, such as two IDs, share a key, because
    otherwise every row would be a group of its own.
    """
    # An empty cell keeps its own key. "0" is treated as free text.
    return value.rating, value.text if value.text == "" or _parse_count(value.text) else "word"


def _merge_into_ranges(rows: Sequence[SummaryRow]) -> list[SummaryRow]:
    """Merge summary rows that differ only in their numbers, and show the numbers as ranges."""
    groups: dict[Hashable, list[SummaryRow]] = {}
    for row in rows:
        values = (value for change in row.changes for value in (change.broken, change.fixed))
        groups.setdefault(tuple((value.rating, value.text.isdecimal() or value.text) for value in values), []).append(
            row
        )
    return [
        SummaryRow(
            tuple(name for row in group for name in row.names),
            tuple(
                Change(
                    _format_range([change.broken for change in changes]),
                    _format_range([change.fixed for change in changes]),
                )
                for changes in zip(*(row.changes for row in group), strict=True)
            ),
        )
        for group in groups.values()
    ]


def _format_range(values: Sequence[RatedValue]) -> RatedValue:
    """Merge numbers into a range such as "4 to 12". For equal values, return the first."""
    numbers = [int(value.text) for value in values if value.text.isdecimal()]
    if len({*numbers}) < 2:
        return values[0]
    return replace(values[0], text=f"{min(numbers)} to {max(numbers)}")


def _severity_key(row: SummaryRow) -> tuple[int, ...]:
    """Return a sort key that puts the rows with the worst values in the broken run first."""
    # Compare column by column. At the same rating, a higher number counts as worse.
    return tuple(part for change in row.changes for part in (change.broken.rating, -_parse_count(change.broken.text)))


def _parse_count(text: str) -> int:
    return int(text) if text.isdecimal() and len(text) < 10 else 0
