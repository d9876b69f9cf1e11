"""Lays out a table's rows and marks. Every cell has run, and only the display is shortened."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from operator import itemgetter
from typing import Final, NamedTuple

from rich.cells import cell_len, set_cell_size

from cluster.text.phrases import format_count, join_words
from cluster.text.plaintext import mask_controls
from cluster.text.wrapping import wrap_words
from cluster.user_systems.app_cells.plan import Cell, Column, Row
from cluster.user_systems.app_cells.runs import format_length
from cluster.user_systems.app_cells.table import Table

PASSED: Final = "✓"
FAILED: Final = "✖"
UNKNOWN: Final = "?"
WAITING: Final = "·"

_ROUTE_CELLS_MAX: Final = 24
_LABEL_CELLS_MIN: Final = 12

Paint = Callable[[str, str], str]  # takes a text, and the mark whose color it gets


class GridRow(NamedTuple):
    """`marks` has one for each of `list_columns`."""

    row: Row
    marks: tuple[str, ...]

    @property
    def has_passed(self) -> bool:
        return set(self.marks) <= {"", PASSED}

    @property
    def is_waiting(self) -> bool:
        return WAITING in self.marks and set(self.marks) <= {"", PASSED, WAITING}


def list_columns(table: Table) -> list[Column]:
    """Leave out the columns without a cell. At 80 columns, the rows' names need the room."""
    used = {cell.column for cell in table.cells}
    return [column for column in Column if column in used]


def list_grid_rows(table: Table) -> list[GridRow]:
    cells = defaultdict[tuple[Row, Column], list[Cell]](list)
    for cell in table.cells:
        cells[cell.row, cell.column].append(cell)
    rows = table.plan.rows if table.plan else ()
    columns = list_columns(table)
    return [GridRow(row, tuple(choose_mark(table, cells[row, column]) for column in columns)) for row in rows]


def choose_mark(table: Table, cells: Sequence[Cell]) -> str:
    """Return the worst result of the cells in one place. A transaction has two pauses, and can have several resets."""
    if not cells:
        return ""
    if letters := sorted({letter for cell in cells for letter in table.list_letters(cell)}):
        return FAILED + "".join(letters)
    results = [table.results[cell] for cell in cells if cell in table.results]
    if any(result.state == "unknown" for result in results):
        return UNKNOWN
    if len(results) < len(cells):
        return WAITING
    return PASSED


def list_headings(table: Table) -> list[tuple[str, str]]:
    """Return the two lines of each column's heading."""
    headings = []
    for column in list_columns(table):
        first, _, second = column.heading.partition(" ")
        headings.append((first, second or format_length(table.pause_us)))
    return headings


def format_grid(table: Table, width: int, rows_max: int | None, paint: Paint) -> list[str]:
    """Return the headings and the rows. Above `rows_max`, only count the rows that have passed or are waiting."""
    rows = list_grid_rows(table)
    summaries: list[str] = []
    if rows_max is not None and len(rows) > rows_max:
        rows, summaries = _shorten(rows, rows_max)
    lines = list(_format_rows(table, rows, width, paint)) if rows else []
    for summary in summaries:
        lines += wrap_words(mask_controls(summary), width, next_prefix="  ")
    return lines


def _shorten(rows: list[GridRow], rows_max: int) -> tuple[list[GridRow], list[str]]:
    passed = [each for each in rows if each.has_passed]
    shown = [each for each in rows if not each.has_passed]
    if not shown:  # a pass must show what was tried, and the writes matter most
        shown = [each for each in rows if each.row.may_write][: rows_max - 1]
        passed = [each for each in rows if each not in shown]
    summaries = [f"{_count_rows(passed, is_rest=bool(shown))}: all {PASSED}"] if passed else []
    waiting = [each for each in shown if each.is_waiting]
    excess = len(shown) + len(summaries) - rows_max
    if waiting and excess > 0:
        omitted = waiting[-(excess + 1) :]
        shown = [each for each in shown if each not in omitted]
        summaries.append(f"{_count_rows(omitted, is_rest=True)}: not finished")
    return shown, summaries


def _count_rows(grid_rows: Sequence[GridRow], *, is_rest: bool) -> str:
    rows = [each.row for each in grid_rows]
    parts = []
    if count := sum(bool(row.caller) for row in rows):
        parts.append(format_count(count, "other request" if is_rest else "request"))
    if restarted := [row.target for row in rows if not row.caller]:
        parts.append(f"a restart of {join_words(restarted, 'or')}")
    return ", and ".join(parts)


def _format_rows(table: Table, rows: list[GridRow], width: int, paint: Paint) -> Iterator[str]:
    headings = list_headings(table)
    upper_words = [first for first, _ in headings]
    widths = []
    for index, (first, second) in enumerate(headings):
        texts = [second, *(each.marks[index] for each in rows)]
        if upper_words.count(first) == 1:  # "response" has room above "lost" and "late" together
            texts.append(first)
        widths.append(max(map(cell_len, texts)))
    routes = [mask_controls(each.row.route) for each in rows]
    route_cells = min(max(map(cell_len, routes)), _ROUTE_CELLS_MAX)
    room = max(_LABEL_CELLS_MIN, width - 1 - route_cells - sum(widths) - len(widths) - 1)
    labels = _fit_labels(rows, room)
    label_cells = max(map(cell_len, labels))
    gap = "  " if room - label_cells > len(widths) else " "
    upper = []
    for word, group in groupby(zip(upper_words, widths, strict=True), key=itemgetter(0)):
        span = gap.join(" " * size for _, size in group)
        upper.append(word.center(len(span)))
    lower = [second.center(size) for (_, second), size in zip(headings, widths, strict=True)]
    for texts in (upper, lower):
        yield paint(gap.join([" " * route_cells, " " * label_cells, *texts]).rstrip(), WAITING)
    for each, route, label in zip(rows, routes, labels, strict=True):
        marks = (_place_mark(mark, size, paint) for mark, size in zip(each.marks, widths, strict=True))
        yield gap.join([_pad(route, route_cells), _pad(label, label_cells), *marks]).rstrip()


def _place_mark(mark: str, size: int, paint: Paint) -> str:
    """Keep the first glyphs of a column below each other, however many letters follow them."""
    indent = min((size - 1) // 2, size - len(mark))
    return " " * indent + paint(mark, mark[:1]) + " " * (size - indent - len(mark))


def _fit_labels(rows: list[GridRow], room: int) -> list[str]:
    """Shorten each label, but keep the end that tells it from the others."""
    labels = []
    seen = Counter[tuple[str, str]]()
    for each in rows:
        row = each.row
        suffix = f" ({row.tag})" if row.tag else ""
        label = _shorten_label(row.label, suffix, room)
        seen[row.route, label] += 1
        if (count := seen[row.route, label]) > 1:
            label = _shorten_label(row.label, f"{suffix} #{count}", room)
        labels.append(label)
    return labels


def _shorten_label(label: str, suffix: str, room: int) -> str:
    label = mask_controls(label)
    suffix = mask_controls(suffix)
    return _cut(_cut(label, max(_LABEL_CELLS_MIN // 2, room - cell_len(suffix))) + suffix, room)


def _cut(text: str, size: int) -> str:
    return text if cell_len(text) <= size else f"{set_cell_size(text, size - 1)}…"


def _pad(text: str, size: int) -> str:
    return set_cell_size(_cut(text, size), size)
