"""Decodes Redis's protocol: RESP2, RESP3 and inline commands."""

import re
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from cluster.user_systems.decoding.model import (
    PENDING_MAX,
    TEXT_CHARS_MAX,
    Description,
    Outcome,
    Reporter,
    Request,
    Settlement,
    add_operation,
    check_backlog,
)
from cluster.user_systems.decoding.redis_access import find_access
from cluster.user_systems.decoding.redis_commands import describe_command, format_arguments
from cluster.user_systems.decoding.redis_fates import RedisFates
from cluster.user_systems.decoding.stream import Reading, Stream
from cluster.user_systems.decoding.values import format_value, is_secret_name, is_whole, remove_ids

# Other text protocols look like inline commands, so a connection must start with one that scripts usually send first.
FIRST_INLINE_COMMAND: Final = re.compile(rb"(?i)(?:ping|auth|hello|info|select|multi|[gs]et|del|incr|[lr]push)\s")

_KEPT_BYTES_MAX = 3 * TEXT_CHARS_MAX  # binary values and timestamps take less room in the text
_SHAPES_MAX = 16  # in the shape of `EXEC`
_ITEMS_MIN = 16  # are kept however long they are, because formatting shortens them
_STRINGS, _ERRORS, _LINES = b"$=!", b"-!", b"+-:,(#_"
_ITEMS_PER_ENTRY = {b"*": 1, b"~": 1, b">": 1, b"%": 2, b"|": 2}
_INLINE_WORD = re.compile(rb""""((?>[^"\\]|\\.)*+)"|'([^']*)'|(\S+)""")
_QUOTED_ARGUMENTS = re.compile(rb"(?s)(?<!\w)['`].*")  # an error can repeat a password
_SUBSCRIPTION = re.compile(rb"[ps]?(?:un)?subscribe")
_ROUTINE = ("AUTH", "CLIENT", "COMMAND", "HELLO", "INFO", "PING", "QUIT", "READONLY", "SELECT")
# Clients send these to find a server, to test a connection, or to prepare for the application's commands.
_HOUSEKEEPING = re.compile(r"ASKING|CLUSTER|CONFIG|ECHO|READWRITE|RESET|ROLE|SENTINEL|TIME|[PS]?(?:UN)?SUBSCRIBE")
_PREPARATIONS = ("FUNCTION LIST", "FUNCTION LOAD", "SCRIPT EXISTS", "SCRIPT LOAD")
_FRAMING = ("DISCARD", "MULTI", "UNWATCH", "WATCH")
_BLOCKING = re.compile(r"B[LRZ]M?(?:POP|MOVE)\w*|XREAD\w*|WAIT\w*")
_RETURNING_WRITE = re.compile(r"GET|POP|MOVE")  # the other writes return a count or a status
# In their shapes, a script or a subcommand follows the name.
_TWO_WORD_NAME = re.compile(
    r"EVAL\w*|FCALL\w*|ACL|CLUSTER|CONFIG|DEBUG|FUNCTION|MEMORY|OBJECT|PUBSUB|SCRIPT|SENTINEL|SLOWLOG|XGROUP|XINFO"
)
_UNPAIRED = ("MONITOR", "PSYNC", "SYNC")  # afterwards, the server's data no longer consists of one reply per command
# A script can return any text as a status or an error, so only the server's own words count as a status there.
_SERVER_STATUS = re.compile(
    r"OK|QUEUED|nil|ERR|WRONGTYPE|NO(?:SCRIPT|AUTH|PERM)|EXECABORT|BUSY|LOADING|OOM|READONLY|MOVED"
)
_ERROR_CODE_BYTES_MAX = 16
# A script's source is not shown. It can hold a value in a string, other than a command's name or option.
_SCRIPT_VALUE = re.compile(rb"""["'][^"'\s,()]*[\d:]""")


def is_blocking(shape: str) -> bool:
    """Return whether a command, or a request of this shape, can wait for data."""
    return bool(_BLOCKING.fullmatch(shape.partition(" ")[0]))


class _Value(NamedTuple):
    """A value with its nesting removed."""

    marker: bytes  # the first byte, which gives the type
    items: list[bytes]  # the first strings and numbers
    total: int
    error: bytes  # the first, since EXEC returns errors among its results
    error_codes: Mapping[int, bytes] = {}  # of the results of EXEC, by index


_NIL: Final = _Value(b"+", [b"nil"], 1, b"")


class _Pending(NamedTuple):
    request: Request
    name: bytes  # in lower case
    argument_count: int
    secret_name: str  # a key or field that marks the reply as a secret


class RedisDecoder:
    def __init__(self, reporter: Reporter) -> None:
        self._reporter = reporter
        self.fates = RedisFates(reporter)
        self._pending = deque[_Pending]()
        self._queued: list[str] | None = None  # the distinct shapes since MULTI
        self._queued_14: list[str] = []
        self._queued_coarse: list[str] = []
        self._queued_secret_name = ""  # of a command since MULTI that returns stored data
        # In RESP2, a published message looks like a reply. Redis counts the shard channels apart from the others.
        self._has_channels = False
        self._has_shard_channels = False
        self._confirmations = 0  # of the oldest pending command, which gets one for each channel

    @property
    def _is_subscribed(self) -> bool:
        return self._has_channels or self._has_shard_channels

    def predict_end(self) -> list[Settlement]:
        return self.fates.predict_end((each.request, each.name) for each in self._pending)

    def read_client(self, stream: Stream) -> Reading[None]:
        while True:
            if (yield from stream.peek()) == b"*":
                _, words, total, *_ = yield from _read_value(stream)
            else:
                words = [b"".join(groups) for groups in _INLINE_WORD.findall((yield from stream.read_line()))]
                total = len(words)
                del words[TEXT_CHARS_MAX // 2 :]  # each takes at least a character and a space
            if words and not self._report_command(words, total):
                return

    def _report_command(self, words: list[bytes], total: int) -> bool:
        """Report a command, and return whether the connection can still be decoded."""
        command = describe_command(words)
        text = command.text
        shape = add_operation(command.shape, command.operation)
        shape_14 = add_operation(command.shape_14, command.operation)
        coarse_shape = command.coarse_shape
        name, *rest = command.shape.split()
        if name in _UNPAIRED or (name, *rest) == ("CLIENT", "REPLY"):
            return False
        if name == "EXEC" and self._queued:
            text = shape = f"EXEC ({', '.join(self._queued)})"
            shape_14 = f"EXEC ({', '.join(self._queued_14)})"
            coarse_shape = f"EXEC ({', '.join(self._queued_coarse)})"
        executed = (self._queued or []) if name == "EXEC" else [shape]
        if name in ("MULTI", "EXEC", "DISCARD", "RESET"):
            self._queued = [] if name == "MULTI" else None
            self._queued_14 = []
            self._queued_coarse = []
        elif self._queued is not None:
            _add_shape(self._queued, shape)
            _add_shape(self._queued_14, shape_14)
            _add_shape(self._queued_coarse, coarse_shape)
        check_backlog(self._pending)
        subject, item = _find_key(text, name, rest)
        has_script_value = name in ("EVAL", "EVAL_RO") and len(words) > 1 and _SCRIPT_VALUE.search(words[1])
        if total > len(words) or has_script_value:
            text += " …"
        access = find_access(shape)
        description = Description(
            text,
            shape,
            access,
            subject=subject,
            item=item,
            is_whole=is_whole(text),
            shape_14=shape_14,
            coarse_shape=coarse_shape,
            script_hash=command.script_hash,
            operation=command.operation,
            is_housekeeping=all(map(_is_housekeeping, executed)),
        )
        request = self._reporter.report_request(
            description,
            is_routine=name in _ROUTINE and access == "read",
            is_framing=name in _FRAMING or self._queued is not None,  # a queued command runs only with its `EXEC`
            blocks="yes" if is_blocking(name) else "no",
        )
        secret_name = self._track_secret_name(name, text)
        self._pending.append(_Pending(request, name.lower().encode(), total - 1, secret_name))
        return True

    def _track_secret_name(self, name: str, text: str) -> str:
        """Return the word that marks a command's reply as a secret. The reply to a queued one comes with `EXEC`."""
        secret_name = "secret" if name == "ACL" else next(filter(is_secret_name, text.split()), "")
        if name == "EXEC":
            secret_name = secret_name or self._queued_secret_name
        if not self._queued:
            self._queued_secret_name = ""
        elif secret_name and (find_access(name) != "write" or _RETURNING_WRITE.search(name)):
            self._queued_secret_name = secret_name
        return secret_name

    def read_server(self, stream: Stream) -> Reading[None]:
        while True:
            marker = yield from stream.peek()
            if marker not in b">|" and not self._is_subscribed:
                self._reporter.begin_response(self._pending[0].request)
            value = yield from _read_value(stream)
            if marker != b"|" and not self._take_push(value):
                self._end_response(value)

    def _take_push(self, value: _Value) -> bool:
        """Handle a published message or the confirmation of a subscription. Return False for any other value."""
        kind = value.items[0] if value.items else b""
        is_confirmation = bool(_SUBSCRIPTION.fullmatch(kind))
        is_awaited = is_confirmation and bool(self._pending) and self._pending[0].name == kind
        if value.marker == b"*" and (is_awaited or self._is_subscribed):
            if kind in (b"ssubscribe", b"sunsubscribe"):
                self._has_shard_channels = value.items[-1] != b"0"
            elif is_confirmation:
                self._has_channels = value.items[-1] != b"0"
            elif kind not in (b"message", b"pmessage", b"smessage"):
                return False
        elif value.marker != b">":
            return False
        self._reporter.has_pushed |= not is_confirmation
        if is_awaited:
            self._reporter.begin_response(self._pending[0].request)
            self._confirmations += 1
            if self._confirmations >= self._pending[0].argument_count:
                self._end_response(_Value(b"+", [b"OK"], 1, b""))
        return True

    def _end_response(self, value: _Value) -> None:
        request, name, _, secret_name = self._pending.popleft()
        self._confirmations = 0
        if name == b"reset":
            self._has_channels = self._has_shard_channels = False
        if value.error:
            result = format_value(_QUOTED_ARGUMENTS.sub("…".encode(), value.error))
            status = result.partition(" ")[0]
            if value.total > 1 and not result.endswith("…"):
                result += " …"
        elif value.marker == b"+":
            result = status = format_value(value.items[0])
        else:
            is_count = value.marker == b":"
            result, status = ", ".join(format_arguments(value.items, "" if is_count else secret_name)), "<value>"
            if value.marker in _ITEMS_PER_ENTRY:
                result = f"[{result}{', …' * (value.total > len(value.items))}]"
        if name.startswith((b"eval", b"fcall", b"exec")) and not _SERVER_STATUS.fullmatch(status):
            status = "ERR" if value.error else "<value>"
        transaction = self._settle(request, name, value)
        self._reporter.begin_response(request)
        self._reporter.end_response(request, result, status, _classify_reply(name, value), transaction)

    def _settle(self, request: Request, name: bytes, reply: _Value) -> int | None:
        error_code = _find_error_code(reply.error) if reply.marker in _ERRORS else b""
        if name != b"exec":
            return self.fates.handle_reply(request, name, error_code)
        if reply.marker == b"*" and len(reply.error_codes) < PENDING_MAX:
            return self.fates.handle_exec(request, reply.error_codes)
        return self.fates.handle_failed_exec(request, is_discarded=reply is _NIL or error_code == b"EXECABORT")


def _is_housekeeping(shape: str) -> bool:
    if shape in _PREPARATIONS:
        return True
    name = shape.partition(" ")[0]
    return (name in _ROUTINE or bool(_HOUSEKEEPING.fullmatch(name))) and find_access(shape) != "write"


def _add_shape(shapes: list[str], shape: str) -> None:
    if shape not in shapes and len(shapes) < _SHAPES_MAX:
        shapes.append(shape)


def _find_key(text: str, name: str, shape_words: Sequence[str]) -> tuple[str, str]:
    """Return a command's first key without and with its IDs. The latter comes from the text, where it is masked."""
    skipped = 1 if _TWO_WORD_NAME.fullmatch(name) else 0
    subject = " ".join(shape_words[skipped:])
    if subject:
        for word in text.split()[1 + skipped :]:
            if word == subject or remove_ids(word) == subject:
                return subject, word
    return subject, ""


def _find_error_code(error: bytes) -> bytes:
    return error[:_ERROR_CODE_BYTES_MAX].partition(b" ")[0] or b"ERR"


def _classify_reply(command: bytes, value: _Value) -> Outcome:
    is_aborted = command == b"exec" and value == _NIL  # a watched key has changed
    if value.error or is_aborted:
        return "refused"
    return "empty" if value.items.count(b"nil") == value.total else "ok"


@dataclass(slots=True)
class _Items:
    """Collects the fields of a `_Value`."""

    kept: list[bytes] = field(default_factory=list)
    kept_bytes: int = 0
    total: int = 0
    error: bytes = b""
    error_codes: dict[int, bytes] = field(default_factory=dict)

    def add(self, item: bytes) -> None:
        self.total += 1
        if self.total <= _ITEMS_MIN or self.kept_bytes < _KEPT_BYTES_MAX:
            self.kept.append(item)
            self.kept_bytes += len(item) + 1

    def note_error(self, error: bytes, index: int) -> None:
        self.error = self.error or error
        if len(self.error_codes) < PENDING_MAX:
            self.error_codes[index] = _find_error_code(error)


def _read_value(stream: Stream) -> Reading[_Value]:
    first = yield from stream.peek()
    items = _Items()
    remaining = 1
    element_count = elements_left = 0  # of the outermost array
    while remaining:
        line = yield from stream.read_line()
        marker, item = line[:1], line[1:]
        remaining -= 1
        elements_left = min(elements_left, remaining)
        if marker == b"_" or (marker in (b"$", b"*") and item == b"-1"):
            if not element_count:
                return _NIL
            item = b"nil"
        elif marker in _ITEMS_PER_ENTRY:
            if not item.isdigit() or (marker == b"|" and first != b"|"):
                raise ValueError("streamed value or nested attribute")  # Redis sends neither
            remaining += int(item) * _ITEMS_PER_ENTRY[marker]
            if not element_count:
                element_count = elements_left = remaining
            continue
        elif line[0] in _STRINGS:
            item = (yield from stream.read_terminated(int(item))).removeprefix(b"txt:" * (marker == b"="))
        elif line[0] not in _LINES:
            raise ValueError("unknown type")
        if marker in _ERRORS:
            items.note_error(item, index=element_count - elements_left - 1)
        items.add(item)
    return _Value(first, items.kept, items.total, items.error, items.error_codes)
