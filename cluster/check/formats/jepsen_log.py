"""Parses Jepsen's column format (`jepsen.log`, `history.txt`): process, type, f, value and an optional error.

    INFO  jepsen.util - 4  :invoke  :cas  [2 4]
    2026-01-05 10:00:01,100{GMT}  INFO  [jepsen worker 4] jepsen.print: 4  :ok  :cas  [2 4]
    4  :fail  :read  nil  the store did not answer

Older Jepsen releases log through `jepsen.util` and newer ones through `jepsen.print`; some forks put a bracketed time
before the process.

The error is free text and may continue on the following lines. A `:fail` or `:info` line may instead have its error in
the value column, as a keyword such as `:timed-out`.

Invariants:
- In a log, other loggers' lines are skipped and counted, but a line that resembles an operation must parse.
  Undecodable bytes are tolerated in skipped lines and in error text.
- In a plain list (`history.txt`), every line is an operation, an error continuation, a comment or the header.
"""

# allow-file(prose): parses Jepsen's log

import re
from collections.abc import Iterator
from functools import lru_cache
from sys import intern
from typing import Any

from cluster.check.formats.edn import BLANK, EdnError, Keyword, parse_first_value
from cluster.check.formats.entry import (
    COMMENT,
    KINDS,
    NEMESIS,
    HistoryEntry,
    Malformed,
    MissingValue,
    SkipReasons,
    parse_kind,
    parse_process,
)
from cluster.text.plaintext import describe_undecodable_byte

_TYPE_COLUMN = r":?(?:invoke|ok|fail|info)"
_NAME = rf"""[^{BLANK}:;"()\[\]{{}}][^{BLANK};"()\[\]{{}}]*"""
_COLUMNS = (
    rf"""(?P<process>:?{_NAME}|"[^"]*")[{BLANK}]+(?P<type>{_TYPE_COLUMN}|:{_NAME})[{BLANK}]+"""
    rf"""(?P<f>:?{_NAME}|"[^"]*")(?P<rest>[{BLANK}].*|$)"""
)
# The logger name, and an optional bracketed time, before the message.
LOGGER = re.compile(rf"\bjepsen\.(?:util|print)(?:[{BLANK}]+-|:)?[{BLANK}]+(?:\[[\d{BLANK}]*\][{BLANK}]*)?")
# A line from `jepsen.util` or `jepsen.print` that contains an EDN keyword. It identifies the text as a Jepsen log.
_JEPSEN_LOG_LINE = re.compile(rf"""^(?>[^"\n]*?\bjepsen\.(?:util|print)\b)[^"\n]*[{BLANK}]:\w""", re.MULTILINE)
# The columns of one operation, as the groups `process`, `type`, `f` and `rest` (the value and the error).
OPERATION = re.compile(rf"[{BLANK}]*{_COLUMNS}", re.IGNORECASE)

# The next three patterns detect a line that resembles an operation but does not parse as one. Such a line is rejected,
# because skipping it could change the verdict. None of them matches the `:type :ok` of a logged map.
# A type followed by an operation name, as in `my.logger - 4 :ok :read 1`.
_TYPE_THEN_F = re.compile(rf"(?<!:type)(?<![{BLANK}])[{BLANK}]+:(?:invoke|ok|fail|info)[{BLANK}]+:\w", re.IGNORECASE)
# A type keyword anywhere in the line, as in `jepsen.util - :ok`.
_BARE_TYPE = re.compile(r"(?<!:type)(?<!:type )(?<!:type\t):(?:invoke|ok|fail|info)\b", re.IGNORECASE)
# A process column at the start of the message, as in `jepsen.util - 4 :read`.
_LEADING_PROCESS = re.compile(rf":?{_NAME}\t|(?:-?\d+|:{_NAME})[{BLANK}]+:")

_TEST_START = re.compile(r"\bjepsen\.core(?: -|:)? Running test")
_EXPECTED_COLUMNS = "expected the columns process, :type, :f and value"
_TABS_BEFORE_ERROR = 3  # between process, type, f and value; a fourth tab precedes the error
_HEADER = ("process", "type", "f")


def parse_entries(text: str, skipped: SkipReasons | None = None) -> Iterator[HistoryEntry]:
    """Yield the entries, counting skipped lines in `skipped`. Raise `Malformed` for an invalid line."""
    skip_counts = SkipReasons() if skipped is None else skipped
    find_operations = _find_operations_in_log if is_jepsen_log(text) else _find_operations_in_list
    for process, columns, line_number in find_operations(text, skip_counts):
        if process == NEMESIS:
            skip_counts["records of the nemesis"] += 1
        else:
            yield _build_entry(process, columns, line_number)


def is_jepsen_log(text: str) -> bool:
    return "jepsen." in text and _JEPSEN_LOG_LINE.search(text) is not None


def begins_operation_list(line: str) -> bool:
    """Return whether the line can be the first line of a plain operation list."""
    found = OPERATION.fullmatch(line)
    return (found is not None and _strip_quotes(found["type"]).lower() in KINDS) or _is_header(line)


def _numbered_lines(text: str) -> Iterator[tuple[int, str]]:
    """Yield each non-blank line with its number."""
    at = 0
    line_number = 1
    while at <= len(text):
        end = text.find("\n", at)
        end = len(text) if end < 0 else end
        line = text[at:end]
        if line and not line.isspace():
            yield line_number, line
        at = end + 1
        line_number = line_number + 1


# A line that holds an invocation or a completion: (process, match of `OPERATION`, line number).
OperationLine = tuple[str, re.Match[str], int]


def _find_operations_in_log(text: str, skipped: SkipReasons) -> Iterator[OperationLine]:
    """Yield the operations in a log, skipping other lines unless they resemble an operation."""
    has_operation = False
    for line_number, line in _numbered_lines(text):
        logger = LOGGER.search(line)
        found = OPERATION.fullmatch(line, logger.end()) if logger else None
        if found is not None:
            has_operation = True
            yield parse_process(_strip_quotes(found["process"]), line_number), found, line_number
        elif logger and (_BARE_TYPE.search(line, logger.end()) or _LEADING_PROCESS.match(line, logger.end())):
            raise Malformed(
                line_number, f"invalid operation {line[logger.end() :].strip()[:40]!r}: {_EXPECTED_COLUMNS}"
            )
        elif not logger and _TYPE_THEN_F.search(line):
            raise Malformed(
                line_number,
                "this line looks like an operation, but its logger is not jepsen.util or jepsen.print",
            )
        elif has_operation and _TEST_START.search(line):
            raise Malformed(line_number, "another test starts here: split the log and check each test separately")
        else:
            skipped["lines without an operation"] += 1


def _find_operations_in_list(text: str, skipped: SkipReasons) -> Iterator[OperationLine]:
    """Yield the operations in a plain list, rejecting unrecognized lines."""
    in_error_text = False  # whether the last operation has error text that may continue
    for position, (line_number, line) in enumerate(_numbered_lines(text)):
        found = OPERATION.fullmatch(line)
        if found is not None:
            in_error_text = (
                _strip_quotes(found["type"]).lower() in ("fail", "info")
                and line.strip().count("\t") > _TABS_BEFORE_ERROR
            )
            yield parse_process(_strip_quotes(found["process"]), line_number), found, line_number
        elif in_error_text and not _BARE_TYPE.search(line):
            skipped["lines of errors"] += 1
        elif COMMENT.match(line.strip()):
            skipped["lines of comment"] += 1
        elif position == 0 and _is_header(line):
            skipped["lines of column names"] += 1
        else:
            raise Malformed(line_number, f"invalid operation {line.strip()[:40]!r}: {_EXPECTED_COLUMNS}")


def _is_header(line: str) -> bool:
    return tuple(line.lower().split(maxsplit=3)[:3]) == _HEADER


def _strip_quotes(column: str) -> str:
    return column.strip(':"')


def _build_entry(process: str, columns: re.Match[str], line_number: int) -> HistoryEntry:
    """Convert the columns of one operation to an entry. Raise `Malformed` if a column is invalid."""
    rest = columns["rest"]
    if decode_error := describe_undecodable_byte(columns[0].removesuffix(rest)):
        raise Malformed(line_number, decode_error)
    try:
        kind, f, value, error = _parse_columns(columns["type"], columns["f"], rest)
    except Malformed as malformed:
        raise Malformed(line_number, malformed.reason) from None
    return HistoryEntry(line=line_number, kind=kind, process=intern(process), f=f, value=value, error=error)


@lru_cache(maxsize=256)  # Jepsen's register tests draw from five values, so few lines differ in these columns
def _parse_columns(type_column: str, f_column: str, rest: str) -> tuple[str, str, Any, str]:
    """Return the kind, operation name, value and error. The caller must add the line number to `Malformed`."""
    kind = parse_kind(_strip_quotes(type_column), 0)
    f = intern(_strip_quotes(f_column).lower())
    value, error = _parse_value(rest, kind)
    if isinstance(value, Keyword) and kind in ("fail", "info") and not error:
        return kind, f, None, value.name
    return kind, f, value, error


def _parse_value(remaining_text: str, kind: str) -> tuple[Any, str]:
    """Return the value and the error text that follows it."""
    if not remaining_text.strip():
        return MissingValue("") if kind == "ok" else None, ""
    try:
        value, after = parse_first_value(remaining_text)
    except EdnError as parse_error:
        raise Malformed(0, describe_undecodable_byte(remaining_text) or parse_error.reason) from None
    if decode_error := describe_undecodable_byte(remaining_text.removesuffix(after)):
        raise Malformed(0, decode_error)
    error = after.strip().removeprefix(":")
    if error and (kind == "invoke" or (kind == "ok" and after[0] != "\t")):
        raise Malformed(0, f"unexpected {error[:40]!r} after the value: enclose a compound value in [ and ]")
    return value, error
