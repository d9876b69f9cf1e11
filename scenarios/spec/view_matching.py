"""Decides which of a run's records a dashboard column uses, and what text they produce.

A *selector* picks records by their source and by field values (`where`). There are two kinds of column:

- A simple column acts as a single selector. For example, "charges" counts the records of the source
  `ledger/payd:charged`.
- A column with *stages* has several selectors, each with a text to show. For example, in the column "state", one
  record makes the table cell read "waiting", and a later record changes it to "holds the lock".

A `file` parameter is the path of a record file within the run directory, such as `ledger/payd.jsonl`.
"""

import re
from typing import Any

from scenarios.spec.sources import format_value, parse_source, record_field, record_payload
from scenarios.spec.view import Column, ColumnStage, Curve, RecordSelector

_FIELD_PLACEHOLDER = re.compile(r"\{(\w+)\}")


def concerns_file(column: Column, file: str) -> bool:
    """Return whether a column reads any records from `file`."""
    return any(
        parse_source(text).matches_file(file)
        for text in (*(selector.of for selector in selectors_of(column)), *column.until)
    )


def selectors_of(column: Column) -> tuple[RecordSelector, ...]:
    """Return a column's selectors: its stages, or else just the column."""
    return column.stage or (column,)


def matching_selector(column: Column, file: str, kind: str, record: dict[str, Any]) -> RecordSelector | None:
    """Return the column's first selector that matches a record of this `kind`, or None."""
    for selector in selectors_of(column):
        source = parse_source(selector.of)
        selected = (source.kind == kind and source.matches_file(file)) or retracts_value(column, kind)
        if selected and meets_conditions(selector, record):
            return selector
    return None


def retracts_value(column: Column, kind: str) -> bool:
    """Return whether records of this kind clear a cell of the column, as a lock's release clears its holder."""
    return any(parse_source(text).kind == kind for text in column.until)


def stage_text(stage: ColumnStage, record: dict[str, Any]) -> str:
    """Return the text that the cell shows when `record` puts its row into this stage."""
    return _fill_placeholders(stage.text, record)


def stage_value(stage: ColumnStage, record: dict[str, Any]) -> str | None:
    """Return the hidden value, such as a status code, that decides the cell's color. None if its text decides."""
    return _fill_placeholders(stage.value, record) if stage.value else None


def _fill_placeholders(template: str, record: dict[str, Any]) -> str:
    """Replace each `{field}` with the value of that field in the record."""
    return _FIELD_PLACEHOLDER.sub(lambda name: format_value(record_field(record, name[1])), template)


def meets_conditions(selector: RecordSelector | Curve, record: dict[str, Any]) -> bool:
    """Return whether a record has all the field values that `selector.where` requires."""
    # Check both the record and its payload, because they can have fields with the same name. For example, every history
    # record has a timestamp called `time`, which would otherwise hide a payload field called `time`.
    return all(
        format_value(record_field(record, name)) == wanted
        or (name in (payload := record_payload(record)) and format_value(payload[name]) == wanted)
        for name, wanted in selector.where.items()
    )


def parse_show(column: Column) -> tuple[str, str]:
    """Split a column's `show` key into an aggregate function and its fields: "sum cents" gives ("sum", "cents")."""
    # A bare field name means "newest", and "count" has no field.
    verb, _, name = column.show.partition(" ")
    return (verb, name) if name or verb == "count" else ("newest", verb)
