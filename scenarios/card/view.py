"""How an incident wants to be looked at: which records make the rows of its own picture, and when its window is open.

A card says it in a few lines:

    [view]
    title = "orders"
    rows = "order"                      # the field of the records that names a row
    workload = "id"                     # rows that are known before the first record: this field of the workload's items
    [[view.column]]
    title = "charges"
    of = "ledger/payd:charged"          # ledger lines of this kind; "history/w1:ok", "trace:lock.acquired" (anybody's)
    show = "count"                      # or "sum cents", or the name of a field: its newest value; "each cents": the first letter of each;
                                        # "words word": each as it is, one behind the other, from the first on;
                                        # "repeats job batch": records that have these in common with one before
    bad = "> 1"                         # what turns it red; `good`: what turns it green
    same_as = "refunds"                 # or: red while the row has another value in the column of this title, green while it has the same
    gauge = 1000                        # a bar beside the number, which is full at so much
    [[view.column]]
    title = "now"                       # what something is at: the newest of several kinds of records, each in words of its own
    [[view.column.stage]]
    of = "trace:store.shadow"
    says = "asks {asks}"                # with fields of the record
    value = "asking"                    # what `bad` and `good` compare, with fields too; without it they compare `says`
    [[view.column]]
    title = "cells"                     # the last column may be a strip: a field with a `Strip`, one sign for each of many cells
    of = "trace/edge:sketch.row"
    show = "cells"
    strip = true
    bad = "> 8"                         # of a cell's level
    [[view.counter]]
    title = "charged"
    of = "ledger/payd:charged"
    [[view.curve]]                      # a value over the time of the run, below the table
    title = "tokens in the bucket"
    of = "trace/gateway:bucket.level"
    show = "tokens"
    full = 6000                         # the height of the curve
    bad = "> 200"
    depth = 15                          # how far below zero it is drawn, where values may fall that low

Rows that are servers may stand where they stand in the cluster, and not in a table: `racks` names them rack by rack, `ring` in the order of
a ring. The first column then says what a server does: on a ring, why it is out of it; the second, there, counts what it was sent.
`tiles = true` lays the columns beside each other, each with one sign for a row, and a row at the same place in all: for a hundred and more.
`texts` is the title of a column that holds what a row's editor shows: it is written out, and where the rows' texts differ, inverted.
A column of "words" beside it is what its user typed.
`cells = true` gives each row one large cell, filled by what its first column means: for a few dozen that come right one by one.
`note` says below all of it what the signs mean, where there is room. `rules` has words for violated rules whose names do not say what is
counted: `old_maps = "seconds with stale maps"`.

Law 1: a view shows records and judges nothing: red is a hint for the eye, the verdict is the oracle's.
Law 2: a field is looked for in the record, then in what it carries (`value`), so histories and ledgers are named alike.
Law 3: a list is shown, and compared, as its words: "db1 db2".
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Any

import msgspec

from cluster.commands.words import did_you_mean

_SOURCE = re.compile(r"(ledger|history|trace)(?:/([a-z][a-z0-9]{0,11}))?:([A-Za-z_.-]+)\Z")
TEST = re.compile(r"(>=|<=|==|!=|>|<) ?(\S.*)\Z")
_FIELD = re.compile(r"\{([a-z_]+)\}")
_SHOW = re.compile(r"count\Z|(sum|newest|each|words) ([a-z_]+)\Z|repeats( [a-z_]+)+\Z|[a-z_]+\Z")
# The field that says of what kind a record is, by the folder that it lies in.
KINDS = {"ledger": "kind", "history": "type", "trace": "event"}


class _Part(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """A misspelt field must not be a silent default."""


class Stage(_Part, frozen=True):
    """Something that a row comes to. `says`: in which words, with {fields} of the record; "": there is nothing to say of it any more."""

    of: str
    says: str = ""
    where: dict[str, str] = {}
    row: str = ""
    value: str = ""


class Column(_Part, frozen=True):
    """One column of the table, or one counter below it. `where`: only records with these values; `row`: named by another field here.

    `until`: records of the same file that take the value back which they name themselves: what is left is what stands now, and since when.
    """

    title: str
    of: str = ""
    stage: tuple[Stage, ...] = ()
    show: str = "count"
    where: dict[str, str] = {}
    row: str = ""
    until: tuple[str, ...] = ()
    bad: str = ""
    good: str = ""
    same_as: str = ""
    gauge: float = 0.0
    strip: bool = False


class Strip(msgspec.Struct, frozen=True):
    """What the field of a strip holds. `levels`: a digit for each cell, 0 for an empty one and 9 for a full one.

    `marked`: places of cells that matter most; `used`: so many cells from the first are of use, all of them where nothing is said.
    """

    levels: str
    marked: tuple[int, ...] = ()
    used: int | None = None


class Curve(_Part, frozen=True, kw_only=True):
    """A field of a kind of records, as it changed, or "count": how many there were. `bad` values are red.

    It is drawn as high as `full`, and as deep below zero as `depth`.
    """

    title: str
    of: str
    show: str
    full: float
    depth: float = 0.0
    where: dict[str, str] = {}
    bad: str = ""


class View(_Part, frozen=True):
    """The incident's own picture."""

    title: str = ""
    rows: str = ""
    workload: str = ""
    racks: dict[str, tuple[str, ...]] = {}
    ring: tuple[str, ...] = ()
    tiles: bool = False
    texts: str = ""
    cells: bool = False
    note: str = ""
    rules: dict[str, str] = {}
    column: tuple[Column, ...] = ()
    counter: tuple[Column, ...] = ()
    curve: tuple[Curve, ...] = ()


def rule_in_words(view: View, rule: str) -> str:
    return view.rules.get(rule, rule.replace("_", " "))


class Window(_Part, frozen=True):
    """When a fault of `process` does harm: from its first record that is like `opens` to the next that is like `closes`."""

    process: str
    opens: str
    closes: str
    what: str


class Source(msgspec.Struct, frozen=True):
    """`ledger/payd:charged`, taken apart; `name` is empty for anybody's."""

    folder: str
    name: str
    kind: str

    def is_of(self, file: str) -> bool:
        """Whether records of this file can be meant (`ledger/payd.jsonl`)."""
        folder, _, name = file.partition("/")
        return folder == self.folder and self.name in ("", name.removesuffix(".jsonl"))


@lru_cache(maxsize=256)
def read_source(text: str) -> Source:
    """Of a card that was checked."""
    match = _SOURCE.match(text)
    assert match is not None, text
    return Source(match[1], match[2] or "", match[3])


def kind_of(file: str, line: dict[str, Any]) -> str:
    return str(line.get(KINDS.get(file.partition("/")[0], ""), ""))


def concerns_file(column: Column, file: str) -> bool:
    """Whether records of this file say something of it."""
    return any(read_source(text).is_of(file) for text in (*(part.of for part in parts(column)), *column.until))


def parts(column: Column) -> tuple[Column | Stage, ...]:
    """Its stages, or itself."""
    return column.stage or (column,)


def column_part_for(column: Column, file: str, kind: str, line: dict[str, Any]) -> Column | Stage | None:
    """What of a column a record of this kind is for: itself, or one of its stages."""
    for part in parts(column):
        source = read_source(part.of)
        if ((source.kind == kind and source.is_of(file)) or takes_value_back(column, kind)) and meets_conditions(
            part, line
        ):
            return part
    return None


def takes_value_back(column: Column, kind: str) -> bool:
    return any(read_source(text).kind == kind for text in column.until)


def said(stage: Stage, line: dict[str, Any]) -> str:
    return _FIELD.sub(lambda name: words(field(line, name[1])), stage.says)


def stage_value(stage: Stage, line: dict[str, Any]) -> str | None:
    """Return the stage's `value` with the record's fields filled in, or None if it has none."""
    return _FIELD.sub(lambda name: words(field(line, name[1])), stage.value) if stage.value else None


def field(line: dict[str, Any], name: str) -> Any:
    """Law 2. None when it is nowhere."""
    carried = _carried(line)
    if name in line and line[name] is not carried:  # `value` itself is what is carried, or a field of that
        return line[name]
    return carried.get(name)


def _carried(line: dict[str, Any]) -> dict[str, Any]:
    inner = line.get("value")
    return inner if isinstance(inner, dict) else {}


def words(value: object) -> str:
    """Law 3."""
    return " ".join(map(words, value)) if isinstance(value, list | tuple) else str(value)


def meets_conditions(column: Column | Stage | Curve, line: dict[str, Any]) -> bool:
    """Whether a record of the right kind has the values that are asked for: itself, or in what it carries.

    `time = "first"` asks for what a history's record carries: its own `time` is when it was written.
    """
    return all(
        words(field(line, name)) == wanted or (name in (carried := _carried(line)) and words(carried[name]) == wanted)
        for name, wanted in column.where.items()
    )


def read_measure(column: Column) -> tuple[str, str]:
    """("count", "") · ("sum", field) · ("each", field) · ("words", field) · ("repeats", fields) · ("newest", field)."""
    verb, _, name = column.show.partition(" ")
    return (verb, name) if name or verb == "count" else ("newest", verb)


def holds(test: str, value: object) -> bool:
    """`> 1` of a value; numbers are compared as numbers, all else only for being equal. An empty test never holds."""
    match = TEST.match(test)
    if match is None:
        return False
    sign = match[1]
    wanted = match[2]
    said = words(value)
    try:
        left, right = float(said), float(wanted)
    except ValueError:
        return {"==": said == wanted, "!=": said != wanted}.get(sign, False)
    return {
        ">": left > right,
        "<": left < right,
        ">=": left >= right,
        "<=": left <= right,
        "==": left == right,
        "!=": left != right,
    }[sign]


def view_errors(view: View, window: Window | None, processes: tuple[str, ...]) -> Iterator[str]:
    """What is wrong in these parts of a card, one sentence each. `processes`: with the servers."""
    yield from _places_errors(view, processes)
    if view.texts and view.texts not in [column.title for column in view.column]:
        yield f"view.texts: {view.texts!r} is not the title of a column{did_you_mean(view.texts, [column.title for column in view.column])}"
    for part, columns in (("column", view.column), ("counter", view.counter)):
        for i, column in enumerate(columns):
            yield from _column_errors(
                f"view.{part}[{i}]", column, processes, named=part == "counter" or bool(column.row or view.rows)
            )
            yield from _sameness_errors(f"view.{part}[{i}]", column, view.column if part == "column" else ())
            if column.strip and (part == "counter" or column is not view.column[-1]):
                yield f"view.{part}[{i}].strip: only the last column can be a strip"
    for i, curve in enumerate(view.curve):
        yield from _curve_errors(f"view.curve[{i}]", curve, processes)
    if window is not None:
        if window.process not in processes:
            yield f"window.process: unknown process {window.process!r}"
        for name in ("opens", "closes"):
            yield from source_errors(f"window.{name}", getattr(window, name), processes)


def _places_errors(view: View, known: tuple[str, ...]) -> Iterator[str]:
    placed = [(f"view.racks.{rack}", name) for rack, names in view.racks.items() for name in names]
    placed += [("view.ring", name) for name in view.ring]
    for key, name in placed:
        if name not in known:
            yield f"{key}: unknown process {name!r}{did_you_mean(name, known)}"
    if placed and len(view.column) < (2 if view.ring else 1):
        yield "view: too few columns; `racks` requires one (server state) and `ring` requires two (server state, rows received)"


def _curve_errors(key: str, curve: Curve, processes: tuple[str, ...]) -> Iterator[str]:
    yield from source_errors(f"{key}.of", curve.of, processes)
    if curve.full <= 0:
        yield f"{key}.full: expected more than 0, not {curve.full:g}"
    if curve.depth < 0:
        yield f"{key}.depth: expected 0 or more, not {curve.depth:g}"
    if curve.bad and not TEST.match(curve.bad):
        yield f"{key}.bad: expected a comparison such as '> 1', not {curve.bad!r}"


def _column_errors(key: str, column: Column, processes: tuple[str, ...], *, named: bool) -> Iterator[str]:
    if bool(column.of) == bool(column.stage):
        yield f"{key}: expected exactly one of `of` and `stage`"
    for i, part in enumerate(parts(column)):
        yield from source_errors(f"{key}.stage[{i}].of" if column.stage else f"{key}.of", part.of, processes)
    for source in column.until:
        yield from source_errors(f"{key}.until", source, processes)
    if column.until and read_measure(column)[0] != "newest":
        yield f"{key}.until: requires `show` to be a field name"
    if not named:
        yield f"{key}.row: missing; set it or view.rows to the field that identifies a row"
    if not _SHOW.match(column.show):
        yield f"{key}.show: expected 'count', 'sum FIELD', 'each FIELD', 'words FIELD', 'repeats FIELD …' or a field, not {column.show!r}"
    elif read_measure(column)[0] == "each" and (match := _SOURCE.match(column.of)) is not None and not match[2]:
        yield f"{key}.of: 'each' requires a process name, because records of different processes are unordered"
    for name in ("bad", "good"):
        if getattr(column, name) and not TEST.match(getattr(column, name)):
            yield f"{key}.{name}: expected a comparison such as '> 1', not {getattr(column, name)!r}"


def _sameness_errors(key: str, column: Column, columns: tuple[Column, ...]) -> Iterator[str]:
    others = [other.title for other in columns if other is not column]
    if column.same_as and column.same_as not in others:
        yield f"{key}.same_as: {column.same_as!r} is not the title of another column{did_you_mean(column.same_as, others)}"


def source_errors(key: str, text: str, processes: tuple[str, ...]) -> Iterator[str]:
    match = _SOURCE.match(text)
    if match is None or (match[2] and match[2] not in processes):
        yield f"{key}: expected 'ledger|history|trace[/PROCESS]:KIND' with a process of this spec, not {text!r}"
