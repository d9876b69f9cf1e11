"""The matrix of an incident: which runs make it, and what they came to.

It is the broken variant, that with each toggle changed alone, and the canonical one. A card may cross two toggles as well: then all
combinations of their values are run, and stand in a table (`scenarios.card.matrix`).
"""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Mapping, Sequence
from itertools import product, zip_longest

import msgspec

from cluster.core.errors import UsageError
from scenarios.card.model import Card, choose
from scenarios.records.outcome import Outcome, variant_name
from scenarios.verdict.report import violations_by_rule

_WIDTH = 80
_GAP = "  "
_KEPT = "\N{NO-BREAK SPACE}"  # between words that stay in one line
_NO_ANSWER = ("VACUOUS", "ERROR")

Settings = tuple[str, ...]  # `TOGGLE=VALUE` on top of the broken variant


class Row(msgspec.Struct, frozen=True):
    """One run: what was changed from the broken variant, which rules were violated then, and what came of it."""

    changed: str
    rules: dict[str, int]  # rule -> how often, the most violated first
    outcome: Outcome


class Cell(msgspec.Struct, frozen=True):
    """`changed`: the row that it stands for. `verdict`: "" where the two values make no sense together."""

    row: str
    column: str
    changed: str
    starred: bool
    verdict: str = ""
    violations: int = 0
    figures: dict[str, int | float] = {}


class Table(msgspec.Struct, frozen=True):
    """Two toggles, and a cell for each pair of their values: row by row."""

    rows: str
    columns: str
    says: str
    star: str
    cells: tuple[Cell, ...]


# ------------------------------------------------------------------------------------------------------------ the runs


def changes(card: Card) -> dict[Settings, str]:
    """Every run between the broken and the canonical one -> why it cannot be had; empty if it can."""
    single = [(setting,) for toggle in card.toggle for setting in _settings_unlike_broken(card, toggle.name)]
    both = (
        product(_settings_unlike_broken(card, card.matrix.rows), _settings_unlike_broken(card, card.matrix.columns))
        if card.matrix is not None
        else ()
    )
    return {settings: _conflict_of(card, settings) for settings in (*single, *both)}


def name_of_run(settings: Settings) -> str:
    """What a run is called that has these settings."""
    return " ".join(settings) or "broken"


def _settings_unlike_broken(card: Card, name: str) -> list[str]:
    """Every setting of a toggle that is not the broken variant's."""
    toggle = next(toggle for toggle in card.toggle if toggle.name == name)
    return [f"{name}={value}" for value in toggle.values if value != toggle.broken]


def _conflict_of(card: Card, settings: Settings) -> str:
    try:
        choose(card, "broken", settings)
    except UsageError as error:
        return str(error)
    return ""


# ------------------------------------------------------------------------------------------------ what they came to


def row_of(changed: str, outcome: Outcome) -> Row:
    by_count = sorted(outcome.violations.by_rule.items(), key=lambda counted: -counted[1])
    return Row(changed, dict(by_count), outcome)


def table_of(card: Card, rows: Sequence[Row]) -> Table | None:
    """None for a card that crosses no toggles."""
    if card.matrix is None:
        return None
    return Table(
        card.matrix.rows,
        card.matrix.columns,
        " ".join(card.matrix.says.split()),
        card.matrix.star,
        tuple(_cells(card, rows)),
    )


def _cells(card: Card, rows: Sequence[Row]) -> Iterator[Cell]:
    assert card.matrix is not None
    crossed = card.matrix
    outcomes = {row.changed: row.outcome for row in rows}
    values = {toggle.name: toggle.values for toggle in card.toggle}
    broken = card.toggles("broken")
    for row, column in product(values[crossed.rows], values[crossed.columns]):
        settings = {crossed.rows: row, crossed.columns: column}
        changed = name_of_run(tuple(f"{name}={value}" for name, value in settings.items() if value != broken[name]))
        cell = Cell(row, column, changed, column in crossed.starred.get(row, ()))
        if (outcome := outcomes.get(changed)) is not None:
            figures = {name: outcome.metrics[name] for name in crossed.figures if name in outcome.metrics}
            cell = msgspec.structs.replace(
                cell, verdict=outcome.verdict, violations=outcome.violations.count, figures=figures
            )
        yield cell


# -------------------------------------------------------------------------------------------------------------- words


def words_of_matrix(rows: Sequence[Row], left_out: Mapping[str, str], table: Table | None) -> str:
    """`left_out`: what cannot be run, and why. Runs that have their answer in the table are not listed as well."""
    once = {cell.changed for cell in table.cells if " " in cell.changed} if table is not None else set()
    listed = [row for row in rows if row.changed not in once or row.outcome.verdict in _NO_ANSWER]
    wide = max(map(len, (*(variant_name(row.changed) for row in listed), *left_out)))
    lines = ["Broken variant with one setting changed at a time:"]
    lines.append(f"{'run':<{wide}} verdict violations")
    for row in listed:
        name = variant_name(row.changed)
        outcome = row.outcome
        lines += _hanging(f"{name:<{wide}} {outcome.verdict:<7} {outcome.violations.count:>10}  ", _reason(row))
    for settings, why in left_out.items():
        lines += _hanging(f"{variant_name(settings):<{wide}} ", f"skipped: {why}")
    return "\n".join(lines + (_table_lines(table) if table is not None else []))


def _hanging(head: str, text: str) -> list[str]:
    """The text beside its head, in as many lines as it takes."""
    lines = textwrap.wrap(text, _WIDTH, initial_indent=head, subsequent_indent=" " * len(head))
    return [line.replace(_KEPT, " ") for line in lines] or [head.rstrip()]


def _reason(row: Row) -> str:
    """Why a run is not PASS: the rules that it violated; of one that is no answer, what it lacked."""
    if row.outcome.verdict == "ERROR":
        return row.outcome.why
    if row.outcome.verdict == "VACUOUS":
        return f"conditions not met: {', '.join(name for name, met in row.outcome.conditions().items() if not met)}"
    return ", ".join(
        f"{count}{_KEPT}×{_KEPT}{rule.replace(' ', _KEPT)}" for rule, count in violations_by_rule(row.outcome)
    )


def _table_lines(table: Table) -> list[str]:
    """Verdicts, below them the figures; – where two values make no sense together."""
    columns = list(dict.fromkeys(cell.column for cell in table.cells))
    rows = [table.cells[i : i + len(columns)] for i in range(0, len(table.cells), len(columns))]
    blocks = {row[0].row: [_lines_of(cell) for cell in row] for row in rows}
    first = max(map(len, (table.rows, *blocks)))
    wide = [
        max(map(len, (column, *(line for block in blocks.values() for line in block[i]))))
        for i, column in enumerate(columns)
    ]

    def line(head: str, texts: Sequence[str]) -> str:
        return _GAP.join((f"{head:<{first}}", *(f"{text:<{wide[i]}}" for i, text in enumerate(texts)))).rstrip()

    lines = ["", *textwrap.wrap(table.says, _WIDTH), "", line("", [table.columns]), line(table.rows, columns)]
    for name, cells in blocks.items():
        lines += [line("" if i else name, texts) for i, texts in enumerate(zip_longest(*cells, fillvalue=""))]
    return lines + (textwrap.wrap(f"* {table.star}", _WIDTH, subsequent_indent=_GAP) if table.star else [])


def _lines_of(cell: Cell) -> list[str]:
    if not cell.verdict:
        return ["–"]
    verdict = f"{cell.verdict} ({cell.violations})" if cell.violations else cell.verdict
    return [
        verdict + " *" * cell.starred,
        *(f"{value:g} {name.replace('_', ' ')}" for name, value in cell.figures.items()),
    ]
