"""Records the requests of an application, and finds those at which a fault is aimed, in real and in virtual time.

An *aimed* fault, such as `crash api after "COMMIT"`, waits until one of its targets sends a request that matches its
pattern. It then strikes that target alone, once, before the target can read the response. A pause begins at once. The
other faults wait until the response arrives, so the request has taken effect.

A pattern matches if it occurs in the shapes (see `cluster.net.decoding`) of one write. Case, spacing and quotes do not
matter, a number or a placeholder matches any value, and `…` stands for any text.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.commands.normalization import normalize_characters
from cluster.core.types import Micros
from cluster.external.proxy.links import LinkCounters
from cluster.net.decoding.connection import ConnectionDecoder
from cluster.telemetry.traffic import REQUESTS_PER_EVENT_MAX, RequestLoss, RequestRecord, RequestsLogged

_SHAPE_CHARS_MAX: Final = 60  # for each request in a story's line
_COMMITS: Final = ("COMMIT", "END")  # alone, they do not say which transaction they end
_SHAPES_LISTED_MAX: Final = 4
_IGNORED: Final = re.compile(r"""[\s"']+""")
_VALUES: Final = re.compile(r"(?:\$?\b\d+\b|%s|\?)(?:\s*,\s*(?:\$?\d+\b|%s|\?))*")  # a shape has one `?` for a list


class Write(NamedTuple):
    """The requests that a program sent at once. `request` is the ID of the last one, whose outcome is at stake."""

    shapes: tuple[str, ...]
    request: int

    @property
    def label(self) -> str:
        """A short pattern that matches this write."""
        shapes = list(map(_shorten, self.shapes))
        label = "; ".join(shapes if len(shapes) <= 3 else [*shapes[:2], "…", shapes[-1]])
        return label.partition(" #")[0]  # the rest would be a comment in a script

    def matches(self, pattern: str) -> bool:
        text = _simplify("; ".join(self.shapes))
        for part in _simplify(pattern).replace("...", "…").replace(";…;", "…").split("…"):
            if (index := text.find(part)) < 0:
                return False
            text = text[index + len(part) :]
        return True

    def describe_point(self) -> str:
        return f"between sending `{self.label}` and reading the response"


@lru_cache(maxsize=1_024)
def _simplify(text: str) -> str:
    return _IGNORED.sub("", _VALUES.sub("?", normalize_characters(text).casefold()))


def _shorten(shape: str) -> str:
    return shape if len(shape) <= _SHAPE_CHARS_MAX else f"{shape[:_SHAPE_CHARS_MAX].rsplit(' ', 1)[0]} …"


def describe_miss(pattern: str, labels: Iterable[str]) -> str:
    """Explain why an aimed fault never began. `labels` are those of its targets' writes."""
    known = [f"`{label}`" for label in dict.fromkeys(labels)]
    if not known:
        return "its target sent no request that faultline can decode (PostgreSQL, Redis or HTTP/1, without TLS)"
    listed = ", ".join(known[:_SHAPES_LISTED_MAX]) + (", …" if known[_SHAPES_LISTED_MAX:] else "")
    return f"no later request matched `{pattern}`; without their values, its target sent {listed}"


class RequestLog:
    """Collects the records of all connections, if `is_recording`. `keeps_values` and `passwords` are the decoder's."""

    def __init__(self, *, is_recording: bool, keeps_values: bool, passwords: Sequence[str]) -> None:
        self._is_recording = is_recording
        self._keeps_values = keeps_values and is_recording
        self._passwords = passwords
        self._connection_ids = itertools.count(1)
        self.request_ids = itertools.count(1)
        self._changed: dict[int, RequestRecord] = {}

    def open(self, source: str, responses: LinkCounters) -> RequestReader:
        """Follow a new connection. `responses` has the counters of the link back to `source`."""
        decoder = ConnectionDecoder(self._keeps_values, self._passwords)
        return RequestReader(self, decoder, next(self._connection_ids), source, responses)

    def add(self, record: RequestRecord) -> None:
        if self._is_recording:
            self._changed[record.id] = record

    def take(self, now_us: Micros) -> list[RequestsLogged]:
        records, self._changed = tuple(self._changed.values()), {}
        starts = range(0, len(records), REQUESTS_PER_EVENT_MAX)
        return [RequestsLogged(now_us, records[start : start + REQUESTS_PER_EVENT_MAX]) for start in starts]


class RequestReader:
    """Follows one connection at its calling end. It leaves out routine requests, such as `PING`."""

    def __init__(
        self, log: RequestLog, decoder: ConnectionDecoder, connection: int, source: str, responses: LinkCounters
    ) -> None:
        self._log = log
        self._decoder = decoder
        self._connection = connection
        self._source = source
        self._responses = responses
        self._pending: dict[int, RequestRecord] = {}  # by their numbers on the connection
        self._previous_shape = ""
        self._loss: RequestLoss = ""
        self._last_number = -1
        self._doomed: dict[int, Callable[[], bool]] = {}

    def read_sent(self, data: bytes, now_us: Micros) -> Write | None:
        """Return the requests that `data` completes, if any."""
        events = self._decoder.feed_client(data)
        requests = [event.request for event in events if event.kind == "sent" and not event.request.is_routine]
        if not requests:
            return None
        for request in requests:
            record = self._pending[request.number] = RequestRecord(
                next(self._log.request_ids),
                self._connection,
                self._source,
                self._responses.source,
                request.text,
                request.shape,
                now_us,
            )
            self._log.add(record)
        self._last_number = requests[-1].number
        shapes = list(dict.fromkeys(request.shape for request in requests))
        if shapes[-1].startswith("EXEC"):  # its shape lists the commands of its transaction
            shapes = shapes[-1:]
        elif shapes[0].upper().rstrip(";") in _COMMITS and self._previous_shape:
            shapes.insert(0, self._previous_shape)
        self._previous_shape = shapes[-1]
        return Write(tuple(shapes), self._pending[self._last_number].id)

    def lose_response(self, confirm: Callable[[], bool] = lambda: True) -> None:
        """Doom the response to the last write. `confirm` is called when it begins, and can still spare it."""
        self._doomed[self._last_number] = confirm

    def read_received(self, data: bytes, now_us: Micros) -> bool:
        """Return False if `data` begins a doomed response. The caller must then discard it, and reset both ends."""
        events = self._decoder.feed_server(data)
        begun = (event.request.number for event in events if event.request.number in self._doomed)
        is_doomed = not self._loss and any(self._doomed.pop(number)() for number in begun)
        if is_doomed:
            self.close(now_us)
            self._loss = "response"
        # An application that rejects every request has done no work that a check could test.
        self._responses.responses -= any(event.is_error and event.kind == "answered" for event in events)
        for event in events:
            if event.kind == "answered" or (self._loss and event.kind == "responding"):
                self._end(event.request.number, now_us, event.result, event.is_error)
            if event.kind == "answered":
                self._pending.pop(event.request.number, None)
        return not is_doomed

    def close(self, now_us: Micros) -> None:
        """Record that the caller reads no more. A response that still arrives shows what its request has done."""
        if not self._loss:
            self._loss = "connection"
            for number in () if self._decoder.is_opaque else self._pending:
                self._end(number, now_us, "", is_error=False)

    def _end(self, number: int, now_us: Micros, result: str, is_error: bool) -> None:
        if record := self._pending.get(number):
            self._log.add(replace(record, ended_us=now_us, result=result, is_error=is_error, loss=self._loss))
