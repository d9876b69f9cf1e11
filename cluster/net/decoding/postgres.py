"""Decodes version 3 of PostgreSQL's protocol. The messages of a login are skipped, so they are never shown."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from io import BytesIO
from typing import NamedTuple, TypeVar

from cluster.net.decoding.model import LOGIN, Outcome, Reporter, Request, check_backlog
from cluster.net.decoding.postgres_types import convert_to_text
from cluster.net.decoding.sql import VALUES_MAX, describe_statement
from cluster.net.decoding.stream import Reading, Stream
from cluster.net.decoding.values import VALUE_CHARS_MAX, format_value, shorten
from cluster.server_file.passwords import MASK
from cluster.text.phrases import format_count

_T = TypeVar("_T")
_Columns = list[tuple[str, int]]  # each name and type

_ENCRYPTION_REQUESTS = (80877103, 80877104)  # SSL and GSS
_CLIENT_MESSAGES, _SERVER_MESSAGES = b"BCDEFHPQSXcdfp", b"123ACDEGHIKNRSTVWZcdnstv"
_OUTCOME_MESSAGES = b"CDEHIs"
_CONSTRAINT_VIOLATIONS = "23"  # a class of SQLSTATE codes
_NAMES_MAX = 1024  # of statements, and of portals; pgx, with the largest cache of the usual drivers, prepares 512
_NAME_BYTES_MAX = 63  # the server ignores the rest
_COLUMNS_MAX = 6  # of the first row, which is the only one shown
_ROUTINE = re.compile(r"(?i)(?:set|show|reset|discard|deallocate)\s[^;]*|select\s\?|;")
_FRAMING = re.compile(r"(?i)(?:begin|start|commit|end|rollback|abort|savepoint|release)\b[^;]*")
_COMMIT = re.compile(r"(?i)(?:commit|end)\b[^;]*")
_NO_ROWS = re.compile(r"(?:SELECT|FETCH|UPDATE|DELETE|INSERT\s0)\s0")


class _Message(BytesIO):
    """The start of a message's body. Past its end, numbers are 0 and strings are empty."""

    def read_int(self, size: int) -> int:
        return int.from_bytes(self.read(size), signed=size == 4)

    def read_string(self) -> bytes:
        text = self.getvalue()[self.tell() :].partition(b"\0")[0]
        self.read(len(text) + 1)
        return text

    def read_ints(self, size: int) -> list[int]:
        data = self.read(size * self.read_int(2))
        return [int.from_bytes(data[at : at + size]) for at in range(0, len(data), size)][:VALUES_MAX]

    def read_values(self, formats: Sequence[int], types: Sequence[int]) -> list[bytes | None]:
        values: list[bytes | None] = []
        for index in range(self.read_int(2)):
            if not (header := self.read(4)):
                break
            value = None if header == b"\xff\xff\xff\xff" else self.read(int.from_bytes(header))
            if value is not None and formats and formats[min(index, len(formats) - 1)]:
                value = convert_to_text(value, types[index] if index < len(types) else 0)
            values.append(value)
        return values


@dataclass(slots=True)
class _Statement:
    sql: str
    types: list[int]
    columns: _Columns = field(default_factory=list)


class _Portal(NamedTuple):
    text: str
    shape: str
    columns: _Columns  # shared with the statement, since drivers ask for them only once
    formats: list[int]


@dataclass(slots=True)
class _Execution:
    request: Request
    columns: _Columns
    formats: list[int]
    is_simple: bool
    row: str = ""
    status: str = ""
    result: str = ""
    outcome: Outcome = "empty"


class PostgresDecoder:
    def __init__(self, reporter: Reporter) -> None:
        self._reporter = reporter
        self._statements: dict[bytes, _Statement] = {}
        self._portals: dict[bytes, _Portal] = {}
        self._pending = deque[_Execution | None]()  # None is a Sync or the login, which ReadyForQuery answers
        self._describing = deque[_Statement](maxlen=_NAMES_MAX)
        self._described: _Statement | None = None  # if the previous message had its parameter types
        self._parsing = deque[_Statement](maxlen=_NAMES_MAX)  # until the server has accepted them
        self._is_logged_in = False

    def read_client(self, stream: Stream) -> Reading[None]:
        while True:
            header = _Message((yield from stream.read(8)))
            size, version = header.read_int(4), header.read_int(4)
            if version not in _ENCRYPTION_REQUESTS:
                break
        if version >> 16 != 3:
            return
        self._pending.append(None)
        yield from stream.read(size - 8)
        while True:
            self._handle_client(*(yield from _read_message(stream, _CLIENT_MESSAGES)))
            check_backlog(self._pending)

    def _handle_client(self, kind: bytes, message: _Message) -> None:
        match kind:
            case b"Q":
                text, shape = describe_statement(message.read_string().decode(errors="replace"))
                self._execute(_Portal(text, shape, [], []), is_simple=True)
                self._pending.append(None)
            case b"P":
                name, sql = message.read_string(), message.read_string().decode(errors="replace")
                statement = _Statement(sql, message.read_ints(4))
                _remember(self._statements, name, statement)
                self._parsing.append(statement)
            case b"B":
                portal, statement = message.read_string(), self._find_statement(message.read_string())
                text, shape = describe_statement(
                    statement.sql, message.read_values(message.read_ints(2), statement.types)
                )
                _remember(self._portals, portal, _Portal(text, shape, statement.columns, message.read_ints(2)))
            case b"D" if message.read(1) == b"S":
                self._describing.append(self._find_statement(message.read_string()))
            case b"E":
                cursor = _Portal("FETCH", "FETCH", [], [])  # SQL's DECLARE can also create a portal
                self._execute(self._portals.get(message.read_string()[:_NAME_BYTES_MAX], cursor), is_simple=False)
            case b"S" | b"F":  # the server also ends a function call with ReadyForQuery
                self._pending.append(None)

    def _find_statement(self, name: bytes) -> _Statement:
        # SQL's PREPARE can also create a statement.
        return self._statements.get(name[:_NAME_BYTES_MAX]) or _Statement("EXECUTE", [])

    def _execute(self, portal: _Portal, is_simple: bool) -> None:
        request = self._reporter.report_request(
            portal.text,
            portal.shape,
            is_routine=bool(_ROUTINE.fullmatch(portal.shape)),
            is_framing=bool(_FRAMING.fullmatch(portal.shape)),
        )
        self._pending.append(_Execution(request, portal.columns, portal.formats, is_simple))

    def read_server(self, stream: Stream) -> Reading[None]:
        while (yield from stream.peek()) == b"N":  # encryption is refused
            yield from stream.read(1)
        if (yield from stream.peek()) in b"SG":
            return
        while True:
            kind, message = yield from _read_message(stream, _SERVER_MESSAGES)
            self._track_description(kind, message)
            self._track_preparation(kind, message)
            if kind == b"Z":
                self._is_logged_in = True
                while self._pending and self._pending[0]:
                    self._end_response()
                self._pending.popleft()
            elif self._pending and (execution := self._pending[0]):
                self._handle_response(execution, kind, message)

    def _track_preparation(self, kind: bytes, message: _Message) -> None:
        """Report an error that belongs to no execution. A driver that prepares a statement first never runs it then."""
        if kind == b"1" and self._parsing:
            self._parsing.popleft()
        if kind != b"E":
            return
        is_executing = bool(self._pending) and self._pending[0] is not None
        if not self._is_logged_in:
            self._reject(self._reporter.report_request(LOGIN, LOGIN, is_routine=True), message)
        elif self._parsing and not is_executing:
            text, shape = describe_statement(self._parsing[0].sql)
            self._reject(self._reporter.report_request(text, shape), message)
        self._parsing.clear()  # the server skips the others

    def _reject(self, request: Request, message: _Message) -> None:
        execution = _Execution(request, columns=[], formats=[], is_simple=False)
        _record_error(execution, message)
        self._reporter.respond_out_of_order(request, execution.result, execution.status, execution.outcome)

    def _track_description(self, kind: bytes, message: _Message) -> None:
        described, self._described = self._described, None
        if kind == b"t" and self._describing:
            self._described = self._describing.popleft()
            self._described.types = message.read_ints(4)
        elif kind == b"T" and (owner := described or (self._pending[0] if self._pending else None)):
            owner.columns[:] = [_read_column(message) for _ in range(min(message.read_int(2), _COLUMNS_MAX))]
        elif kind == b"E":
            self._describing.clear()

    def _handle_response(self, execution: _Execution, kind: bytes, message: _Message) -> None:
        has_sync = len(self._pending) > 1 and self._pending[1] is None
        if kind in _OUTCOME_MESSAGES:
            self._reporter.begin_response(execution.request)
        if kind == b"G" and has_sync and not execution.is_simple:
            del self._pending[1]  # the server ignores a Sync during COPY FROM STDIN
        elif kind == b"D":
            execution.row = execution.row or _format_row(execution, message)
        elif kind in b"CEIs":
            _record_outcome(execution, kind, message)
            # At a Sync, the implicit commit can still fail. A simple query can have further statements.
            if execution.outcome == "failed" or not has_sync:
                self._end_response()

    def _end_response(self) -> None:
        if execution := self._pending.popleft():
            if not execution.status:  # after an error, the server discards everything up to the next Sync
                execution.status = execution.result = "skipped"
                execution.outcome = "refused"
            self._reporter.end_response(execution.request, execution.result, execution.status, execution.outcome)


def _read_message(stream: Stream, kinds: bytes) -> Reading[tuple[bytes, _Message]]:
    header = yield from stream.read(5)
    if header[0] not in kinds:
        raise ValueError("unknown message")
    return header[:1], _Message((yield from stream.read(int.from_bytes(header[1:], signed=True) - 4)))


def _remember(table: dict[bytes, _T], name: bytes, value: _T) -> None:
    table.pop(name[:_NAME_BYTES_MAX], None)
    table[name[:_NAME_BYTES_MAX]] = value
    if len(table) > _NAMES_MAX:
        del table[next(iter(table))]


def _read_column(message: _Message) -> tuple[str, int]:
    name, attributes = message.read_string(), message.read(18)
    return name[:_NAME_BYTES_MAX].decode(errors="replace"), int.from_bytes(attributes[6:10])


def _format_row(execution: _Execution, message: _Message) -> str:
    values = message.read_values(execution.formats, [oid for _, oid in execution.columns])
    # An expression's column has no telling name, so a lone value also goes by the names in its expression.
    selected = re.match(r"(?i)select\s.*?(?=\sfrom\s|$)", execution.request.text)
    context = selected[0] if selected and len(values) == 1 else ""
    shown = [
        "NULL" if value is None else format_value(value, f"{name} {context}")
        for value, (name, _) in zip(values[:_COLUMNS_MAX], execution.columns, strict=False)
    ]
    return shorten(", ".join(shown) + ", …" * (len(values) > len(shown)), VALUE_CHARS_MAX)


def _record_error(execution: _Execution, message: _Message) -> None:
    fields = {each[:1]: each[1:] for each in message.getvalue().split(b"\0")}
    severity = format_value(fields.get(b"V", b"ERROR"))
    text = format_value(fields.get(b"M", b""))
    code = format_value(fields.get(b"C", b""))
    # The message can quote the masked value, except that a violated constraint's message has only names.
    if MASK in execution.request.text and not code.startswith(_CONSTRAINT_VIOLATIONS):
        text = re.sub(r'".*', MASK, text)
    execution.status = f"{severity} {code}"
    execution.result = f"{severity}: {text}"
    execution.outcome = "refused" if severity == "ERROR" else "failed"  # after any other, the connection closes


def _record_outcome(execution: _Execution, kind: bytes, message: _Message) -> None:
    """Record how a statement ended. A simple query can have several, and is empty only if all of them are."""
    if kind == b"E":
        _record_error(execution, message)
        return
    status = format_value(message.read_string()) or ("more rows" if kind == b"s" else "OK")
    if status == "ROLLBACK" and _COMMIT.fullmatch(execution.request.shape):
        execution.outcome = "refused"
    elif _has_found_data(status, execution.row):
        execution.outcome = "ok"
    if count := re.fullmatch(r"(?:SELECT|FETCH) (\d{1,20})", status):
        status = format_count(int(count[1]), "row")
    execution.status = status
    execution.result = f"{status}: {execution.row}" if execution.row else status
    execution.row = ""


def _has_found_data(status: str, first_row: str) -> bool:
    # A function that fetches a job, as in Procrastinate, returns a row of NULLs if there is none.
    has_only_nulls = set(first_row.split(", ")) - {"…"} == {"NULL"}
    return not (has_only_nulls or _NO_ROWS.fullmatch(status) or _FRAMING.fullmatch(status))
