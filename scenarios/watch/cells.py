"""Computes and formats the value of one table cell or counter in the live view of an incident run.

The incident spec fills a cell in one of two ways (`scenarios.spec.view`):
- A `Column` aggregates the matching records, for example by counting them.
- A column with `ColumnStage`s, such as "sent" and "paid", shows the stage that was reached last.
"""

from cluster.text.phrases import shorten
from scenarios.spec.sources import format_value, record_field
from scenarios.spec.view import Column, ColumnStage
from scenarios.spec.view_matching import parse_show, retracts_value, stage_text, stage_value
from scenarios.watch.messages import Record, record_time_ns
from scenarios.watch.run_view import Cell

VALUE_CHARS_MAX = 20  # characters of a value that are displayed
# With `show = "each FIELD"`, a column appends one letter per record. It keeps this many of the newest letters.
LETTERS_MAX = 100
# With `show = "words FIELD"`, a column appends one word per record. It stops growing at this many characters.
JOINED_WORDS_CHARS_MAX = 200


def update_cell(previous: Cell | None, definition: Column | ColumnStage, kind: str, record: Record) -> Cell:
    """Return the cell `previous` updated with `record`, which has the type `kind` and matches `definition`.

    `previous` is None for a new cell.
    """
    at_ns = record_time_ns(record)
    if isinstance(definition, ColumnStage):
        if previous is not None and at_ns < previous.at_ns:
            return previous
        return Cell(stage_text(definition, record), at_ns, status_code=stage_value(definition, record))
    if retracts_value(definition, kind):
        return _clear_if_retracted(previous, definition, record, at_ns)
    return _aggregate(previous, definition, record, at_ns)


def _aggregate(previous: Cell | None, column: Column, record: Record, at_ns: int) -> Cell:
    """Add one record to a cell, using the column's aggregate function, such as count or sum."""
    function, name = parse_show(column)
    newest_ns = max(at_ns, previous.at_ns if previous is not None else 0)
    old = previous.value if previous is not None else None
    if function == "count":
        return Cell((old or 0) + 1, newest_ns)
    if function == "repeats":
        values = format_value([record_field(record, field_name) for field_name in name.split()])
        known = previous.seen_values if previous is not None else frozenset()
        return Cell((old or 0) + (values in known), newest_ns, known | {values})
    value = record_field(record, name)
    if function == "sum":
        return Cell((old or 0) + (value if isinstance(value, int | float) else 0), newest_ns)
    if function == "each":
        return Cell(f"{old or ''}{format_value(value)[:1]}"[-LETTERS_MAX:], newest_ns)
    if function == "words":
        return Cell(f"{old or ''} {format_value(value)}".lstrip()[:JOINED_WORDS_CHARS_MAX], newest_ns)
    return Cell(value, at_ns) if previous is None or at_ns >= previous.at_ns else previous


def _clear_if_retracted(previous: Cell | None, column: Column, record: Record, at_ns: int) -> Cell:
    """Clear a cell if it shows the value that this record withdraws, as when a lock's holder releases it."""
    if previous is None or previous.value == record_field(record, parse_show(column)[1]):
        return Cell(None, at_ns)
    return previous


def format_cell(value: object) -> str:
    """Format a value for a table, truncated to `VALUE_CHARS_MAX`."""
    if value is None:
        return ""
    text = _format_rounded(value) if isinstance(value, float) else format_value(value)
    return shorten(text, VALUE_CHARS_MAX)


def _format_rounded(value: float) -> str:
    """Format with three significant digits, or as an integer from 1000 up."""
    return f"{value:.0f}" if abs(value) >= 1_000 else f"{value:.3g}"
