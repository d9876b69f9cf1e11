"""The `[view]` and `[window]` tables of an incident spec: how the dashboard displays a run of the incident.

This view is a table with one row per order, and a column that counts the order's charges and turns red at the second
one:

    [view]
    title = "orders"
    rows = "order"                      # the record field that identifies a row
    [[view.column]]
    title = "charges"
    source = "ledger/payd:charged"      # the records to use (see `scenarios.spec.sources`)
    show = "count"
    bad = "> 1"

Colors are only visual hints, and never affect the run's verdict.

Each attribute has the name of its TOML key, except that users write `source` for `of`.
"""

import msgspec

from scenarios.spec.picture import PictureSpec


class _ViewTable(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Rejects unknown keys, so that a typo cannot silently select a default."""


class ColumnStage(_ViewTable, frozen=True):
    """One stage of a row's progress, such as "asking" or "waiting". A column with stages shows each row's latest one.

    Attributes:
        of, where: Select the records that put a row into this stage, as in `Column`.
        row: The field that identifies the row, if it differs from `View.rows`.
        text: The text to show, with `{field}` placeholders. An empty text clears the cell.
        value: A hidden value, such as "{status}", that the column's `bad` and `good` tests use
            instead of `text`.
    """

    of: str = msgspec.field(name="source")
    text: str = ""
    where: dict[str, str] = {}
    row: str = ""
    value: str = ""


class Column(_ViewTable, frozen=True):
    """A column of the table, which either summarizes one source or shows stages.

    Attributes:
        of: The source of the records to summarize.
        stage: Instead of `of`, the stages that the column can show.
        show: How a row's records become one value:
            - "count": The number of records.
            - "FIELD" or "newest FIELD": The latest value of the field.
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
    of: str = msgspec.field(default="", name="source")
    stage: tuple[ColumnStage, ...] = ()
    show: str = "count"
    where: dict[str, str] = {}
    row: str = ""
    # A record clears a cell only if it is in a file that `of` covers, and contains the cell's current value.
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
        of: The source of the records to plot, such as `trace/gateway:bucket.level`.
        show: The field to plot, or "count" for the number of records.
        full: The top of the y axis.
        depth: How far the y axis extends below zero.
        where: Use only records that have these field values.
        bad: A test such as "> 200". Values that meet it are red, and a picture draws its number as the limit.
        by: A field by whose values a picture stacks the count, such as the gateway that served each request.
    """

    title: str
    of: str = msgspec.field(name="source")
    show: str
    full: float
    depth: float = 0.0
    where: dict[str, str] = {}
    bad: str = ""
    by: str = ""


class View(_ViewTable, frozen=True):
    """The incident's own dashboard pane. It is a table, unless one of the layout attributes is set.

    Attributes:
        rows: The record field that identifies a row, such as "order".
        workload: The field that holds the row's ID in each item of the workload, such as
            each order to place. If set, the table shows these rows before any of them has a record.
        counter: Single values below the table. Each is computed like a column, but over all rows.
        curve: Charts below the table.
        picture: What the demo and the run screen open with.
        note: A legend, shown at the bottom if there is room.
        rules: Display names for the rules that a run can violate, such as `old_maps = "seconds with
            stale maps"`.

    Layout attributes:
        racks: The servers of each rack. Each row is drawn as a server, with the first column as its state.
        ring: The servers in ring order. Each row is drawn as a server; its first column says why the server is out of
            the ring, and its second counts the data that it received.
        tiles: Draw each column as a grid with one glyph per row. Suits a hundred rows or more.
        cells: Draw each row as one large box, filled according to its first column. Suits a few dozen
            rows.
        texts: The title of a column whose values are drawn as documents, with their differences
            highlighted.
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
    picture: PictureSpec | None = None


# An object whose `of` and `where` select records: a stage, or a column that has no stages.
RecordSelector = Column | ColumnStage


def rule_display_name(view: View, rule: str) -> str:
    """Return the name under which violations of `rule` are displayed (see `View.rules`)."""
    return view.rules.get(rule, rule.replace("_", " "))


class VulnerableWindow(_ViewTable, frozen=True):
    """The `[window]` table: the period in which `process` is vulnerable to a fault, such as while it holds a lock.

    The dashboard shows whether each fault was injected within this period.

    Attributes:
        opens: The source of the record that starts the period, such as `trace/w1:lock.acquired`.
        closes: The source of the record that ends it.
        what: The period in a few words.
    """

    process: str
    opens: str
    closes: str
    what: str
