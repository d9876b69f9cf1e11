"""Decodes HTTP/1.0 and HTTP/1.1. Of the headers, it shows only an operation, an idempotency key and a redirect."""

import re
import zlib
from collections import deque
from itertools import pairwise
from typing import Final, NamedTuple

from cluster.server_file.passwords import MASK
from cluster.user_systems.decoding.http_flags import describe_flags
from cluster.user_systems.decoding.http_operations import ACTION_HEADERS, name_operations
from cluster.user_systems.decoding.model import Description, Outcome, Reporter, Request, add_operation, check_backlog
from cluster.user_systems.decoding.stream import KEPT_BYTES_MAX, Reading, Stream
from cluster.user_systems.decoding.values import (
    format_value,
    is_secret_name,
    is_whole,
    remove_ids,
    remove_ids_undecoded,
)

REQUEST_LINE: Final = re.compile(rb"([A-Z-]{3,20}) (\S+) HTTP/1\.[01]\r?$")
REDIRECTS: Final = (301, 302, 303, 307, 308)  # 304 only says that the caller's copy is current
_ORIGIN = re.compile(rb"^(?:\w+:)?//[^/?#]*")  # its port differs between runs, and it can hold a password
_STATUS_LINE = re.compile(rb"HTTP/1\.[01] (\d{3})\b(.*)")
_KEPT_HEADERS = (
    *(b"content-encoding", b"content-length", b"content-type", b"transfer-encoding"),
    *(b"idempotency-key", b"x-idempotency-key", b"location", b"expect"),
    *ACTION_HEADERS,
)
# In HTML, XML and multipart, secrets are not found.
_SHOWN_TYPE = re.compile(rb"(?i)json|urlencoded|text/plain|msgpack|octet-stream|^$")
_LEFT_OUT = "…"
_SAFE_METHODS = (b"GET", b"HEAD", b"OPTIONS", b"TRACE")
# The plain words also name real resources, as in `/jobs/ready`, so they count only after the usual prefixes.
_HEALTH_CHECK = re.compile(
    r"""(?x) (?:GET|HEAD) \s (?:
        \S* / (?:healthz?|readyz|livez|pingz)
      | (?: \S* / (?:-|_?api|v\d|_?healthz?|_?status|probes?|internal) )? / (?:ready|live|ping)
    ) /?"""
)
_HEALTH_OPERATIONS = ("ping", "health", "__typename")
_EMPTY_BODIES = (b"[]", b"{}", b"null")
_EMPTY_BYTES_MAX = 64  # with white space
_GZIP_OR_ZLIB = 32 + zlib.MAX_WBITS
_LOGIN_PATH = re.compile(r"(?i)log-?in|sign-?in|session")

_Headers = dict[bytes, bytes]


class _Head(NamedTuple):
    method: bytes
    target: bytes
    headers: _Headers  # so far


class HttpDecoder:
    def __init__(self, reporter: Reporter) -> None:
        self._reporter = reporter
        self._pending = deque[tuple[Request, bytes]]()  # with the method
        self._unreported: _Head | None = None  # of the request that is being sent

    def read_client(self, stream: Stream) -> Reading[None]:
        while True:
            if not (line := (yield from stream.read_line())):
                continue  # some clients end a body with an extra line
            if not (start := REQUEST_LINE.match(line)):
                return
            self._unreported = _Head(start[1], start[2], {})
            headers = yield from _read_headers(stream, self._unreported.headers)
            self.report_request((yield from _read_body(stream, headers)) or b"")

    @property
    def awaits_continue(self) -> bool:
        """Whether the client sends the rest of its request only once the server has asked for it."""
        return self._unreported is not None and b"expect" in self._unreported.headers

    def describe_unfinished(self) -> Request | None:
        """Return the request that is being sent, as `report_request` would report it now."""
        return self._build_request(self._unreported, None) if self._unreported else None

    def report_request(self, body: bytes | None = None) -> None:
        """Report the request that is being sent, if any. `body` is None if it is not complete."""
        if self._unreported is None:
            return
        head, self._unreported = self._unreported, None
        check_backlog(self._pending)
        request = self._reporter.report(self._build_request(head, body))
        self._pending.append((request, head.method))

    def _build_request(self, head: _Head, body: bytes | None) -> Request:
        method, target, headers = head
        url = _format_url(target)
        operation = name_operations(target.partition(b"?")[2], body or b"", headers)
        words = [method.decode(), add_operation(url, operation), _format_body(body, headers, url)]
        words += (f"(idempotency key {format_value(key)})" for name, key in headers.items() if b"idempotency" in name)
        path = url.partition("?")[0]
        subject = remove_ids(path)
        shape = f"{words[0]} {subject}"
        coarse_shape = f"{words[0]} {remove_ids_undecoded(path)}" if "%" in path else shape
        text = " ".join(filter(None, words))
        is_routine = bool(_HEALTH_CHECK.fullmatch(shape))
        may_be_long_poll = method == b"GET" and not is_routine
        description = Description(
            text,
            add_operation(shape, operation),
            access="read" if method in _SAFE_METHODS else "write",
            subject=subject,
            item=path if path != subject else "",  # without an ID, it may be a collection
            is_whole=is_whole(text),
            shape_14=add_operation(coarse_shape, operation),
            coarse_shape=coarse_shape,
            operation=operation,
            is_housekeeping=operation in _HEALTH_OPERATIONS,
        )
        return self._reporter.build_request(
            description,
            is_routine=is_routine,
            is_framing=False,
            blocks="maybe" if may_be_long_poll else "no",
            is_to_database=False,
        )

    def read_server(self, stream: Stream) -> Reading[None]:
        while start := _STATUS_LINE.match((yield from stream.read_line())):
            status = int(start[1])
            if status < 200 and status != 101:  # an interim response, such as 100 Continue
                yield from _read_headers(stream, {})
                continue
            if not self._pending:
                self.report_request()  # a server can respond without waiting for its body
            request, method = self._pending.popleft()
            outcome = _classify_status(status)
            self._reporter.begin_response(request, status, outcome)
            headers = yield from _read_headers(stream, {})
            is_tunnel = status == 101 or (method == b"CONNECT" and status < 300)
            has_body = not (is_tunnel or method == b"HEAD" or status in (204, 304))
            body = (yield from _read_body(stream, headers)) if has_body else b""
            if body is None:
                body = yield from stream.read_until_closed()
            shown = _format_body(body, headers, request.shape)
            if shown in ("", _LEFT_OUT):
                shown = f"{format_value(start[2])} {shown}".strip()
            result = f"{status} {shown}"
            if outcome == "ok" and (status == 204 or _is_empty(body, headers)):
                outcome = "empty"
            detail = self._describe_answer(status, headers, body)
            self._reporter.end_response(request, result, str(status), outcome, http_status=status, detail=detail)
            if is_tunnel:
                return

    def _describe_answer(self, status: int, headers: _Headers, body: bytes) -> str:
        if status in REDIRECTS and b"location" in headers:
            path = _ORIGIN.sub(b"", headers[b"location"]).partition(b"?")[0].partition(b"#")[0]
            url = _format_url(path or b"/")
            return f"to {self._reporter.clean_shape(remove_ids(url), url)}"
        return describe_flags(body) if status < 300 else ""


def _classify_status(status: int) -> Outcome:
    if status >= 500:
        return "failed"
    return "refused" if status >= 400 else "ok"


def _is_empty(body: bytes, headers: _Headers) -> bool:
    if headers.get(b"content-encoding", b"").lower() in (b"gzip", b"x-gzip", b"deflate"):
        try:
            body = zlib.decompressobj(_GZIP_OR_ZLIB).decompress(body, _EMPTY_BYTES_MAX)
        except zlib.error:
            return False
    return body.strip() in _EMPTY_BODIES


def _read_headers(stream: Stream, headers: _Headers) -> Reading[_Headers]:
    """Add each header to `headers` as it arrives, and return them all."""
    while line := (yield from stream.read_line()):
        name, _, value = line.partition(b":")
        if name.lower() in _KEPT_HEADERS:
            headers[name.lower()] = value.strip()
    return headers


def _read_body(stream: Stream, headers: _Headers) -> Reading[bytes | None]:
    """Return the start of the body, or None if the headers do not say where it ends."""
    if headers.get(b"transfer-encoding", b"").lower().endswith(b"chunked"):
        body = b""
        while size := int((yield from stream.read_line()).partition(b";")[0], 16):
            body += (yield from stream.read_terminated(size))[: KEPT_BYTES_MAX - len(body)]
        yield from _read_headers(stream, {})  # the trailers
        return body
    if b"content-length" in headers:
        return (yield from stream.read(int(headers[b"content-length"])))
    return None


def _format_url(target: bytes) -> str:
    """Format a URL, and mask what follows a segment such as `/reset-password/`, unless it is a plain word."""
    path, mark, query = target.partition(b"?")
    segments = [
        MASK if is_secret_name(previous) and not _is_plain_word(segment) else segment
        for previous, segment in pairwise(["", *format_value(path).split("/")])
    ]
    # In a URL, `key` is usually an API key, and `code` is OAuth's.
    query = re.sub(rb"(?<![^&])(key|code)=[^&]*", rb"\1=" + MASK.encode(), query)
    return "/".join(segments) + format_value(mark + query)


def _is_plain_word(segment: str) -> bool:
    return "%" not in segment and remove_ids(segment) == segment


def _format_body(body: bytes | None, headers: _Headers, url: str) -> str:
    if body == b"":
        return ""
    if body is None or not _SHOWN_TYPE.search(headers.get(b"content-type", b"")):
        return _LEFT_OUT
    # A body without field names can be a bare token or password, and then only the URL shows it.
    has_fields = re.match(rb"[\s\[]*\{|[\w%.\[\]-]+=[^=\s]", body)
    is_bare_secret = not has_fields and (is_secret_name(url) or _LOGIN_PATH.search(url))
    return MASK if is_bare_secret else format_value(body)
