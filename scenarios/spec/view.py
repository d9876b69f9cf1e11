"""The `[view]` and `[window]` tables of an incident spec: how the dashboard displays a run of the incident.

The dashboard builds its display from records, the JSON lines that the run's processes write. The following example
defines a table with one row per order, and a column that counts the order's charges and turns red at the second one:

    [view]
    title = "orders"
    rows = "order"                      # the record field that identifies a row
    [[view.column]]
    title = "charges"
    of = "ledger/payd:charged"
    show = "count"
    bad = "> 1"

The value of `of` is a source, written `FOLDER[/PROCESS]:KIND`. This one selects the records of kind `charged` in the
file `ledger/payd.jsonl`. Without a process, as in `trace:lock.acquired`, a source covers the files of all processes.

Below the table, a view can have counters, each of which summarizes records in one value, and curves, which plot a value
over time. Colors are only visual hints, and never affect the run's verdict.

In the functions below, `line` is one decoded record, and `file` is the file that it came from.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Any

import msgspec

from cluster.commands.words import did_you_mean
from scenarios.spec.messages import format_choices

_SOURCE = re.compile(r"(ledger|history|trace)(?:/([a-z][a-z0-9]{0,11}))?:([\w.-]+)\Z")
COMPARISON = re.compile(r"(>=|<=|==|!=|>|<) ?(\S.*)\Z")
_FIELD_PLACEHOLDER = re.compile(r"\{(\w+)\}")
_SHOW_VALUE = re.compile(r"count\Z|(sum|newest|each|words) (\w+)\Z|repeats( \w+)+\Z|\w+\Z")
_SOURCE_SYNTAX_ERROR = (
    "expected FOLDER:KIND or FOLDER/PROCESS:KIND, where FOLDER is ledger, history or trace, and PROCESS is in this spec"
)
# Record directory -> the field that holds a record's kind.
KIND_FIELD_BY_FOLDER = {"ledger": "kind", "history": "type", "trace": "event"}


class _ViewTable(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Rejects unknown keys, so that a typo cannot silently select a default."""


class ColumnStage(_ViewTable, frozen=True):
    """One stage of a row's progress, such as "asking" or "waiting". A column with stages shows each row's latest one.

    Attributes:
        of: The source whose records put a row into this stage.
        text: The text to show, with `{field}` placeholders (TOML key "says"). An empty text clears the cell.
        where, row: As in `Column`.
        value: A text for the column's `bad` and `good` tests to use instead of `text`. It may have placeholders too.
    """

    of: str
    text: str = msgspec.field(default="", name="says")
    where: dict[str, str] = {}
    row: str = ""
    value: str = ""


class Column(_ViewTable, frozen=True):
    """A column of the table, or a counter below it. It either summarizes one source or shows stages.

    Attributes:
        of: The source to summarize.
        stage: Instead of `of`, the stages that the column can show.
        show: How a row's records become one value:
            - "count": The number of records.
            - "FIELD": The latest value of the field.
            - "sum FIELD": The sum of its values.
            - "words FIELD": All of its values, in order.
            - "each FIELD": The first letter of each of its values.
            - "repeats FIELD ...": The number of records that equal an earlier one in these fields.
        where: Use only records that have these field values.
        row: The field that identifies the row, if it differs from `View.rows`.
        until: Sources whose records clear a cell. For example, a `lock.released` record clears the lock's holder.
        bad, good: Tests, such as "> 1", that color a value red or green.
        same_as: The title of another column. A value is green if it equals that column's value, and otherwise red.
        gauge: If not 0, a bar is drawn beside the number, and is full at this value.
        strip: Whether the value is an array to draw as a `Strip`. Only the last column can be one.
    """

    title: str
    of: str = ""
    stage: tuple[ColumnStage, ...] = ()
    show: str = "count"
    where: dict[str, str] = {}
    row: str = ""
    # A clearing record must be in a file that `of` selects, and must contain the value that the cell shows.
    until: tuple[str, ...] = ()
    bad: str = ""
    good: str = ""
    same_as: str = ""
    gauge: float = 0.0
    strip: bool = False


class Strip(msgspec.Struct, frozen=True):
    """An array, such as a Count-Min sketch's counters, that a column with `strip = true` draws on one line.

    Attributes:
        levels: One digit per element, from 0 (empty) to 9 (full). The column's `bad` test applies to each digit.
        marked: The indexes of the elements to highlight.
        used: How many leading elements are in use; None for all.
    """

    levels: str
    marked: tuple[int, ...] = ()
    used: int | None = None


class Curve(_ViewTable, frozen=True, kw_only=True):
    """A chart of one value over time.

    Attributes:
        of: The record source, such as `trace/gateway:bucket.level`.
        show: The field to plot, or "count" for the number of records.
        full: The top of the y axis.
        depth: How far the y axis extends below zero.
        where: Use only records that have these field values.
        bad: A test such as "> 200". Values that meet it are red.
    """

    title: str
    of: str
    show: str
    full: float
    depth: float = 0.0
    where: dict[str, str] = {}
    bad: str = ""


class View(_ViewTable, frozen=True):
    """The incident's own dashboard pane.

    The data always consists of rows and columns, and is drawn as a table by default. Setting one of `racks`, `ring`,
    `tiles`, `texts` and `cells` draws the same data in another layout.

    Attributes:
        rows: The record field that identifies a row, such as "order".
        workload: The field of the run's generated input that holds the row IDs. With it, rows appear before their first
            record.
        racks: Draw each row as a server in a rack, with the first column as its state. Lists the servers of each rack.
        ring: Draw each row as a server on a ring. Lists the servers in ring order. The first column says why the server
            is out of the ring, and the second counts the data that it received.
        tiles: Draw each column as a grid with one glyph per row. Suits a hundred rows or more.
        texts: Draw the values of the column with this title as whole documents, with their differences highlighted.
        cells: Draw each row as one large box, filled according to its first column. Suits a few dozen rows.
        note: A legend, shown at the bottom if there is room.
        rules: Display names for the rules that a run can violate, such as `old_maps = "seconds with stale slot maps"`.
        column, counter, curve: The view's columns, counters and curves.
    """

    title: str = ""
    rows: str = ""
    workload: str = ""
    racks: dict[str, tuple[str, ...]] = {}
    ring: tuple[str, ...] = ()
    tiles: bool = False
    # For collaborative editing. If another column has `show = "words FIELD"`, it is shown as the user's input.
    texts: str = ""
    cells: bool = False
    note: str = ""
    rules: dict[str, str] = {}
    column: tuple[Column, ...] = ()
    counter: tuple[Column, ...] = ()
    curve: tuple[Curve, ...] = ()


def rule_display_name(view: View, rule: str) -> str:
    """Return the name under which violations of `rule` are displayed (see `View.rules`)."""
    return view.rules.get(rule, rule.replace("_", " "))


class Window(_ViewTable, frozen=True):
    """The `[window]` table: the period in which a fault injected into `process` causes violations.

    Attributes:
        opens: The source of the record that starts the period, such as `trace/w1:lock.acquired`.
        closes: The source of the record that ends it.
        what: A description of the period, for display.
    """

    process: str
    opens: str
    closes: str
    what: str


class Source(msgspec.Struct, frozen=True):
    """A parsed record source, such as `ledger/payd:charged`.

    Attributes:
        folder: "ledger", "history" or "trace".
        name: The process that writes the records, such as "payd"; "" for every process.
        kind: The kind of record, such as "charged".
    """

    folder: str
    name: str
    kind: str

    def matches_file(self, file: str) -> bool:
        """Return whether this source selects records from a file such as `ledger/payd.jsonl`."""
        folder, _, name = file.partition("/")
        return folder == self.folder and self.name in ("", name.removesuffix(".jsonl"))


@lru_cache(maxsize=256)
def parse_source(text: str) -> Source:
    """Parse a source from a validated spec."""
    match = _SOURCE.match(text)
    assert match is not None, text
    return Source(match[1], match[2] or "", match[3])


def kind_of(file: str, line: dict[str, Any]) -> str:
    """Return the kind of a record from `file`, or "" if it has none."""
    return str(line.get(KIND_FIELD_BY_FOLDER.get(file.partition("/")[0], ""), ""))


def concerns_file(column: Column, file: str) -> bool:
    """Return whether a column reads any records from `file`."""
    return any(
        parse_source(text).matches_file(file)
        for text in (*(part.of for part in stages_or_column(column)), *column.until)
    )


def stages_or_column(column: Column) -> tuple[Column | ColumnStage, ...]:
    """Return a column's stages, or the column itself if it has none."""
    return column.stage or (column,)


def column_part_for(column: Column, file: str, kind: str, line: dict[str, Any]) -> Column | ColumnStage | None:
    """Return the first stage of `column` that selects a record, or the column if it has no stages; None if no match."""
    for part in stages_or_column(column):
        source = parse_source(part.of)
        selected = (source.kind == kind and source.matches_file(file)) or retracts_value(column, kind)
        if selected and meets_conditions(part, line):
            return part
    return None


def retracts_value(column: Column, kind: str) -> bool:
    """Return whether records of this kind clear a cell of the column (see `Column.until`)."""
    return any(parse_source(text).kind == kind for text in column.until)


def stage_text(stage: ColumnStage, line: dict[str, Any]) -> str:
    """Return the stage's text with the record's fields filled in."""
    return _FIELD_PLACEHOLDER.sub(lambda name: format_value(field(line, name[1])), stage.text)


def stage_value(stage: ColumnStage, line: dict[str, Any]) -> str | None:
    """Return the stage's `value` with the record's fields filled in, or None if it has none."""
    return _FIELD_PLACEHOLDER.sub(lambda name: format_value(field(line, name[1])), stage.value) if stage.value else None


def field(line: dict[str, Any], name: str) -> Any:
    """Return a field of a record, or None. If the record has an object named `value`, look in that object too."""
    # History records nest their fields in `value`, the payload. Looking there lets a spec use the same field names for
    # histories and ledgers.
    payload = _record_payload(line)
    if name in line and line[name] is not payload:  # if `value` is the payload, look for `value` inside it
        return line[name]
    return payload.get(name)


def _record_payload(line: dict[str, Any]) -> dict[str, Any]:
    inner = line.get("value")
    return inner if isinstance(inner, dict) else {}


def format_value(value: object) -> str:
    """Format a value for display and comparison. List items are joined by spaces."""
    return " ".join(map(format_value, value)) if isinstance(value, list | tuple) else str(value)


def meets_conditions(column: Column | ColumnStage | Curve, line: dict[str, Any]) -> bool:
    """Return whether a record has all the field values that `column.where` requires."""
    # Check both the record and its payload, because they can have fields with the same name. For example, every history
    # record has a timestamp called `time`, which would otherwise hide a payload field called `time`.
    return all(
        format_value(field(line, name)) == wanted
        or (name in (payload := _record_payload(line)) and format_value(payload[name]) == wanted)
        for name, wanted in column.where.items()
    )


def parse_show(column: Column) -> tuple[str, str]:
    """Split a column's `show` into (function, fields): "sum cents" gives ("sum", "cents")."""
    # A bare field name means "newest", and "count" has no field.
    verb, _, name = column.show.partition(" ")
    return (verb, name) if name or verb == "count" else ("newest", verb)


def evaluate_test(test: str, value: object) -> bool:
    """Apply a test such as `> 1` to a value. Non-numbers support only `==` and `!=`. An empty test is false."""
    match = COMPARISON.match(test)
    if match is None:
        return False
    operator = match[1]
    wanted = match[2]
    text = format_value(value)
    try:
        left = float(text)
        right = float(wanted)
    except ValueError:
        return {"==": text == wanted, "!=": text != wanted}.get(operator, False)
    return {
        ">": left > right,
        "<": left < right,
        ">=": left >= right,
        "<=": left <= right,
        "==": left == right,
        "!=": left != right,
    }[operator]


def view_errors(view: View, window: Window | None, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield the validation errors of `[view]` and `[window]`. `processes` includes the backend servers."""
    yield from _layout_errors(view, processes)
    titles = [column.title for column in view.column]
    if view.texts and view.texts not in titles:
        yield f"view.texts: {view.texts!r} is not the title of a column{did_you_mean(view.texts, titles)}"
    for part, columns in (("column", view.column), ("counter", view.counter)):
        for i, column in enumerate(columns):
            yield from _column_errors(
                f"view.{part}[{i}]", column, processes, has_row_field=part == "counter" or bool(column.row or view.rows)
            )
            yield from _same_as_errors(f"view.{part}[{i}]", column, view.column if part == "column" else ())
            if column.strip and (part == "counter" or column is not view.column[-1]):
                yield f"view.{part}[{i}].strip: can be set only on the last column"
    for i, curve in enumerate(view.curve):
        yield from _curve_errors(f"view.curve[{i}]", curve, processes)
    if window is not None:
        if window.process not in processes:
            yield f"window.process: unknown process {window.process!r}{format_choices(window.process, processes)}"
        for name in ("opens", "closes"):
            yield from source_errors(f"window.{name}", getattr(window, name), processes)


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
    yield from source_errors(f"{key}.of", curve.of, processes)
    if curve.full <= 0:
        yield f"{key}.full: expected a positive number, not {curve.full:g}"
    if curve.depth < 0:
        yield f"{key}.depth: expected 0 or more, not {curve.depth:g}"
    if curve.bad and not COMPARISON.match(curve.bad):
        yield f"{key}.bad: expected a comparison such as '> 1', not {curve.bad!r}"


def _column_errors(key: str, column: Column, processes: tuple[str, ...], *, has_row_field: bool) -> Iterator[str]:
    if bool(column.of) == bool(column.stage):
        yield f"{key}: set either the `source` key or the `stage` key, but not both"
    for i, part in enumerate(stages_or_column(column)):
        yield from source_errors(f"{key}.stage[{i}].of" if column.stage else f"{key}.of", part.of, processes)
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
    elif parse_show(column)[0] == "each" and (match := _SOURCE.match(column.of)) is not None and not match[2]:
        yield (
            f"{key}.of: must name a process when `show` is 'each FIELD', "
            "because records from different processes have no defined order"
        )
    for name in ("bad", "good"):
        if getattr(column, name) and not COMPARISON.match(getattr(column, name)):
            yield f"{key}.{name}: expected a comparison such as '> 1', not {getattr(column, name)!r}"


def _same_as_errors(key: str, column: Column, columns: tuple[Column, ...]) -> Iterator[str]:
    others = [other.title for other in columns if other is not column]
    if column.same_as and column.same_as not in others:
        suggestion = did_you_mean(column.same_as, others)
        yield f"{key}.same_as: {column.same_as!r} is not the title of another column{suggestion}"


def source_errors(key: str, text: str, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield an error if `text` is not a valid record source, or names a process that is not in `processes`."""
    match = _SOURCE.match(text)
    if match is None:
        yield f"{key}: invalid record source {text!r}; {_SOURCE_SYNTAX_ERROR}"
    elif match[2] and match[2] not in processes:
        choices = format_choices(match[2], processes)
        yield f"{key}: invalid record source {text!r}: unknown process {match[2]!r}{choices}"
