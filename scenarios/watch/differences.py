"""Compares the broken and fixed runs of an incident, and selects the rows and columns that explain the verdicts.

Selection rules:
- The incident spec ranks each value as bad, neutral or good. A column is decisive if some rows rank higher in the
  fixed run and none ranks lower.
- Similar rows are merged. A value that is bad in both runs is attributed to the fault, not to the settings.
- If the fixed run passed, a value that is bad only there is shown as neutral.
- A column that must equal another column (`same_as`) is shown next to it. Alone, `x ✖ → x ✓` would mean nothing.
- If some rows are bad in the broken run, the other rows are omitted: they differ but explain nothing.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from scenarios.card.view import Column, evaluate_test, format_value, read_measure
from scenarios.watch.run_view import Cell, RunView

VALUE_CHARS_MAX = 20
ROWS_MAX = 5  # above this, rows that differ only in their numbers are merged


class Value(msgspec.Struct, frozen=True):
    """A displayed value. `rank` is 1 if the incident spec calls it good, -1 if bad, and otherwise 0."""

    text: str = ""
    rank: int = 0


class Change(msgspec.Struct, frozen=True):
    broken: Value
    canonical: Value


class Row(msgspec.Struct, frozen=True):
    """Table rows that are similar in every decisive column. `changes` holds the first row's values, or ranges."""

    names: tuple[str, ...]
    changes: tuple[Change, ...]


class Texts(msgspec.Struct, frozen=True):
    """The final text of each editor process in both runs. `typed` is its user's input, if equal in both runs."""

    typed: dict[str, str]
    broken: dict[str, str]
    canonical: dict[str, str]


class Differences(msgspec.Struct, frozen=True):
    """The comparison of two runs.

    Attributes:
        of: The total number of rows, including those that do not differ.
        totals: The violation count, then the counters, decisive ones first.
        settings: The settings that differ, with their values in the two runs.
        rules: The violation counts by rule.
        cure: The settings that are known to be a sufficient fix.
        texts: The editors' texts, if they are not all equal.
        rule_words: The incident spec's display names for rules.
    """

    title: str
    columns: tuple[str, ...]
    rows: tuple[Row, ...]
    of: int
    totals: dict[str, Change]
    settings: dict[str, tuple[str, str]]
    rules: dict[str, Change] = {}
    cure: tuple[str, ...] = ()
    texts: Texts | None = None
    rule_words: dict[str, str] = {}


def compare_runs(broken: RunView, canonical: RunView, cure: Sequence[str] = ()) -> Differences:
    """Compare two runs that have verdicts. `cure` is the incident's minimal fix, as `SETTING=VALUE` strings."""
    sides = broken, canonical
    names = list(dict.fromkeys(name for run in sides for name in run.rows))
    columns = broken.view.column if broken.view == canonical.view else ()
    improved = {i: _improved_rows(sides, names, i) for i, column in enumerate(columns) if not column.strip}
    better = {i: rows for i, rows in improved.items() if rows}
    deciding = _with_reference_columns(columns, sorted(better, key=lambda i: -len(better[i])))
    alike: dict[tuple[tuple[object, ...], ...], Row] = {}
    for name in names:
        if any(name in found for found in better.values()):
            changes = tuple(_change(sides, name, i) for i in deciding)
            key = tuple(map(_similarity_key, changes))
            row = alike.setdefault(key, Row((), changes))
            alike[key] = msgspec.structs.replace(row, names=(*row.names, name))
    harmed = [row for row in alike.values() if any(change.broken.rank < 0 for change in row.changes)]
    rows = sorted(harmed or alike.values(), key=lambda row: _severity_key(row.changes))
    rows = rows if len(rows) <= ROWS_MAX else _with_ranges(rows)
    settings = {
        name: (value, canonical.toggles.get(name, ""))
        for name, value in broken.toggles.items()
        if value != canonical.toggles.get(name)
    }
    return Differences(
        broken.view.title,
        tuple(columns[i].title for i in deciding),
        tuple(rows),
        len(names),
        _totals(sides),
        settings,
        _rules(sides),
        _sufficient_settings(settings, canonical, cure),
        _texts(sides),
        {rule.replace("_", " "): said for rule, said in broken.view.rules.items()},
    )


def _sufficient_settings(settings: Mapping[str, object], canonical: RunView, cure: Sequence[str]) -> tuple[str, ...]:
    """Return the settings that made the fixed run pass: the minimal fix if it was applied, or the only difference."""
    if canonical.outcome is None or canonical.outcome.verdict != "PASS":
        return ()
    parts = [one.partition("=") for one in cure]
    if parts and all(canonical.toggles.get(name) == value for name, _, value in parts):
        return tuple(name for name, _, _ in parts)
    return tuple(settings) if len(settings) == 1 else ()


def _with_reference_columns(columns: Sequence[Column], deciding: Sequence[int]) -> list[int]:
    """Insert each column's `same_as` column before it."""
    titles = [column.title for column in columns]
    shown = []
    for i in deciding:
        if columns[i].same_as:
            shown.append(titles.index(columns[i].same_as))
        shown.append(i)
    return list(dict.fromkeys(shown))


def _improved_rows(sides: tuple[RunView, RunView], names: list[str], i: int) -> list[str]:
    """Return the rows that rank higher in column `i` of the fixed run, or [] if any row ranks lower."""
    ranks = {name: (rank_of_cell(sides[0], name, i), rank_of_cell(sides[1], name, i)) for name in names}
    if any(after < before for before, after in ranks.values()):
        return []
    return [name for name, (before, after) in ranks.items() if after > before]


def _change(sides: tuple[RunView, RunView], name: str, i: int) -> Change:
    broken, canonical = (
        Value(
            format_cell(cell.value) if (cell := run.rows.get(name, {}).get(i)) is not None else "",
            rank_of_cell(run, name, i),
        )
        for run in sides
    )
    return _neutral_if_passed(sides, broken, canonical)


def _neutral_if_passed(sides: tuple[RunView, RunView], broken: Value, canonical: Value) -> Change:
    """Make a value neutral if it is bad only in a fixed run that passed. A value that is bad in both runs is kept."""
    passed = sides[1].outcome is not None and sides[1].outcome.verdict == "PASS"
    harmless = passed and canonical.rank < 0 <= broken.rank
    return Change(broken, msgspec.structs.replace(canonical, rank=0) if harmless else canonical)


def _similarity_key(change: Change) -> tuple[object, ...]:
    """Return a key that is equal for similar changes: the same numbers, or any words of the same rank."""
    sides = change.broken, change.canonical
    return tuple((side.rank, side.text if side.text == "" or _number(side.text) else "word") for side in sides)


def _with_ranges(rows: Sequence[Row]) -> list[Row]:
    """Merge rows that differ only in their numbers, and show the numbers as ranges."""
    alike: dict[tuple[object, ...], list[Row]] = {}
    for row in rows:
        sides = (side for change in row.changes for side in (change.broken, change.canonical))
        alike.setdefault(tuple((side.rank, side.text.isdecimal() or side.text) for side in sides), []).append(row)
    return [
        Row(
            tuple(name for row in some for name in row.names),
            tuple(
                Change(_range([change.broken for change in changes]), _range([change.canonical for change in changes]))
                for changes in zip(*(row.changes for row in some), strict=True)
            ),
        )
        for some in alike.values()
    ]


def _range(values: Sequence[Value]) -> Value:
    """Merge numbers into a range such as "4 to 12". For equal values, return the first."""
    numbers = [int(value.text) for value in values if value.text.isdecimal()]
    if len({*numbers}) < 2:
        return values[0]
    return msgspec.structs.replace(values[0], text=f"{min(numbers)} to {max(numbers)}")


def _severity_key(changes: tuple[Change, ...]) -> tuple[int, ...]:
    """Sort the broken run's worst values first, column by column. A higher number counts as worse."""
    return tuple(part for change in changes for part in (change.broken.rank, -_number(change.broken.text)))


def _number(text: str) -> int:
    return int(text) if text.isdecimal() and len(text) < 10 else 0


def _totals(sides: tuple[RunView, RunView]) -> dict[str, Change]:
    outcomes = [run.outcome for run in sides if run.outcome is not None]
    assert len(outcomes) == len(sides), "both are judged"
    totals = {
        "violations": Change(
            *(Value(str(outcome.violations.count), -(outcome.verdict == "FAIL")) for outcome in outcomes)
        )
    }
    counters = {
        column.title: _neutral_if_passed(
            sides, *(Value(format_cell(cell.value), rank_of(column, cell.compared)) for cell in (one, other))
        )
        for column, one, other in zip(sides[0].view.counter, sides[0].counters, sides[1].counters, strict=False)
        if one.value != other.value and not (column.stage and _is_incidental(column, one, other))
    }
    return totals | dict(
        sorted(counters.items(), key=lambda counter: counter[1].broken.rank == counter[1].canonical.rank)
    )


def _is_incidental(column: Column, broken: Cell, canonical: Cell) -> bool:
    """Return whether a stage's difference is incidental: one run has no value, or the fixed run's is worse."""
    if not (format_cell(broken.value) and format_cell(canonical.value)):
        return True
    return rank_of(column, canonical.compared) < rank_of(column, broken.compared)


def _texts(sides: tuple[RunView, RunView]) -> Texts | None:
    if not sides[0].view.texts or sides[0].view != sides[1].view:
        return None
    columns = sides[0].view.column
    shown = next(i for i, column in enumerate(columns) if column.title == sides[0].view.texts)
    typed = next((i for i, column in enumerate(columns) if read_measure(column)[0] == "words"), -1)
    broken, canonical = (_words_by_row(run, shown) for run in sides)
    written, same = (_words_by_row(run, typed) for run in sides)
    found = Texts({name: text for name, text in written.items() if same.get(name) == text}, broken, canonical)
    return found if len({*broken.values(), *canonical.values()}) > 1 else None


def _words_by_row(run: RunView, i: int) -> dict[str, str]:
    """Return the untruncated text of column `i` for each row."""
    return {name: format_value(cells[i].value) for name, cells in run.rows.items() if i in cells}


def _rules(sides: tuple[RunView, RunView]) -> dict[str, Change]:
    """Return each rule's violation count in both runs, most frequent in the broken run first."""
    broken, canonical = ({} if run.outcome is None else run.outcome.violations.by_rule for run in sides)
    return {
        rule.replace("_", " "): _neutral_if_passed(
            sides, *(Value(str(count), -(count > 0)) for count in (broken.get(rule, 0), canonical.get(rule, 0)))
        )
        for rule in sorted({**broken, **canonical}, key=lambda rule: -broken.get(rule, 0))
    }


def bad_in_both_runs(broken: RunView, canonical: RunView) -> frozenset[tuple[str, int]]:
    """Return the cells (row, column) and counters ("", index) that are bad in both runs, so caused by the fault."""
    if broken.view != canonical.view:
        return frozenset()
    cells = {(name, i) for name in broken.rows for i in broken.rows[name]}
    counters = zip(broken.view.counter, broken.counters, canonical.counters, strict=False)
    return frozenset(
        {cell for cell in cells if rank_of_cell(broken, *cell) < 0 and rank_of_cell(canonical, *cell) < 0}
        | {("", i) for i, (one, *both) in enumerate(counters) if all(rank_of(one, cell.compared) < 0 for cell in both)}
    )


# ---- ranking and formatting values ------------------------------------------------------------------------------


def rank_of(column: Column, value: object) -> int:
    """Return -1 if the incident spec calls the value bad, 1 if good, else 0. In an `each` column, one bad item wins."""
    values = format_value(value) if read_measure(column)[0] == "each" and value is not None else (value,)
    if any(value is not None and evaluate_test(column.bad, value) for value in values):
        return -1
    return int(any(value is not None and evaluate_test(column.good, value) for value in values))


def rank_of_cell(run: RunView, name: str, i: int) -> int:
    """Rank a cell as `rank_of` does. A cell in a `same_as` column is good only if it equals the other column's."""
    column = run.view.column[i]
    cells = run.rows.get(name, {})
    if i not in cells:
        return 0
    if column.same_as:
        other = cells.get([one.title for one in run.view.column].index(column.same_as))
        if other is not None:
            return 1 if cells[i].compared == other.compared else -1
    return rank_of(column, cells[i].compared)


def format_cell(value: object) -> str:
    """Format a value for a table, truncated to `VALUE_CHARS_MAX`."""
    if value is None:
        return ""
    text = _rounded(value) if isinstance(value, float) else format_value(value)
    return text if len(text) <= VALUE_CHARS_MAX else text[: VALUE_CHARS_MAX - 1] + "…"


def _rounded(value: float) -> str:
    """Format with three significant digits, or as an integer from 1000 up."""
    return f"{value:.0f}" if abs(value) >= 1_000 else f"{value:.3g}"
