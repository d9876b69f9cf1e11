"""Follows an application's connections at their calling ends: counts each request's result, and records it.

Routine requests, such as `PING`, are only counted. They are never recorded, and no fault is aimed at them.

A server can act on the head of an HTTP request, so it must not receive that of a lost one. But only the whole request
shows whether a `lose-request` strikes it. While such a fault waits, the parts of a request that it may strike are
therefore *withheld* until the request is complete. If the caller waits for the server first, the head alone decides.
"""

import itertools
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from cluster.core.types import MS, Micros
from cluster.telemetry.event_types.requests import RequestLoss, RequestsLogged
from cluster.telemetry.event_types.traffic import ALL_CLIENTS
from cluster.user_systems.application.aims import Aims
from cluster.user_systems.application.interception import Effect, Interception
from cluster.user_systems.application.kinds import Attempt, Route
from cluster.user_systems.application.masked_shapes import ShapeNumbers
from cluster.user_systems.application.patterns import Write
from cluster.user_systems.application.points import (
    NO_POINT,
    NO_REPLIES,
    Point,
    PointCounter,
    compute_key,
    extend_digest,
)
from cluster.user_systems.application.records import ConnectionRecords, RecordQueue
from cluster.user_systems.application.work import WorkTally
from cluster.user_systems.decoding.connection import ConnectionDecoder
from cluster.user_systems.decoding.model import Request, RequestEvent

# A caller that pauses longer within a request may be waiting for an early response. Few timeouts are this short.
WITHHOLDING_MAX_US: Final[Micros] = 250 * MS
_WITHHELD_BYTES_MAX: Final = 512 * 1024  # bounds the memory, and is less than a simulated sender's window
_TRANSACTION_SHAPES_MAX: Final = 200  # each write hashes them all, and only a migration or a bulk load has more


@dataclass(slots=True)
class Exchange:
    """A request whose response has not ended. A fault sets `is_discarded` to keep its write from the server."""

    request: Request
    attempt: Attempt
    id: int  # of its record, or 0
    point: Point = NO_POINT  # of its write
    is_discarded: bool = False
    is_answered_early: bool = False  # before it was complete, so it can no longer be lost
    interception: Interception | None = None
    received_status: RequestEvent | None = None  # of an HTTP response whose body is still to come


# Receives a write and its requests, before the caller can receive a response to them.
WriteHandler = Callable[[Write, list[Exchange]], None]


class RequestLog:
    """Collects the records of all connections, if `is_recording`. `keeps_values` and `passwords` are the decoder's."""

    def __init__(
        self,
        tally: WorkTally,
        aims: Aims | None = None,
        *,
        is_recording: bool,
        keeps_values: bool,
        passwords: Sequence[str],
    ) -> None:
        self.tally = tally
        self.aims = aims or Aims(tally)
        self.queue = RecordQueue(is_recording=is_recording)
        self.points = PointCounter()
        self.shapes = ShapeNumbers()
        self._keeps_values = keeps_values
        self._passwords = passwords
        self._connection_ids = itertools.count(1)

    def open(self, route: Route, on_write: WriteHandler) -> RequestReader:
        """Follow a new connection."""
        decoder = ConnectionDecoder(self._keeps_values, self._passwords)
        return RequestReader(self, decoder, next(self._connection_ids), route, on_write)

    def open_undecoded(self, route: Route) -> RequestReader:
        """Only count the responses on a new connection."""
        decoder = ConnectionDecoder()
        decoder.give_up()
        return RequestReader(self, decoder, 0, route, on_write=lambda *_: None)

    def take(self, now_us: Micros) -> list[RequestsLogged]:
        return self.queue.take(now_us)


class RequestReader:
    """Follows one connection. Data that a fault holds or truncates has not been received.

    Attributes:
        must_reset: Whether the caller of `read_received` must deliver that data, and then reset both ends.
        is_withholding: Whether the caller of `read_sent` must keep that data from the server for now. Once this is
            false again, it must send what it has kept. After `WITHHOLDING_MAX_US`, it must call `stop_withholding`.
    """

    def __init__(
        self, log: RequestLog, decoder: ConnectionDecoder, connection: int, route: Route, on_write: WriteHandler
    ) -> None:
        self._queue = log.queue
        self._tally = log.tally
        self._aims = log.aims
        self._points = log.points
        self._shapes = log.shapes
        self._decoder = decoder
        self._records = ConnectionRecords(log.queue, connection, route)
        self._route = route
        self._on_write = on_write
        self._pending: dict[int, Exchange] = {}  # by their numbers on the connection
        self._last_write: Write | None = None
        self._transaction_shapes: dict[str, None] = {}  # of the latest write, and the earlier ones of its transaction
        self._shapes_14: dict[str, None] = {}  # of the same requests
        self._coarse_shapes: dict[str, None] = {}
        self._replies = NO_REPLIES  # to those requests
        self._has_sent_last = False
        self._loss: RequestLoss = ""
        self._is_counted_as_undecoded = False
        self._is_counted_as_pushed = False
        self._is_counted_as_one_way = False
        self._held: tuple[bytes, Sequence[RequestEvent]] | None = None
        self._unfinished_bytes = 0  # withheld so far
        self._released_number = -1  # of the latest request that is no longer withheld
        self.must_reset = False
        self.is_withholding = False

    def read_sent(self, data: bytes, now_us: Micros) -> bool:
        """Return False if a fault discards `data`. The caller must then reset both ends."""
        self._has_sent_last = True
        events = self._decoder.feed_client(data)
        if self._decoder.is_opaque and not events:
            self._count_one_way(now_us)
        if not self._begin_write(events, now_us):
            return False
        self._end_reading(data, now_us)
        self.is_withholding = not events and self._may_lose_unfinished()  # a complete request must not wait
        self._unfinished_bytes = self._unfinished_bytes + len(data) if self.is_withholding else 0
        if self.is_withholding and (self._decoder.awaits_continue or self._unfinished_bytes > _WITHHELD_BYTES_MAX):
            return self.stop_withholding(now_us)
        return True

    def find_http_request(self) -> Request | None:
        """Return the HTTP request that the caller is sending, or else the latest one that awaits its response."""
        if not self._decoder.is_http:
            return None
        sent = (exchange.request for exchange in reversed(self._pending.values()))
        return self._decoder.describe_unfinished() or next(sent, None)

    @property
    def is_request_due(self) -> bool:
        """Whether the caller has sent all that it will send of its HTTP request, until it gets a response."""
        return self._decoder.describe_unfinished() is None or self._decoder.awaits_continue

    def _may_lose_unfinished(self) -> bool:
        losses = self._aims.list_losses(self._route.source)
        request = self._decoder.describe_unfinished() if losses else None
        if request is None or request.is_routine or request.number == self._released_number:
            return False
        write = Write.from_requests([request], self._last_write)
        return any(aim.pattern.may_match(write) for aim in losses)

    def stop_withholding(self, now_us: Micros) -> bool:
        """Let the head of the withheld request decide. Return False if a fault discards it, as `read_sent` does."""
        self.is_withholding = False
        self._unfinished_bytes = 0
        request = self._decoder.describe_unfinished()
        if request is None:
            return True
        self._released_number = request.number
        request = self._shapes.add_number(request)
        point = self._points.predict(compute_key(*self._tally.name_tables(self._route), [request.shape]))
        aim = self._aims.find(self._route.source, Write.from_requests([request], self._last_write), point)
        if aim is None or not aim.loses_request:
            return True
        return self._begin_write(self._decoder.report_unfinished(), now_us)

    def _begin_write(self, events: Sequence[RequestEvent], now_us: Micros, *, is_answered: bool = False) -> bool:
        """Begin the requests of these "sent" events, and return False if a fault discards them."""
        requests = [self._shapes.add_number(event.request) for event in events]
        point = self._count_point(requests)
        exchanges = []
        for request in requests:
            exchange = self._begin(request, now_us, point)
            exchange.is_answered_early = is_answered
            if not request.is_routine:
                exchanges.append(exchange)
        if exchanges:
            self._last_write = Write.from_requests([each.request for each in exchanges], self._last_write)
            self._on_write(self._last_write, exchanges)
        if any(each.is_discarded for each in exchanges):
            self._discard(requests, now_us)
            return False
        return True

    @property
    def _is_in_transaction(self) -> bool:
        return not self._pending and self._decoder.is_in_transaction

    def _count_point(self, requests: Sequence[Request]) -> Point:
        requests = [request for request in requests if not request.is_routine]
        if not requests or not self._tally.is_counting:
            return NO_POINT
        if not self._is_in_transaction or len(self._coarse_shapes) > _TRANSACTION_SHAPES_MAX:
            self._transaction_shapes = {}
            self._shapes_14 = {}
            self._coarse_shapes = {}
            self._replies = NO_REPLIES
        for request in requests:
            self._transaction_shapes[request.shape] = None
            self._shapes_14[request.shape_14 or request.shape] = None
            self._coarse_shapes[request.coarse_shape or request.shape] = None
        caller, target = self._tally.name_tables(self._route)
        versions = dict.fromkeys(map(tuple, (self._transaction_shapes, self._shapes_14, self._coarse_shapes)))
        point, *earlier = (self._points.count(compute_key(caller, target, each), self._replies) for each in versions)
        return point._replace(earlier=tuple(earlier))

    def _discard(self, requests: Sequence[Request], now_us: Micros) -> None:
        numbers = {request.number for request in requests}
        has_earlier_request = not numbers.issuperset(self._pending)
        self.fail(now_us)
        self._records.discard(numbers, now_us, has_earlier_request=has_earlier_request)

    def _begin(self, request: Request, now_us: Micros, point: Point = NO_POINT) -> Exchange:
        record_id = 0
        if not request.is_routine:
            record_id = self._records.begin(request, now_us, is_in_transaction=self._is_in_transaction, point=point)
        exchange = Exchange(request, self._tally.begin(self._route, request, now_us), record_id, point)
        self._pending[request.number] = exchange
        return exchange

    def read_received(self, data: bytes, now_us: Micros) -> bool:
        """Return False if a fault discards `data`. The caller must then reset both ends. Empty `data` is the end."""
        if data and not self._decoder.knows_protocol:
            self._count_one_way(now_us)
        is_http = self._decoder.is_http  # this data can make it opaque
        events = self._decoder.feed_server(data)
        if is_http and not self._loss:
            # A server can respond as soon as it has a request's head. A fault must be able to strike that response.
            self._begin_write([event for event in events if event.kind == "sent"], now_us, is_answered=True)
            events = [event for event in events if event.kind != "sent"]
        effect = Effect.NONE if self._loss else self._intercept(events)
        if effect is Effect.HOLD:
            self._held = data, events
            return True
        if effect is Effect.DROP:
            self.fail(now_us)
            self._loss = "response"
        self.must_reset = effect is Effect.RESET_AFTER
        self._receive(data, events, now_us)
        return effect is not Effect.DROP

    @property
    def is_holding(self) -> bool:
        """Whether a fault delays the latest received data. Until `release`, deliver none of it, and read no more."""
        return self._held is not None

    def release(self, now_us: Micros) -> None:
        if self._held is None:
            return
        data, events = self._held
        self._held = None
        # What the caller has sent meanwhile can have made the decoder give up.
        known = [event for event in events if event.kind == "sent" or event.request.number in self._pending]
        self._receive(data, known if self._decoder.is_opaque else events, now_us)

    def _receive(self, data: bytes, events: Sequence[RequestEvent], now_us: Micros) -> None:
        for event in events:
            self._handle_response(event, now_us)
        self._records.settle(self._decoder.take_settlements(), now_us)
        self._end_reading(data, now_us)
        if not data:
            self._count_unanswered(now_us)
        elif self._has_sent_last and not any(event.outcome for event in events):
            self._tally.count_reply(self._route, "undecoded" if self._decoder.is_opaque else "handshake", now_us)
        self._has_sent_last = False

    def _end_reading(self, data: bytes, now_us: Micros) -> None:
        if self._decoder.is_opaque:
            self._forget_pending()
            self._records.give_up(now_us)
        elif self._loss:
            self._records.settle_rest(self._decoder.predict_end(), now_us)
        # Before and after the work, the outside callers are the setup steps and the checks.
        if data and (self._tally.is_counting or self._route.source != ALL_CLIENTS):
            self._count_gaps()

    def _count_one_way(self, now_us: Micros) -> None:
        if not self._is_counted_as_one_way:
            self._is_counted_as_one_way = self._tally.is_counting
            self._tally.add_one_way_route(self._route, now_us)

    def _count_gaps(self) -> None:
        if self._decoder.is_opaque and not self._is_counted_as_undecoded:
            self._is_counted_as_undecoded = True
            self._queue.undecoded += 1
        if self._decoder.has_pushed and not self._is_counted_as_pushed:
            self._is_counted_as_pushed = True
            self._queue.pushed += 1

    def _intercept(self, events: Sequence[RequestEvent]) -> Effect:
        """Begin the faults that have waited for these events, up to the first one that affects the data."""
        effect = Effect.NONE
        for event in events:
            if event.kind == "answered" and not event.request.is_routine:
                self._replies = extend_digest(self._replies, [event.result])
            exchange = self._pending.get(event.request.number)
            if exchange is None or exchange.interception is None or effect is not Effect.NONE:
                continue
            interception = exchange.interception
            if not interception.is_due(event, self._replies):
                continue
            exchange.interception = None
            if interception.begin():
                effect = interception.effect
        return effect

    def _handle_response(self, event: RequestEvent, now_us: Micros) -> None:
        if event.kind == "sent":  # a failed login or preparation, or an early response for which nobody waits
            self._begin(self._shapes.add_number(event.request), now_us)
            return
        exchange = self._pending[event.request.number]
        self._tally.respond(exchange.attempt, event, now_us)
        if event.kind == "answered" or self._loss:
            self._records.answer(event, "" if exchange.received_status else self._loss, now_us)
        elif event.status:
            exchange.received_status = event
        if event.kind == "answered":
            del self._pending[event.request.number]

    def stop_sending(self, now_us: Micros) -> None:
        """Record that the caller has closed its socket, or only the sending half. A proxy cannot tell which."""
        if self._decoder.has_unknown_data:
            self._count_one_way(now_us)
        for exchange in self._pending.values():
            self._tally.abandon(exchange.attempt, now_us)

    def close(self, now_us: Micros) -> None:
        """Record that the caller reads no more. A response that still arrives shows what its request has done."""
        self.stop_sending(now_us)
        if not self._loss:
            self._loss = "connection"
            for number, exchange in self._pending.items():
                if exchange.received_status:  # many HTTP callers want no more than that
                    self._records.answer(exchange.received_status, "", now_us)
                else:
                    self._records.lose(number, now_us)
            self._records.settle_rest(self._decoder.predict_end(), now_us)

    def fail(self, now_us: Micros) -> None:
        """Like `close`, for a connection that was reset or has timed out."""
        self._count_unanswered(now_us)
        self.close(now_us)

    def fail_to_connect(self, now_us: Micros) -> None:
        self._tally.fail_to_connect(self._route, now_us)

    def _count_unanswered(self, now_us: Micros) -> None:
        for exchange in self._pending.values():
            self._tally.lose(exchange.attempt, now_us)
            if not self._loss:  # the caller still wanted the rest
                exchange.received_status = None

    def _forget_pending(self) -> None:
        for exchange in self._pending.values():
            self._tally.forget(exchange.attempt)
        self._pending.clear()
