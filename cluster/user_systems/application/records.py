"""Turns the decoders' events into `RequestRecord`s, and collects those that have changed.

A record is logged when its request is sent, when its response ends, and when its fate is settled. The end of a
connection settles every write, but a response that arrives afterwards can still revise that.
"""

import itertools
from collections.abc import Container, Iterable
from typing import Final

from msgspec.structs import replace

from cluster.core.types import Micros
from cluster.telemetry.event_types.requests import REQUESTS_PER_EVENT_MAX, RequestLoss, RequestRecord, RequestsLogged
from cluster.telemetry.reducers.bounded import keep_newest
from cluster.user_systems.application.kinds import Route
from cluster.user_systems.application.points import NO_POINT, Point
from cluster.user_systems.decoding.model import Request, RequestEvent, Settlement

_ANSWERED_IDS_MAX: Final = 8  # PostgreSQL can confirm a commit in a later packet than the request's own response


class RecordQueue:
    """The changes of all connections since the last `take`. `RequestsLogged` explains the counters."""

    def __init__(self, *, is_recording: bool) -> None:
        self._is_recording = is_recording
        self._changed: dict[int, RequestRecord] = {}
        self._revised: set[int] = set()
        self.ids = itertools.count(1)
        self.undecoded = 0
        self.pushed = 0

    def add(self, record: RequestRecord, *, had_ended: bool = False) -> None:
        if not self._is_recording:
            return
        if had_ended and record.id not in self._changed:
            self._revised.add(record.id)
        self._changed[record.id] = record

    def take(self, now_us: Micros) -> list[RequestsLogged]:
        records = tuple(self._changed.values())
        events = []
        for start in range(0, len(records), REQUESTS_PER_EVENT_MAX):
            batch = records[start : start + REQUESTS_PER_EVENT_MAX]
            revised = tuple(record.id for record in batch if record.id in self._revised)
            events.append(RequestsLogged(now_us, batch, revised=revised))
        if self._is_recording and (self.undecoded or self.pushed):
            events.append(RequestsLogged(now_us, (), undecoded=self.undecoded, pushed=self.pushed))
        self._changed.clear()
        self._revised.clear()
        self.undecoded = self.pushed = 0
        return events


class ConnectionRecords:
    """The records of one connection that can still change, by their requests' numbers."""

    def __init__(self, queue: RecordQueue, connection: int, route: Route) -> None:
        self._queue = queue
        self._connection = connection
        self._route = route
        self._records: dict[int, RequestRecord] = {}
        self._answered_ids: dict[int, int] = {}
        self._transaction = 0  # the ID of the latest

    def begin(self, request: Request, now_us: Micros, *, is_in_transaction: bool, point: Point = NO_POINT) -> int:
        """Record a request, and return its ID."""
        record = RequestRecord(
            id=next(self._queue.ids),
            connection=self._connection,
            source=self._route.source,
            target=self._route.target,
            text=request.text,
            shape=request.shape,
            sent_us=now_us,
            access=request.access,
            subject=request.subject,
            item=request.item,
            transaction=self._transaction if is_in_transaction else 0,
            fate="open" if request.has_fate else "",
            is_text_whole=request.is_whole,
            point_key=point.key,
            occurrence=point.occurrence,
            coarse_shape=request.coarse_shape,
            script_hash=request.script_hash,
            command=request.command,
            operation=request.operation,
        )
        self._records[request.number] = record
        self._queue.add(record)
        return record.id

    def answer(self, event: RequestEvent, loss: RequestLoss, now_us: Micros) -> None:
        """Record the end of a response, or the start of one that is lost."""
        number = event.request.number
        if number not in self._records:
            return
        record = replace(
            self._records[number],
            ended_us=now_us,
            result=event.result,
            is_error=event.is_error,
            http_status=event.http_status,
            loss=loss,
        )
        if event.kind != "answered":
            self._update(number, record)
            return
        if event.transaction == number:
            self._transaction = record.id
        transaction = 0 if event.transaction is None else self._transaction
        record = replace(record, is_result_whole=event.is_whole, is_empty=event.outcome == "empty")
        self._update(number, replace(record, transaction=transaction))
        self._answered_ids[number] = record.id
        if not record.fate:
            del self._records[number]

    def lose(self, number: int, now_us: Micros) -> None:
        """Record that a request's connection has ended before its response."""
        if record := self._records.get(number):
            self._update(number, replace(record, ended_us=now_us, loss="connection"))

    def discard(self, numbers: Container[int], now_us: Micros, *, has_earlier_request: bool) -> None:
        """Record that the requests `numbers` never reached the server, and that the connection has ended.

        That abandons the open transaction, unless an earlier request that is still unanswered may commit it.
        """
        for number, record in self._records.items():
            if number in numbers:
                self._update(number, replace(record, loss="request"))
            if record.fate and (number in numbers or not has_earlier_request):
                self._set_fate(Settlement(number, "abandoned", None), now_us)
        self._records.clear()

    def settle(self, settlements: Iterable[Settlement], now_us: Micros) -> None:
        for settlement in settlements:
            if settlement.number in self._records:
                self._set_fate(settlement, now_us)
                del self._records[settlement.number]
        if len(self._answered_ids) > 2 * _ANSWERED_IDS_MAX:
            self._answered_ids = keep_newest(self._answered_ids, _ANSWERED_IDS_MAX)

    def settle_rest(self, predictions: Iterable[Settlement], now_us: Micros) -> None:
        """Give each remaining write its predicted fate, or else "unknown"."""
        by_number = {each.number: each for each in predictions}
        for number, record in self._records.items():
            settlement = by_number.get(number, Settlement(number, "unknown", None))
            if record.fate not in ("", settlement.fate):
                self._set_fate(settlement, now_us)

    def give_up(self, now_us: Micros) -> None:
        """Record that the connection can no longer be decoded."""
        self.settle_rest((), now_us)
        self._records.clear()

    def _set_fate(self, settlement: Settlement, now_us: Micros) -> None:
        record = self._records[settlement.number]
        settled_by = self._find_id(settlement.settled_by)
        self._update(settlement.number, replace(record, fate=settlement.fate, settled_by=settled_by, settled_us=now_us))

    def _find_id(self, number: int | None) -> int:
        if number is None:
            return 0
        if number in self._records:
            return self._records[number].id
        return self._answered_ids.get(number, 0)

    def _update(self, number: int, record: RequestRecord) -> None:
        self._queue.add(record, had_ended=bool(self._records[number].ended_us))
        self._records[number] = record
