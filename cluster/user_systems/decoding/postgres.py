"""Decodes version 3 of PostgreSQL's protocol. The messages of a login are skipped, so they are never shown."""

import re
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from io import BytesIO
from typing import NamedTuple

from cluster.server_file.passwords import MASK
from cluster.text.phrases import format_count
from cluster.user_systems.decoding.model import LOGIN, Description, Outcome, Reporter, Settlement, check_backlog
from cluster.user_systems.decoding.postgres_fates import PostgresFates, Progress
from cluster.user_systems.decoding.postgres_functions import describe_function_call
from cluster.user_systems.decoding.postgres_types import convert_to_text, decode_bytea
from cluster.user_systems.decoding.sql import describe_statement
from cluster.user_systems.decoding.sql_steps import NAME_BYTES_MAX, Step
from cluster.user_systems.decoding.stream import Reading, Stream
from cluster.user_systems.decoding.values import VALUE_CHARS_MAX, format_value, qualify_column, shorten

_Columns = list[tuple[str, int]]  # each name and type

_ENCRYPTION_REQUESTS = (80877103, 80877104)  # SSL and GSS
_CANCEL_REQUEST = 80877102
_CLIENT_MESSAGES, _SERVER_MESSAGES = b"BCDEFHPQSXcdfp", b"123ACDEGHIKNRSTVWZcdnstv"
_OUTCOME_MESSAGES = b"CDEHIVs"
_CONSTRAINT_VIOLATIONS = "23"  # a class of SQLSTATE codes
_CONNECTION_EXCEPTIONS = b"08"  # another class
_NAMES_MAX = 1024  # of statements, and of portals; pgx, with the largest cache of the usual drivers, prepares 512
_TYPES_MAX = 256  # of one statement; enough for the `WHERE` after every column of a wide table
_COLUMNS_MAX = 6  # of the first row, which is the only one shown
_ROUTINE = re.compile(r"(?i)(?:set|show|reset|discard|deallocate)\s[^;]*|select\s\?|;")
_FRAMING = re.compile(r"(?i)(?:begin|start|commit|end|rollback|abort|savepoint|release)\b[^;]*")
_COMMIT = re.compile(r"(?i)(?:commit|end)\b[^;]*")
_NO_ROWS = re.compile(r"(?:SELECT|FETCH|MOVE|COPY|UPDATE|DELETE|MERGE|INSERT\s0)\s0")


class _Message(BytesIO):
    """The start of a message's body. Past its end, numbers are 0 and strings are empty."""

    def read_int(self, size: int) -> int:
        return int.from_bytes(self.read(size), signed=size == 4)

    def read_string(self) -> bytes:
        text = self.getvalue()[self.tell() :].partition(b"\0")[0]
        self.read(len(text) + 1)
        return text

    def read_sql(self) -> tuple[str, bool]:
        """Return a query, and whether it lacks its end."""
        is_cut = self.getvalue().find(b"\0", self.tell()) < 0
        return self.read_string().decode(errors="replace"), is_cut

    def read_ints(self, size: int) -> list[int]:
        data = self.read(size * self.read_int(2))
        return [int.from_bytes(data[at : at + size]) for at in range(0, len(data), size)][:_TYPES_MAX]

    def read_values(self, formats: Sequence[int], types: Sequence[int]) -> list[bytes | None]:
        values: list[bytes | None] = []
        for index in range(self.read_int(2)):
            if len(header := self.read(4)) < 4:
                break
            value = None if header == b"\xff\xff\xff\xff" else self.read(int.from_bytes(header))
            if value is not None and len(value) < int.from_bytes(header):
                value += "…".encode()
            if value is not None and formats and formats[min(index, len(formats) - 1)]:
                value = convert_to_text(value, types[index] if index < len(types) else 0)
            values.append(value)
        return values


@dataclass(slots=True)
class _Statement:
    sql: str
    is_cut: bool
    types: list[int]
    columns: _Columns = field(default_factory=list)


class _Awaited(NamedTuple):
    """A statement that the server has yet to parse or describe. `batch` counts the Syncs before it."""

    statement: _Statement
    batch: int


@dataclass(slots=True)
class _Portal:
    description: Description
    steps: tuple[Step, ...]
    columns: _Columns = field(default_factory=list)  # shared with the statement, since drivers ask for them only once
    formats: list[int] = field(default_factory=list)
    has_run: bool = False


@dataclass(slots=True, kw_only=True)
class _Execution(Progress):
    portal: _Portal
    is_simple: bool
    row_count: int = 0  # in all of its statements
    row: str = ""
    status: str = ""
    result: str = ""
    outcome: Outcome = "empty"


class PostgresDecoder:
    def __init__(self, reporter: Reporter) -> None:
        self._reporter = reporter
        self.fates = PostgresFates(reporter)
        self._statements: dict[bytes, _Statement] = {}
        self._portals: dict[bytes, _Portal] = {}
        self._pending = deque[_Execution | None]()  # None is a Sync or the login, which ReadyForQuery answers
        self._sent_syncs = 0
        self._answered_syncs = 0
        self._describing = deque[_Awaited](maxlen=_NAMES_MAX)
        self._described: _Statement | None = None  # if the previous message had its parameter types
        self._parsing = deque[_Awaited](maxlen=_NAMES_MAX)  # until the server has accepted them
        self._is_logged_in = False

    def predict_end(self) -> list[Settlement]:
        return self.fates.predict_end(self._pending)

    def read_client(self, stream: Stream) -> Reading[None]:
        while True:
            header = _Message((yield from stream.read(8)))
            size, version = header.read_int(4), header.read_int(4)
            if version not in _ENCRYPTION_REQUESTS:
                break
        if version == _CANCEL_REQUEST:  # it has no response, and hides no request
            yield from stream.read(size - 8)
            yield from stream.peek()
        if version >> 16 != 3:
            return
        self._add_sync()
        yield from stream.read(size - 8)
        while True:
            self._handle_client(*(yield from _read_message(stream, _CLIENT_MESSAGES)))
            check_backlog(self._pending)

    def _handle_client(self, kind: bytes, message: _Message) -> None:
        match kind:
            case b"Q":
                sql, is_cut = message.read_sql()
                self._execute(_Portal(*describe_statement(sql, is_cut=is_cut)), is_simple=True)
                self._add_sync()
            case b"P":
                name = message.read_string()
                statement = _Statement(*message.read_sql(), types=message.read_ints(4))
                _remember(self._statements, name, statement)
                self._parsing.append(_Awaited(statement, self._sent_syncs))
            case b"B":
                self._bind(message)
            case b"C":
                table = self._statements if message.read(1) == b"S" else self._portals
                table.pop(message.read_string()[:NAME_BYTES_MAX], None)
            case b"D" if message.read(1) == b"S":
                self._describing.append(_Awaited(self._find_statement(message.read_string()), self._sent_syncs))
            case b"E":
                portal = self._portals.get(message.read_string()[:NAME_BYTES_MAX])
                # SQL's DECLARE can also create a portal.
                self._execute(portal or _Portal(*describe_statement("FETCH")), is_simple=False)
            case b"F":
                call = describe_function_call(message.read_int(4))
                self._execute(_Portal(call, (Step(call.access),)), is_simple=True)
                self._add_sync()
            case b"S":
                self._add_sync()

    def _add_sync(self) -> None:
        self._pending.append(None)
        self._sent_syncs += 1

    def _is_due(self, awaited: deque[_Awaited]) -> bool:
        """Return whether the oldest statement belongs to the batch that the server is working on."""
        return bool(awaited) and awaited[0].batch <= self._answered_syncs

    def _skip_batch(self, awaited: deque[_Awaited]) -> None:
        """After an error, the server discards everything up to the next Sync."""
        while self._is_due(awaited):
            awaited.popleft()

    def _find_statement(self, name: bytes) -> _Statement:
        # SQL's PREPARE can also create a statement.
        return self._statements.get(name[:NAME_BYTES_MAX]) or _Statement("EXECUTE", is_cut=True, types=[])

    def _bind(self, message: _Message) -> None:
        name = message.read_string()
        statement = self._find_statement(message.read_string())
        parameters = message.read_values(message.read_ints(2), statement.types)
        description, steps = describe_statement(statement.sql, parameters, is_cut=statement.is_cut)
        steps = steps[:1]  # a prepared statement has only one, even if its end is unknown
        _remember(self._portals, name, _Portal(description, steps, statement.columns, message.read_ints(2)))

    def _execute(self, portal: _Portal, is_simple: bool) -> None:
        description = portal.description
        steps = portal.steps
        if portal.has_run:
            description = _describe_resumption(description)
            steps = (Step(description.access),)
        portal.has_run = True
        request = self._reporter.report_request(
            description,
            is_routine=bool(_ROUTINE.fullmatch(portal.description.shape)),
            is_framing=bool(_FRAMING.fullmatch(portal.description.shape)),
        )
        self._pending.append(_Execution(request, steps, portal=portal, is_simple=is_simple))
        for step in steps:
            if step.verb == "deallocate":
                self._statements.pop(step.name.encode(), None)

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
                self._answered_syncs += 1
                self.fates.become_ready(is_idle=message.read(1) == b"I")
            elif kind == b"A":
                self._reporter.has_pushed = True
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
            self._reject(_Portal(Description(LOGIN, LOGIN, "control"), steps=()), message)
        elif self._is_due(self._parsing) and not is_executing:
            statement = self._parsing[0].statement
            self._reject(_Portal(*describe_statement(statement.sql, is_cut=statement.is_cut)), message)
        elif not is_executing:
            self._settle_failure(None, message)
        self._skip_batch(self._parsing)

    def _reject(self, portal: _Portal, message: _Message) -> None:
        request = self._reporter.report_request(portal.description, is_routine=not self._is_logged_in)
        execution = _Execution(request, portal.steps, portal=portal, is_simple=False)
        self._reporter.begin_response_out_of_order(request)
        self._fail(execution, message)
        self._report_result(execution)

    def _fail(self, execution: _Execution, message: _Message) -> None:
        _record_error(execution, message)
        self._settle_failure(execution, message)

    def _settle_failure(self, execution: _Execution | None, error: _Message) -> None:
        fields = _read_fields(error)
        is_fatal = _is_fatal(fields)
        if is_fatal and _is_from_pooler(fields):
            self.fates.lose_server(self._pending)
        self.fates.fail(execution, is_fatal=is_fatal)

    def _track_description(self, kind: bytes, message: _Message) -> None:
        described, self._described = self._described, None
        if kind == b"t" and self._describing:
            self._described = self._describing.popleft().statement
            self._described.types = message.read_ints(4)
        elif kind == b"T":
            columns = [_read_column(message) for _ in range(min(message.read_int(2), _COLUMNS_MAX))]
            if described:
                described.columns[:] = columns
            elif self._pending and self._pending[0]:
                self._pending[0].portal.columns[:] = columns
        elif kind == b"E":
            self._skip_batch(self._describing)

    def _handle_response(self, execution: _Execution, kind: bytes, message: _Message) -> None:
        has_sync = len(self._pending) > 1 and self._pending[1] is None
        if kind in _OUTCOME_MESSAGES:
            self._reporter.begin_response(execution.request)
        if kind == b"G" and has_sync and not execution.is_simple:
            del self._pending[1]  # the server ignores a Sync during COPY FROM STDIN
            self._answered_syncs += 1
        elif kind in b"Dd":
            execution.row_count += 1
            if kind == b"D" and not execution.row:
                execution.row = _format_row(execution, message)
        elif kind == b"V":  # a function's result, which is not shown
            execution.row_count += 1
            _record_success(execution, "OK")
            self.fates.complete(execution, "OK", is_alone=True)
        elif kind in b"CEIs":
            if kind == b"E":
                self._fail(execution, message)
            else:
                tag = format_value(message.read_string()) or ("more rows" if kind == b"s" else "OK")
                _record_success(execution, tag)
                self.fates.complete(execution, tag, is_alone=has_sync)
            # At a Sync, the implicit commit can still fail. A simple query can have further statements.
            if execution.outcome == "failed" or not has_sync:
                self._end_response()

    def _end_response(self) -> None:
        if execution := self._pending.popleft():
            if not execution.status:  # after an error, the server discards everything up to the next Sync
                execution.status = execution.result = "skipped"
                execution.outcome = "refused"
                self.fates.skip(execution)
            self._reporter.begin_response(execution.request)
            self._report_result(execution)

    def _report_result(self, execution: _Execution) -> None:
        request = execution.request
        self._reporter.end_response(
            request, execution.result, execution.status, execution.outcome, execution.transaction
        )
        self.fates.transaction.end_response(request)


def _describe_resumption(first: Description) -> Description:
    """Describe a request for more rows of a portal. A write has already run, but a function runs for each row."""
    shape = f"FETCH more rows of {first.subject or 'a query'}"
    return Description(
        text=shape,
        shape=shape,
        access="call" if first.access == "call" else "read",
        subject=first.subject,
        old_shape=first.old_shape or first.shape,
        is_housekeeping=first.is_housekeeping,
    )


def _read_message(stream: Stream, kinds: bytes) -> Reading[tuple[bytes, _Message]]:
    header = yield from stream.read(5)
    if header[0] not in kinds:
        raise ValueError("unknown message")
    return header[:1], _Message((yield from stream.read(int.from_bytes(header[1:], signed=True) - 4)))


def _remember[T](table: dict[bytes, T], name: bytes, value: T) -> None:
    table.pop(name[:NAME_BYTES_MAX], None)
    table[name[:NAME_BYTES_MAX]] = value
    if len(table) > _NAMES_MAX:
        del table[next(iter(table))]


def _read_column(message: _Message) -> tuple[str, int]:
    name, attributes = message.read_string(), message.read(18)
    return name[:NAME_BYTES_MAX].decode(errors="replace"), int.from_bytes(attributes[6:10])


def _format_row(execution: _Execution, message: _Message) -> str:
    portal = execution.portal
    column_count = int.from_bytes(message.getvalue()[:2])
    values = message.read_values(portal.formats, [oid for _, oid in portal.columns])
    # An expression's column has no telling name, so a lone value also goes by the names in its expression.
    selected = re.match(r"(?i)select\s.*?(?=\sfrom\s|$)", portal.description.text)
    context = selected[0] if selected and len(values) == 1 else ""
    shown = []
    for value, (column, _) in zip(values[:_COLUMNS_MAX], portal.columns, strict=False):
        name = qualify_column(portal.description.subject, column)
        shown.append("NULL" if value is None else format_value(decode_bytea(value), f"{name} {context}"))
    if column_count > len(shown):
        shown.append("…")
    return shorten(", ".join(shown), VALUE_CHARS_MAX)


def _read_fields(error: _Message) -> dict[bytes, bytes]:
    return {each[:1]: each[1:] for each in error.getvalue().split(b"\0")}


def _is_from_pooler(fields: dict[bytes, bytes]) -> bool:
    """PostgreSQL sends the severity as `S`, which may be translated, and as `V`. PgBouncer sends only `S`."""
    return b"V" not in fields


def _read_severity(fields: dict[bytes, bytes]) -> bytes:
    return fields.get(b"V") or fields.get(b"S", b"ERROR")


def _is_fatal(fields: dict[bytes, bytes]) -> bool:
    """Return whether an error ends the connection. An older PgBouncer calls even such a one `ERROR`."""
    if _is_from_pooler(fields) and fields.get(b"C", b"").startswith(_CONNECTION_EXCEPTIONS):
        return True
    return _read_severity(fields) in (b"FATAL", b"PANIC")


def _record_error(execution: _Execution, message: _Message) -> None:
    fields = _read_fields(message)
    severity = format_value(_read_severity(fields))
    text = format_value(fields.get(b"M", b""))
    code = format_value(fields.get(b"C", b""))
    # The message can quote the masked value, except that a violated constraint's message has only names.
    has_secret = MASK in execution.request.text or MASK in execution.portal.description.text
    if has_secret and not code.startswith(_CONSTRAINT_VIOLATIONS):
        text = re.sub(r'".*', MASK, text)
    execution.status = f"{severity} {code}"
    execution.result = f"{severity}: {text}"
    if execution.row_count:
        execution.result += " …"
    execution.outcome = "failed" if _is_fatal(fields) else "refused"


def _record_success(execution: _Execution, status: str) -> None:
    """Record how a statement ended. A simple query can have several, and is empty only if all of them are."""
    if status == "ROLLBACK" and _COMMIT.fullmatch(execution.request.shape):
        execution.outcome = "refused"
    elif _has_found_data(status, execution.row):
        execution.outcome = "ok"
    if count := re.fullmatch(r"(?:SELECT|FETCH) (\d{1,20})", status):
        status = format_count(int(count[1]), "row")
    execution.status = status
    execution.result = f"{status}: {execution.row}" if execution.row else status
    shown_count = 1 if execution.row else 0
    if execution.row_count > shown_count and not execution.result.endswith("…"):
        execution.result += " …"
    execution.row = ""


def _has_found_data(status: str, first_row: str) -> bool:
    # A function that fetches a job, as in Procrastinate, returns a row of NULLs if there is none.
    has_only_nulls = set(first_row.split(", ")) - {"…"} == {"NULL"}
    return not (has_only_nulls or _NO_ROWS.fullmatch(status) or _FRAMING.fullmatch(status))
