"""Decodes Redis's protocol: RESP2, RESP3 and inline commands."""

from __future__ import annotations

import re
from collections import deque
from typing import Final, NamedTuple

from cluster.net.decoding.model import Outcome, Reporter, Request, check_backlog
from cluster.net.decoding.redis_commands import describe_command, format_arguments
from cluster.net.decoding.stream import Reading, Stream
from cluster.net.decoding.values import format_value, is_secret_name

# Other text protocols look like inline commands, so a connection must start with one that scripts usually send first.
FIRST_INLINE_COMMAND: Final = re.compile(rb"(?i)(?:ping|auth|hello|info|select|multi|[gs]et|del|incr|[lr]push)\s")

_ITEMS_MAX = 16  # more do not fit in a request's text
_STRINGS, _ERRORS, _LINES = b"$=!", b"-!", b"+-:,(#_"
_ITEMS_PER_ENTRY = {b"*": 1, b"~": 1, b">": 1, b"%": 2, b"|": 2}
_INLINE_WORD = re.compile(rb""""((?>[^"\\]|\\.)*+)"|'([^']*)'|(\S+)""")
_QUOTED_ARGUMENTS = re.compile(rb"(?s)(?<!\w)['`].*")  # an error can repeat a password
_SUBSCRIPTION = re.compile(rb"[ps]?(?:un)?subscribe")
_ROUTINE = ("AUTH", "CLIENT", "COMMAND", "HELLO", "INFO", "PING", "QUIT", "READONLY", "SELECT")
_FRAMING = ("DISCARD", "MULTI", "UNWATCH", "WATCH")
_BLOCKING = re.compile(r"B[LRZ]M?(?:POP|MOVE)\w*|XREAD\w*|WAIT\w*")
_UNPAIRED = ("MONITOR", "PSYNC", "SYNC")  # afterwards, the server's data no longer consists of one reply per command


class _Value(NamedTuple):
    """A value with its nesting removed."""

    marker: bytes  # the first byte, which gives the type
    items: list[bytes]  # the first strings and numbers
    total: int
    error: bytes  # the first, since EXEC returns errors among its results


_NIL: Final = _Value(b"+", [b"nil"], 1, b"")


class _Pending(NamedTuple):
    request: Request
    name: bytes  # in lower case
    argument_count: int
    secret_name: str  # a key or field that marks the reply as a secret


class RedisDecoder:
    def __init__(self, reporter: Reporter) -> None:
        self._reporter = reporter
        self._pending = deque[_Pending]()
        self._queued: list[str] | None = None  # the distinct shapes since MULTI
        self._is_subscribed = False  # in RESP2, where a published message looks like a reply
        self._confirmations = 0  # of the oldest pending command, which gets one for each channel

    def read_client(self, stream: Stream) -> Reading[None]:
        while True:
            if (yield from stream.peek()) == b"*":
                _, words, total, _ = yield from _read_value(stream)
            else:
                words = [b"".join(groups) for groups in _INLINE_WORD.findall((yield from stream.read_line()))]
                words, total = words[:_ITEMS_MAX], len(words)
            if words and not self._report_command(words, total):
                return

    def _report_command(self, words: list[bytes], total: int) -> bool:
        """Report a command, and return whether the connection can still be decoded."""
        text, shape = describe_command(words)
        name, *rest = shape.split()
        if name in _UNPAIRED or (name, *rest) == ("CLIENT", "REPLY"):
            return False
        if name == "EXEC" and self._queued:
            text = shape = f"EXEC ({', '.join(self._queued)})"
        if name in ("MULTI", "EXEC", "DISCARD", "RESET"):
            self._queued = [] if name == "MULTI" else None
        elif self._queued is not None and shape not in self._queued and len(self._queued) < _ITEMS_MAX:
            self._queued.append(shape)
        check_backlog(self._pending)
        request = self._reporter.report_request(
            f"{text} …" if total > len(words) else text,
            shape,
            is_routine=name in _ROUTINE,
            is_framing=name in _FRAMING or self._queued is not None,  # a queued command runs only with its `EXEC`
            blocks="yes" if _BLOCKING.fullmatch(name) else "no",
        )
        secret_name = "secret" if name == "ACL" else next(filter(is_secret_name, request.text.split()), "")
        self._pending.append(_Pending(request, name.lower().encode(), total - 1, secret_name))
        return True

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
            if is_confirmation:
                self._is_subscribed = value.items[-1] != b"0"
            elif kind not in (b"message", b"pmessage", b"smessage"):
                return False
        elif value.marker != b">":
            return False
        if is_awaited:
            self._reporter.begin_response(self._pending[0].request)
            self._confirmations += 1
            if self._confirmations >= self._pending[0].argument_count:
                self._end_response(_Value(b"+", [b"OK"], 1, b""))
        return True

    def _end_response(self, value: _Value) -> None:
        request, name, _, secret_name = self._pending.popleft()
        self._confirmations = 0
        self._is_subscribed &= name != b"reset"
        if value.error:
            result = format_value(_QUOTED_ARGUMENTS.sub("…".encode(), value.error))
            status = result.partition(" ")[0]
        elif value.marker == b"+":
            result = status = format_value(value.items[0])
        else:
            is_count = value.marker == b":"
            result, status = ", ".join(format_arguments(value.items, "" if is_count else secret_name)), "<value>"
            if value.marker in _ITEMS_PER_ENTRY:
                result = f"[{result}{', …' * (value.total > len(value.items))}]"
        self._reporter.end_response(request, result, status, _classify_reply(name, value))


def _classify_reply(command: bytes, value: _Value) -> Outcome:
    is_aborted = command == b"exec" and value == _NIL  # a watched key has changed
    if value.error or is_aborted:
        return "refused"
    return "empty" if value.items.count(b"nil") == value.total else "ok"


def _read_value(stream: Stream) -> Reading[_Value]:
    first = yield from stream.peek()
    items: list[bytes] = []
    remaining, total, error = 1, 0, b""
    while remaining:
        line = yield from stream.read_line()
        marker, item = line[:1], line[1:]
        remaining -= 1
        if marker == b"_" or (marker in (b"$", b"*") and item == b"-1"):
            if marker == first and not remaining and not total:
                return _NIL
            item = b"nil"
        elif marker in _ITEMS_PER_ENTRY:
            if not item.isdigit() or (marker == b"|" and first != b"|"):
                raise ValueError("streamed value or nested attribute")  # Redis sends neither
            remaining += int(item) * _ITEMS_PER_ENTRY[marker]
            continue
        elif line[0] in _STRINGS:
            item = (yield from stream.read_terminated(int(item))).removeprefix(b"txt:" * (marker == b"="))
        elif line[0] not in _LINES:
            raise ValueError("unknown type")
        if marker in _ERRORS:
            error = error or item
        total += 1
        if len(items) < _ITEMS_MAX:
            items.append(item)
    return _Value(first, items, total, error)
