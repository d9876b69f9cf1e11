"""Validates the `[view]` and `[window]` tables of an incident spec (`scenarios.spec.view`)."""

import re
from collections.abc import Iterator

from cluster.commands.words import did_you_mean
from scenarios.spec.messages import format_choices
from scenarios.spec.sources import COMPARISON, find_source, source_errors
from scenarios.spec.view import Column, Curve, View, VulnerableWindow
from scenarios.spec.view_matching import parse_show, selectors_of

# The valid values of a column's `show` key, such as "count", "sum amount" or a field name.
_SHOW_VALUE = re.compile(r"count\Z|(sum|newest|each|words) (\w+)\Z|repeats( \w+)+\Z|\w+\Z")
_STAGE_PLACEHOLDERS_MAX = 100  # each is replaced by a record's field, which can be large


def view_errors(view: View, window: VulnerableWindow | None, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield the validation errors of `[view]` and `[window]`. `processes` includes the backend servers."""
    yield from _layout_errors(view, processes)
    titles = [column.title for column in view.column]
    if view.texts and view.texts not in titles:
        yield f"view.texts: {view.texts!r} is not the title of a column{did_you_mean(view.texts, titles)}"
    for part, columns in (("column", view.column), ("counter", view.counter)):
        for i, column in enumerate(columns):
            yield from _column_errors(
                f"view.{part}[{i}]",
                column,
                processes,
                has_row_field=part == "counter" or bool(column.row or view.rows),
            )
            yield from _same_as_errors(f"view.{part}[{i}]", column, view.column if part == "column" else ())
            if column.strip and (part == "counter" or column is not view.column[-1]):
                yield f"view.{part}[{i}].strip: can be set only on the last column"
    for i, curve in enumerate(view.curve):
        yield from _curve_errors(f"view.curve[{i}]", curve, processes)
    if window is not None:
        if window.process not in processes:
            yield f"window.process: unknown process {window.process!r}{format_choices(window.process, processes)}"
        yield from source_errors("window.opens", window.opens, processes)
        yield from source_errors("window.closes", window.closes, processes)


def _layout_errors(view: View, processes: tuple[str, ...]) -> Iterator[str]:
    placed = [(f"view.racks.{rack}", name) for rack, names in view.racks.items() for name in names]
    placed += [("view.ring", name) for name in view.ring]
    for key, name in placed:
        if name not in processes:
            yield f"{key}: unknown process {name!r}{did_you_mean(name, processes)}"
    if placed and len(view.column) < (2 if view.ring else 1):
        yield (
            "view: too few columns; `racks` requires a column for the server state, "
            "and `ring` also requires a second column for the number of data rows that the server received"
        )


def _curve_errors(key: str, curve: Curve, processes: tuple[str, ...]) -> Iterator[str]:
    yield from source_errors(f"{key}.source", curve.of, processes)
    if curve.full <= 0:
        yield f"{key}.full: expected a positive number, not {curve.full:g}"
    if curve.depth < 0:
        yield f"{key}.depth: expected 0 or more, not {curve.depth:g}"
    if curve.bad and not COMPARISON.match(curve.bad):
        yield f"{key}.bad: expected a comparison such as '> 1', not {curve.bad!r}"
    if curve.by and curve.show != "count":
        yield f"{key}.by: requires `show` to be 'count', not {curve.show!r}"


def _stage_errors(key: str, column: Column) -> Iterator[str]:
    for i, stage in enumerate(column.stage):
        for name, template in (("text", stage.text), ("value", stage.value)):
            if template.count("{") > _STAGE_PLACEHOLDERS_MAX:
                yield f"{key}.stage[{i}].{name}: expected at most {_STAGE_PLACEHOLDERS_MAX} placeholders"


def _column_errors(key: str, column: Column, processes: tuple[str, ...], *, has_row_field: bool) -> Iterator[str]:
    if bool(column.of) == bool(column.stage):
        yield f"{key}: set either the `source` key or the `stage` key, but not both"
    for i, part in enumerate(selectors_of(column)):
        yield from source_errors(f"{key}.stage[{i}].source" if column.stage else f"{key}.source", part.of, processes)
    yield from _stage_errors(key, column)
    for source in column.until:
        yield from source_errors(f"{key}.until", source, processes)
    if column.until and parse_show(column)[0] != "newest":
        yield f"{key}.until: requires `show` to be a field name, not {column.show!r}"
    if not has_row_field:
        yield f"{key}.row: required unless view.rows is set; expected the record field that identifies a row"
    if not _SHOW_VALUE.match(column.show):
        yield (
            f"{key}.show: expected 'count', 'sum FIELD', 'each FIELD', 'words FIELD', 'repeats FIELD …' or a field, "
            f"not {column.show!r}"
        )
    elif parse_show(column)[0] == "each" and (parsed := find_source(column.of)) is not None and not parsed.name:
        yield (
            f"{key}.source: must name a process when `show` is 'each FIELD', "
            "because records from different processes have no defined order"
        )
    for name, test in (("bad", column.bad), ("good", column.good)):
        if test and not COMPARISON.match(test):
            yield f"{key}.{name}: expected a comparison such as '> 1', not {test!r}"


def _same_as_errors(key: str, column: Column, columns: tuple[Column, ...]) -> Iterator[str]:
    others = [other.title for other in columns if other is not column]
    if column.same_as and column.same_as not in others:
        suggestion = did_you_mean(column.same_as, others)
        yield f"{key}.same_as: {column.same_as!r} is not the title of another column{suggestion}"
