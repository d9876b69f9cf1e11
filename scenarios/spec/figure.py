"""The `[[view.picture.row]]` tables of an incident spec: a *figure*, which explains a chart or a diagram in a few rows.

A row has a label, and then a text, a bar with a text, or cells:

    [[view.picture.row]]
    label = "Served"
    source = "history/users:ok"
    where = { total = "> 1000" }
    bar = ["{total}"]
    full = 5000
    text = "{total:,} requests"
    tone = "harm"

It shows the latest record that a step with the same `source` has matched, and that meets `where`. Its placeholders are
those of that step's text (see `scenarios.spec.picture`), and `tone`, which is the step's tone. Tables with the same
label are alternatives for one row, of which a record uses the first that it matches.
"""

import math
from collections.abc import Container, Iterator
from typing import Literal

import msgspec

RowTone = Literal["", "cause", "harm", "good"]
_BAR_PARTS_MAX = 2  # without color, only a solid and a hollow part are easy to tell apart


class RowRule(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """A `[[view.picture.row]]` table.

    Attributes:
        each: A field that holds a list of objects. The row is repeated for each, with its fields as placeholders.
        text: A part in square brackets is highlighted.
        bar: The length of a bar's solid part, and optionally that of a hollow part after it.
        full, limit: The value that fills the bar, and one at which a line crosses it.
        cells: Texts that share the row's width equally. The placeholder of a list gives a cell for each item.
        is_boxed (key `boxed`): Whether the cells are drawn as boxes.
        highlight: The text of the cells that stand out.
    """

    label: str
    source: str
    where: dict[str, str] = {}
    each: str = ""
    text: str = ""
    tone: RowTone = ""
    bar: tuple[str, ...] = ()
    full: float = 0.0
    limit: float = 0.0
    cells: tuple[str, ...] = ()
    is_boxed: bool = msgspec.field(default=False, name="boxed")
    highlight: str = ""

    def list_templates(self) -> Iterator[str]:
        yield from (self.text, *self.bar, *self.cells, *self.where.values())


def row_errors(key: str, row: RowRule, step_sources: Container[str]) -> Iterator[str]:
    """Yield the validation errors of a row, except those of its placeholders and conditions."""
    if row.source not in step_sources:
        yield f"{key}.source: no step has the source {row.source!r}; add one, which needs no `text`"
    if bool(row.cells) == bool(row.text or row.bar):
        yield f"{key}: set either `cells`, or at least one of `text` and `bar`"
    if len(row.bar) > _BAR_PARTS_MAX:
        yield f"{key}.bar: expected at most {_BAR_PARTS_MAX} values"
    if row.bar and not 0 < row.full < math.inf:
        yield f"{key}.full: a bar needs a positive number, not {row.full:g}"
    elif row.limit and not 0 < row.limit < row.full:
        yield f"{key}.limit: expected a number between 0 and `full`, not {row.limit:g}"
