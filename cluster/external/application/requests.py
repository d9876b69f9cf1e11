"""Follows an application's connections at their calling ends: counts each request's result, and records it.

Routine requests, such as `PING`, are only counted. They are never recorded, and no fault is aimed at them.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.types import Micros
from cluster.external.application.kinds import Attempt, Route
from cluster.external.application.patterns import Write
from cluster.external.application.work import WorkTally
from cluster.net.decoding.connection import ConnectionDecoder
from cluster.net.decoding.model import Request, RequestEvent
from cluster.telemetry.traffic import REQUESTS_PER_EVENT_MAX, RequestLoss, RequestRecord, RequestsLogged


class Interception(NamedTuple):
    """A fault that waits for a response. `begin` starts it, and returns False if it no longer applies."""

    begin: Callable[[], bool]
    needs_data: bool
    loses_response: bool

    def is_due(self, event: RequestEvent) -> bool:
        if not self.needs_data:
            return True
        return event.kind == "answered" and event.outcome == "ok" and not event.request.is_framing


@dataclass(slots=True)
class Exchange:
    """A request whose response has not ended."""

    request: Request
    attempt: Attempt
    record: RequestRecord | None
    interception: Interception | None = None

    @property
    def id(self) -> int:
        return self.record.id if self.record else 0


# Receives a write and its requests, before the server can respond to them.
WriteHandler = Callable[[Write, list[Exchange]], None]


class RequestLog:
    """Collects the records of all connections, if `is_recording`. `keeps_values` and `passwords` are the decoder's."""

    def __init__(self, tally: WorkTally, *, is_recording: bool, keeps_values: bool, passwords: Sequence[str]) -> None:
        self.tally = tally
        self._is_recording = is_recording
        self._keeps_values = keeps_values
        self._passwords = passwords
        self._connection_ids = itertools.count(1)
        self.request_ids = itertools.count(1)
        self._changed: dict[int, RequestRecord] = {}

    def open(self, route: Route, on_write: WriteHandler) -> RequestReader:
        """Follow a new connection."""
        decoder = ConnectionDecoder(self._keeps_values, self._passwords)
        return RequestReader(self, decoder, next(self._connection_ids), route, on_write)

    def open_undecoded(self, route: Route) -> RequestReader:
        """Only count the responses on a new connection."""
        decoder = ConnectionDecoder()
        decoder.give_up()
        return RequestReader(self, decoder, 0, route, on_write=lambda *_: None)

    def add(self, record: RequestRecord) -> None:
        if self._is_recording:
            self._changed[record.id] = record

    def take(self, now_us: Micros) -> list[RequestsLogged]:
        records = tuple(self._changed.values())
        self._changed = {}
        starts = range(0, len(records), REQUESTS_PER_EVENT_MAX)
        return [RequestsLogged(now_us, records[start : start + REQUESTS_PER_EVENT_MAX]) for start in starts]


class RequestReader:
    """Follows one connection. Data that a fault holds or truncates has not been received."""

    def __init__(
        self, log: RequestLog, decoder: ConnectionDecoder, connection: int, route: Route, on_write: WriteHandler
    ) -> None:
        self._log = log
        self._tally = log.tally
        self._decoder = decoder
        self._connection = connection
        self._route = route
        self._on_write = on_write
        self._pending: dict[int, Exchange] = {}  # by their numbers on the connection
        self._last_write: Write | None = None
        self._has_sent_last = False
        self._loss: RequestLoss = ""

    def read_sent(self, data: bytes, now_us: Micros) -> None:
        self._has_sent_last = True
        exchanges = []
        for event in self._decoder.feed_client(data):
            exchange = self._begin(event.request, now_us)
            if not event.request.is_routine:
                exchanges.append(exchange)
        if exchanges:
            self._last_write = Write.build([each.request.shape for each in exchanges], self._last_write)
            self._on_write(self._last_write, exchanges)
        if self._decoder.is_opaque:
            self._forget_pending()

    def _begin(self, request: Request, now_us: Micros) -> Exchange:
        route = self._route
        record = None
        if not request.is_routine:
            number = next(self._log.request_ids)
            record = RequestRecord(
                number, self._connection, route.source, route.target, request.text, request.shape, now_us
            )
            self._log.add(record)
        exchange = Exchange(request, self._tally.begin(route, request, now_us), record)
        self._pending[request.number] = exchange
        return exchange

    def read_received(self, data: bytes, now_us: Micros) -> bool:
        """Return False if a fault discards `data`. The caller must then reset both ends. Empty `data` is the end."""
        events = self._decoder.feed_server(data)
        is_lost = not self._loss and self._intercept(events)
        if is_lost:
            self.fail(now_us)
            self._loss = "response"
        for event in events:
            self._handle_response(event, now_us)
        if self._decoder.is_opaque:
            self._forget_pending()
        if not data:
            self._count_unanswered(now_us)
        elif self._has_sent_last and not any(event.outcome for event in events):
            self._tally.count_reply(self._route, "undecoded" if self._decoder.is_opaque else "handshake", now_us)
        self._has_sent_last = False
        return not is_lost

    def _intercept(self, events: Sequence[RequestEvent]) -> bool:
        """Begin the faults that have waited for these events. Return whether the response is lost."""
        for event in events:
            exchange = self._pending.get(event.request.number)
            if exchange is None or exchange.interception is None or not exchange.interception.is_due(event):
                continue
            interception = exchange.interception
            exchange.interception = None
            if interception.begin() and interception.loses_response:
                return True
        return False

    def _handle_response(self, event: RequestEvent, now_us: Micros) -> None:
        if event.kind == "sent":  # the server has rejected a request before it was complete
            self._begin(event.request, now_us)
            return
        exchange = self._pending[event.request.number]
        self._tally.respond(exchange.attempt, event, now_us)
        if event.kind == "answered" or self._loss:
            self._record_end(exchange, now_us, event.result, is_error=event.is_error)
        if event.kind == "answered":
            del self._pending[event.request.number]

    def stop_sending(self, now_us: Micros) -> None:
        """Record that the caller has closed its socket, or only the sending half. A proxy cannot tell which."""
        for exchange in self._pending.values():
            self._tally.abandon(exchange.attempt, now_us)

    def close(self, now_us: Micros) -> None:
        """Record that the caller reads no more. A response that still arrives shows what its request has done."""
        self.stop_sending(now_us)
        if not self._loss:
            self._loss = "connection"
            for exchange in self._pending.values():
                self._record_end(exchange, now_us, "", is_error=False)

    def fail(self, now_us: Micros) -> None:
        """Like `close`, for a connection that was reset or has timed out."""
        self._count_unanswered(now_us)
        self.close(now_us)

    def fail_to_connect(self, now_us: Micros) -> None:
        self._tally.fail_to_connect(self._route, now_us)

    def _count_unanswered(self, now_us: Micros) -> None:
        for exchange in self._pending.values():
            self._tally.lose(exchange.attempt, now_us)

    def _forget_pending(self) -> None:
        for exchange in self._pending.values():
            self._tally.forget(exchange.attempt)
        self._pending.clear()

    def _record_end(self, exchange: Exchange, now_us: Micros, result: str, *, is_error: bool) -> None:
        if exchange.record:
            self._log.add(replace(exchange.record, ended_us=now_us, result=result, is_error=is_error, loss=self._loss))
