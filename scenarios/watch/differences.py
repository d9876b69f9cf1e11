"""Compares the broken and fixed runs of an incident, and summarizes what the fix changed.

The dashboard shows each run as a *table*, for example with one row per order, and as *counters*, which are single
values for the whole run (`scenarios.spec.view`). `compare_runs` reduces these to a *summary* of a few rows, such as
"ten orders: charges 2 → 1".

The incident spec gives conditions, called *tests*, under which a value is good or bad. They determine the value's
*rank*: bad, neutral or good. A value improved if it ranks higher in the fixed run. The summary is built in three steps:
1. Keep the *decisive* columns: those in which some value improved and none got worse.
2. Keep the table rows that improved in a decisive column.
3. Merge table rows that have similar values into one summary row.

The module also ranks and formats single values for the dashboard.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from scenarios.spec.view import Column, evaluate_test, format_value, parse_show
from scenarios.watch.run_view import Cell, RunView

VALUE_CHARS_MAX = 20
ROWS_MAX = 5  # with more summary rows than this, those that differ only in their numbers are merged too


class Value(msgspec.Struct, frozen=True):
    """A displayed value. `rank` is 1 if the incident spec calls it good, -1 if bad, and otherwise 0."""

    text: str = ""
    rank: int = 0


class Change(msgspec.Struct, frozen=True):
    """One value in the broken run and in the fixed run."""

    broken: Value
    fixed: Value = msgspec.field(name="canonical")


class Row(msgspec.Struct, frozen=True):
    """One summary row, which stands for a group of similar table rows.

    Attributes:
        names: The IDs of the table rows, such as order IDs.
        changes: For each column of the summary, the values of the group's first row, or ranges such as "4 to 12".
    """

    names: tuple[str, ...]
    changes: tuple[Change, ...]


class FinalTexts(msgspec.Struct, frozen=True):
    """The final texts in a collaborative editing incident, by editor process.

    `typed` holds each user's input, if it was the same in both runs.
    """

    typed: dict[str, str]
    broken: dict[str, str]
    fixed: dict[str, str] = msgspec.field(name="canonical")


class Differences(msgspec.Struct, frozen=True):
    """The summary of two runs.

    Attributes:
        total_rows: The number of table rows, including those that the summary omits.
        totals: The violation count, followed by the counters that differ.
        settings: The settings that differ, with their values in the two runs.
        rules: The number of violations of each rule, such as "duplicate charge".
        sufficient_settings: The settings that are known to be a sufficient fix.
        texts: The editors' texts, if they are not all equal.
        rule_names: The incident spec's display names for the rules.
    """

    title: str
    columns: tuple[str, ...]
    rows: tuple[Row, ...]
    total_rows: int = msgspec.field(name="of")
    totals: dict[str, Change]
    settings: dict[str, tuple[str, str]]
    rules: dict[str, Change] = {}
    sufficient_settings: tuple[str, ...] = msgspec.field(default=(), name="cure")
    texts: FinalTexts | None = None
    rule_names: dict[str, str] = msgspec.field(default_factory=dict, name="rule_words")


def compare_runs(broken: RunView, fixed: RunView, minimal_fix: Sequence[str] = ()) -> Differences:
    """Compare two runs that have verdicts. `minimal_fix` is the incident's minimal fix, as `SETTING=VALUE` strings."""
    runs = broken, fixed
    names = list(dict.fromkeys(name for run in runs for name in run.rows))
    columns = broken.view.column if broken.view == fixed.view else ()
    improved = {i: _improved_rows(runs, names, i) for i, column in enumerate(columns) if not column.strip}
    better = {i: rows for i, rows in improved.items() if rows}
    decisive = _with_reference_columns(columns, sorted(better, key=lambda i: -len(better[i])))
    similar: dict[tuple[tuple[object, ...], ...], Row] = {}
    for name in names:
        if any(name in found for found in better.values()):
            changes = tuple(_compare_cell(runs, name, i) for i in decisive)
            key = tuple(map(_similarity_key, changes))
            row = similar.setdefault(key, Row((), changes))
            similar[key] = msgspec.structs.replace(row, names=(*row.names, name))
    # If some of the improved rows are bad in the broken run, show only those.
    bad_rows = [row for row in similar.values() if any(change.broken.rank < 0 for change in row.changes)]
    rows = sorted(bad_rows or similar.values(), key=lambda row: _severity_key(row.changes))
    rows = rows if len(rows) <= ROWS_MAX else _merge_into_ranges(rows)
    settings = {
        name: (value, fixed.settings.get(name, ""))
        for name, value in broken.settings.items()
        if value != fixed.settings.get(name)
    }
    return Differences(
        broken.view.title,
        tuple(columns[i].title for i in decisive),
        tuple(rows),
        len(names),
        _compare_totals(runs),
        settings,
        _compare_rule_counts(runs),
        _sufficient_settings(settings, fixed, minimal_fix),
        _compare_final_texts(runs),
        {rule.replace("_", " "): label for rule, label in broken.view.rules.items()},
    )


def _sufficient_settings(settings: Mapping[str, object], fixed: RunView, minimal_fix: Sequence[str]) -> tuple[str, ...]:
    """Return the names of the settings that explain why the fixed run passed, or () if they are not known.

    They are known if that run applied `minimal_fix`, or if `settings`, the settings that differ, has only one entry.
    """
    if fixed.outcome is None or fixed.outcome.verdict != "PASS":
        return ()
    parts = [assignment.partition("=") for assignment in minimal_fix]
    if parts and all(fixed.settings.get(name) == value for name, _, value in parts):
        return tuple(name for name, _, _ in parts)
    return tuple(settings) if len(settings) == 1 else ()


def _with_reference_columns(columns: Sequence[Column], decisive_indexes: Sequence[int]) -> list[int]:
    """Return the decisive columns, each preceded by the column that holds its expected value (`same_as`), if any."""
    titles = [column.title for column in columns]
    shown = []
    for i in decisive_indexes:
        if columns[i].same_as:
            shown.append(titles.index(columns[i].same_as))
        shown.append(i)
    return list(dict.fromkeys(shown))


def _improved_rows(runs: tuple[RunView, RunView], row_names: list[str], column_index: int) -> list[str]:
    """Return the table rows that improved in a column, or [] if any got worse. `runs` is (broken, fixed)."""
    ranks = {
        name: (rank_of_cell(runs[0], name, column_index), rank_of_cell(runs[1], name, column_index))
        for name in row_names
    }
    if any(after < before for before, after in ranks.values()):
        return []
    return [name for name, (before, after) in ranks.items() if after > before]


def _compare_cell(runs: tuple[RunView, RunView], row_name: str, column_index: int) -> Change:
    broken, fixed = (
        Value(
            format_cell(cell.value) if (cell := run.rows.get(row_name, {}).get(column_index)) is not None else "",
            rank_of_cell(run, row_name, column_index),
        )
        for run in runs
    )
    return _neutralize_fixed_value(runs, broken, fixed)


def _neutralize_fixed_value(runs: tuple[RunView, RunView], broken: Value, fixed: Value) -> Change:
    """Build a `Change`. A value that became bad is ranked neutral if the fixed run passed: it did no harm."""
    passed = runs[1].outcome is not None and runs[1].outcome.verdict == "PASS"
    harmless = passed and fixed.rank < 0 <= broken.rank
    return Change(broken, msgspec.structs.replace(fixed, rank=0) if harmless else fixed)


def _similarity_key(change: Change) -> tuple[object, ...]:
    """Return a key that is equal for similar changes. Rows are merged if their changes are similar in all columns."""
    # Similar values have the same rank. Empty cells and positive integers must also be equal, but other texts may
    # differ.
    values = change.broken, change.fixed
    return tuple((side.rank, side.text if side.text == "" or _parse_count(side.text) else "word") for side in values)


def _merge_into_ranges(rows: Sequence[Row]) -> list[Row]:
    """Merge summary rows that differ only in their numbers, and show the numbers as ranges."""
    similar: dict[tuple[object, ...], list[Row]] = {}
    for row in rows:
        values = (side for change in row.changes for side in (change.broken, change.fixed))
        similar.setdefault(tuple((side.rank, side.text.isdecimal() or side.text) for side in values), []).append(row)
    return [
        Row(
            tuple(name for row in group for name in row.names),
            tuple(
                Change(
                    _format_range([change.broken for change in changes]),
                    _format_range([change.fixed for change in changes]),
                )
                for changes in zip(*(row.changes for row in group), strict=True)
            ),
        )
        for group in similar.values()
    ]


def _format_range(values: Sequence[Value]) -> Value:
    """Merge numbers into a range such as "4 to 12". For equal values, return the first."""
    numbers = [int(value.text) for value in values if value.text.isdecimal()]
    if len({*numbers}) < 2:
        return values[0]
    return msgspec.structs.replace(values[0], text=f"{min(numbers)} to {max(numbers)}")


def _severity_key(changes: tuple[Change, ...]) -> tuple[int, ...]:
    """Return a sort key that puts the rows with the worst values in the broken run first."""
    # Compare column by column. At the same rank, a higher number counts as worse.
    return tuple(part for change in changes for part in (change.broken.rank, -_parse_count(change.broken.text)))


def _parse_count(text: str) -> int:
    return int(text) if text.isdecimal() and len(text) < 10 else 0


def _compare_totals(runs: tuple[RunView, RunView]) -> dict[str, Change]:
    """Return the violation counts and the counters that differ between the runs."""
    outcomes = [run.outcome for run in runs if run.outcome is not None]
    assert len(outcomes) == len(runs), "both runs have a verdict"
    totals = {
        "violations": Change(
            *(Value(str(outcome.violations.count), -(outcome.verdict == "FAIL")) for outcome in outcomes)
        )
    }
    counters = {
        column.title: _neutralize_fixed_value(
            runs,
            *(Value(format_cell(cell.value), rank_of(column, cell.compared)) for cell in (broken_cell, fixed_cell)),
        )
        for column, broken_cell, fixed_cell in zip(
            runs[0].view.counter, runs[0].counters, runs[1].counters, strict=False
        )
        if broken_cell.value != fixed_cell.value
        and not (column.stage and _should_omit_counter(column, broken_cell, fixed_cell))
    }
    # Counters whose rank changed come first.
    return totals | dict(sorted(counters.items(), key=lambda counter: counter[1].broken.rank == counter[1].fixed.rank))


def _should_omit_counter(column: Column, broken: Cell, fixed: Cell) -> bool:
    """Return whether to omit a counter from the summary: it is empty in either run, or the fix made it worse."""
    # This applies only to counters that show a state (`Column.stage`).
    if not (format_cell(broken.value) and format_cell(fixed.value)):
        return True
    return rank_of(column, fixed.compared) < rank_of(column, broken.compared)


def _compare_final_texts(runs: tuple[RunView, RunView]) -> FinalTexts | None:
    """Return the editors' final texts, or None if the view shows no texts or they are all equal."""
    if not runs[0].view.texts or runs[0].view != runs[1].view:
        return None
    columns = runs[0].view.column
    shown = next(i for i, column in enumerate(columns) if column.title == runs[0].view.texts)
    typed = next((i for i, column in enumerate(columns) if parse_show(column)[0] == "words"), -1)
    broken, fixed = (_text_by_row(run, shown) for run in runs)
    typed_broken, typed_fixed = (_text_by_row(run, typed) for run in runs)
    found = FinalTexts(
        {name: text for name, text in typed_broken.items() if typed_fixed.get(name) == text}, broken, fixed
    )
    return found if len({*broken.values(), *fixed.values()}) > 1 else None


def _text_by_row(run: RunView, column_index: int) -> dict[str, str]:
    """Return the untruncated text of column `column_index` for each row."""
    return {name: format_value(cells[column_index].value) for name, cells in run.rows.items() if column_index in cells}


def _compare_rule_counts(runs: tuple[RunView, RunView]) -> dict[str, Change]:
    """Return each rule's violation count in both runs, most frequent in the broken run first."""
    broken, fixed = ({} if run.outcome is None else run.outcome.violations.by_rule for run in runs)
    return {
        rule.replace("_", " "): _neutralize_fixed_value(
            runs, *(Value(str(count), -(count > 0)) for count in (broken.get(rule, 0), fixed.get(rule, 0)))
        )
        for rule in sorted({**broken, **fixed}, key=lambda rule: -broken.get(rule, 0))
    }


def bad_in_both_runs(broken: RunView, fixed: RunView) -> frozenset[tuple[str, int]]:
    """Return the positions of the values that are bad in both runs. They are attributed to the injected fault.

    The position of a table cell is (row name, column index), and that of a counter is ("", counter index).
    """
    if broken.view != fixed.view:
        return frozenset()
    cells = {(name, i) for name in broken.rows for i in broken.rows[name]}
    counters = zip(broken.view.counter, broken.counters, fixed.counters, strict=False)
    return frozenset(
        {cell for cell in cells if rank_of_cell(broken, *cell) < 0 and rank_of_cell(fixed, *cell) < 0}
        | {
            ("", i)
            for i, (counter, *both) in enumerate(counters)
            if all(rank_of(counter, cell.compared) < 0 for cell in both)
        }
    )


# ---- ranking and formatting values ------------------------------------------------------------------------------


def rank_of(column: Column, value: object) -> int:
    """Return -1 if the value meets the column's `bad` test, 1 if it meets the `good` test, and otherwise 0."""
    # With `show = "each FIELD"`, the value has one letter per record. It is bad if any letter is bad.
    values = format_value(value) if parse_show(column)[0] == "each" and value is not None else (value,)
    if any(value is not None and evaluate_test(column.bad, value) for value in values):
        return -1
    return int(any(value is not None and evaluate_test(column.good, value) for value in values))


def rank_of_cell(run: RunView, row_name: str, column_index: int) -> int:
    """Return the rank of a table cell: -1 (bad), 0 or 1 (good)."""
    column = run.view.column[column_index]
    cells = run.rows.get(row_name, {})
    if column_index not in cells:
        return 0
    # A column with `same_as` is ranked by whether it equals the other column, rather than by its own tests.
    if column.same_as:
        other = cells.get([candidate.title for candidate in run.view.column].index(column.same_as))
        if other is not None:
            return 1 if cells[column_index].compared == other.compared else -1
    return rank_of(column, cells[column_index].compared)


def format_cell(value: object) -> str:
    """Format a value for a table, truncated to `VALUE_CHARS_MAX`."""
    if value is None:
        return ""
    text = _format_rounded(value) if isinstance(value, float) else format_value(value)
    return text if len(text) <= VALUE_CHARS_MAX else text[: VALUE_CHARS_MAX - 1] + "…"


def _format_rounded(value: float) -> str:
    """Format with three significant digits, or as an integer from 1000 up."""
    return f"{value:.0f}" if abs(value) >= 1_000 else f"{value:.3g}"
