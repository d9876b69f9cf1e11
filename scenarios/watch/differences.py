"""What differs between the two runs of an incident: the rows and columns that decide, not everything that was recorded.

Law 1: the card's own tests say which value is better (`bad`, neither, `good`). A column decides when some rows are better off on the
       canonical side, and none is worse off.
Law 2: what is alike is one row, and what was as bad on both sides is what the fault did, not what the toggles changed.
Law 3: no red stands on a side that passed.
Law 4: what is right only if it is the same as another column's stands beside that one: alone, `x ✖ → x ✓` says nothing.
Law 5: where some rows came to harm, the others are left out: what merely went another way there explains nothing.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from scenarios.card.view import Column, holds, read_measure, words
from scenarios.watch.run_view import Cell, RunView

VALUE_CHARS_MAX = 20
ROWS_MAX = 5  # that are seen at one look


class Value(msgspec.Struct, frozen=True):
    """`rank`: 1 where the card calls it good, -1 where it calls it bad."""

    text: str = ""
    rank: int = 0


class Change(msgspec.Struct, frozen=True):
    broken: Value
    canonical: Value


class Row(msgspec.Struct, frozen=True):
    """These `names` are alike in every column that decides; `changes` are those of the first, or the ranges of all."""

    names: tuple[str, ...]
    changes: tuple[Change, ...]


class Texts(msgspec.Struct, frozen=True):
    """What each editor ended with on either side, by process. `typed`: what its user typed, where that was the same on both."""

    typed: dict[str, str]
    broken: dict[str, str]
    canonical: dict[str, str]


class Differences(msgspec.Struct, frozen=True):
    """`of`: how many rows there are with those that do not differ. `totals`: violations, then counters, those that decide first.

    `rules`: what was violated, by name; `rule_words`: what the card calls some of it instead. `settings`: toggle -> its values in the two
    runs; `cure`: those of them that are known to be enough by themselves. `texts`: of editors whose texts are not all the same.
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


def differences(broken: RunView, canonical: RunView, cure: Sequence[str] = ()) -> Differences:
    """Of two runs that were judged. `cure`: the least that is known to cure the incident, as `TOGGLE=VALUE`."""
    sides = broken, canonical
    names = list(dict.fromkeys(name for run in sides for name in run.rows))
    columns = broken.view.column if broken.view == canonical.view else ()
    better = {
        i: better for i, column in enumerate(columns) if not column.strip and (better := _better_off(sides, names, i))
    }
    deciding = _with_their_measure(columns, sorted(better, key=lambda i: -len(better[i])))
    alike: dict[tuple[tuple[object, ...], ...], Row] = {}
    for name in names:
        if any(name in found for found in better.values()):
            changes = tuple(_change(sides, name, i) for i in deciding)
            row = alike.setdefault(tuple(map(_likeness_of_change, changes)), Row((), changes))
            alike[tuple(map(_likeness_of_change, changes))] = msgspec.structs.replace(row, names=(*row.names, name))
    harmed = [row for row in alike.values() if any(change.broken.rank < 0 for change in row.changes)]
    rows = sorted(harmed or alike.values(), key=lambda row: _harm_order(row.changes))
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
        _cure_among(settings, canonical, cure),
        _texts(sides),
        {rule.replace("_", " "): said for rule, said in broken.view.rules.items()},
    )


def _cure_among(settings: Mapping[str, object], canonical: RunView, cure: Sequence[str]) -> tuple[str, ...]:
    """Its toggles, where this run has all of it and passed; the only one in which the two differ needs no measuring."""
    if canonical.outcome is None or canonical.outcome.verdict != "PASS":
        return ()
    parts = [one.partition("=") for one in cure]
    if parts and all(canonical.toggles.get(name) == value for name, _, value in parts):
        return tuple(name for name, _, _ in parts)
    return tuple(settings) if len(settings) == 1 else ()


def _with_their_measure(columns: Sequence[Column], deciding: Sequence[int]) -> list[int]:
    """Before each column the one that its values are held against (Law 4)."""
    titles = [column.title for column in columns]
    shown = (at for i in deciding for at in (*([titles.index(columns[i].same_as)] if columns[i].same_as else []), i))
    return list(dict.fromkeys(shown))


def _better_off(sides: tuple[RunView, RunView], names: list[str], i: int) -> list[str]:
    """The rows for which a column decides; none if it does so against any (Law 1)."""
    ranks = {name: (rank_of_cell(sides[0], name, i), rank_of_cell(sides[1], name, i)) for name in names}
    return (
        []
        if any(after < before for before, after in ranks.values())
        else [n for n, (before, after) in ranks.items() if after > before]
    )


def _change(sides: tuple[RunView, RunView], name: str, i: int) -> Change:
    broken, canonical = (
        Value(
            text_of(cell.value) if (cell := run.rows.get(name, {}).get(i)) is not None else "",
            rank_of_cell(run, name, i),
        )
        for run in sides
    )
    return _without_red_on_pass(sides, broken, canonical)


def _without_red_on_pass(sides: tuple[RunView, RunView], broken: Value, canonical: Value) -> Change:
    """Law 3. What is bad on both sides is left to whoever shows it: the fault did that."""
    passed = sides[1].outcome is not None and sides[1].outcome.verdict == "PASS"
    harmless = passed and canonical.rank < 0 <= broken.rank
    return Change(broken, msgspec.structs.replace(canonical, rank=0) if harmless else canonical)


def _likeness_of_change(change: Change) -> tuple[object, ...]:
    """What two rows must have in common to be alike: the same numbers, or words that mean the same."""
    sides = change.broken, change.canonical
    return tuple((side.rank, side.text if side.text == "" or _number(side.text) else "word") for side in sides)


def _with_ranges(rows: Sequence[Row]) -> list[Row]:
    """Those that differ in their numbers alone as one, which says between what these lie."""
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
    """ "4 to 12" of numbers; of words, which are all the same, the first."""
    numbers = [int(value.text) for value in values if value.text.isdecimal()]
    if len({*numbers}) < 2:
        return values[0]
    return msgspec.structs.replace(values[0], text=f"{min(numbers)} to {max(numbers)}")


def _harm_order(changes: tuple[Change, ...]) -> tuple[int, ...]:
    """Order by harm on the broken side, column by column; numbers that are higher are taken for the greater harm."""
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
        column.title: _without_red_on_pass(
            sides, *(Value(text_of(cell.value), rank_of(column, cell.compared)) for cell in (one, other))
        )
        for column, one, other in zip(sides[0].view.counter, sides[0].counters, sides[1].counters, strict=False)
        if one.value != other.value and not (column.stage and _is_momentary(column, one, other))
    }
    return totals | dict(
        sorted(counters.items(), key=lambda counter: counter[1].broken.rank == counter[1].canonical.rank)
    )


def _is_momentary(column: Column, broken: Cell, canonical: Cell) -> bool:
    """Of a state: it only stood worse on the canonical side when its run ended, or one side has none."""
    return not (text_of(broken.value) and text_of(canonical.value)) or rank_of(column, canonical.compared) < rank_of(
        column, broken.compared
    )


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
    """Of a column, whole."""
    return {name: words(cells[i].value) for name, cells in run.rows.items() if i in cells}


def _rules(sides: tuple[RunView, RunView]) -> dict[str, Change]:
    """ "duplicate charge": how often on each side; the most frequent first."""
    broken, canonical = ({} if run.outcome is None else run.outcome.violations.by_rule for run in sides)
    return {
        rule.replace("_", " "): _without_red_on_pass(
            sides, *(Value(str(count), -(count > 0)) for count in (broken.get(rule, 0), canonical.get(rule, 0)))
        )
        for rule in sorted({**broken, **canonical}, key=lambda rule: -broken.get(rule, 0))
    }


def struck(broken: RunView, canonical: RunView) -> frozenset[tuple[str, int]]:
    """(row, column), and ("", counter), that are bad on both sides: the fault did that (Law 2)."""
    if broken.view != canonical.view:
        return frozenset()
    cells = {(name, i) for name in broken.rows for i in broken.rows[name]}
    counters = zip(broken.view.counter, broken.counters, canonical.counters, strict=False)
    return frozenset(
        {cell for cell in cells if rank_of_cell(broken, *cell) < 0 and rank_of_cell(canonical, *cell) < 0}
        | {("", i) for i, (one, *both) in enumerate(counters) if all(rank_of(one, cell.compared) < 0 for cell in both)}
    )


# ---- what a value means ----------------------------------------------------------------------------------------------


def rank_of(column: Column, value: object) -> int:
    """-1 for a value that the card calls bad, 1 for a good one; of each of several, as soon as one of them is bad."""
    values = words(value) if read_measure(column)[0] == "each" and value is not None else (value,)
    if any(value is not None and holds(column.bad, value) for value in values):
        return -1
    return int(any(value is not None and holds(column.good, value) for value in values))


def rank_of_cell(run: RunView, name: str, i: int) -> int:
    """The same of a row's value, which may be right only if it is the same as another one of its row."""
    column = run.view.column[i]
    cells = run.rows.get(name, {})
    if i not in cells:
        return 0
    if column.same_as:
        other = cells.get([one.title for one in run.view.column].index(column.same_as))
        if other is not None:
            return 1 if cells[i].compared == other.compared else -1
    return rank_of(column, cells[i].compared)


def text_of(value: object) -> str:
    """As it stands in a table."""
    if value is None:
        return ""
    text = _rounded(value) if isinstance(value, float) else words(value)
    return text if len(text) <= VALUE_CHARS_MAX else text[: VALUE_CHARS_MAX - 1] + "…"


def _rounded(value: float) -> str:
    """To three digits, and whole where it has more."""
    return f"{value:.0f}" if abs(value) >= 1_000 else f"{value:.3g}"
