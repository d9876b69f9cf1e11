"""`CallLog`: follows the request records of a live lab, and reports each call once, when it ends.

A caller that gives up leaves its record open, so a call also ends when it has waited for too long.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from cluster.clock.monotonic import now_us
from cluster.core.types import SECOND, Micros
from cluster.telemetry.event_types.requests import RequestRecord, RequestsLogged
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.view import FaultView
from cluster.user_systems.app_cells.labels import name_statement
from cluster.user_systems.application.redirects import is_redirect
from cluster.user_systems.decoding.redis import is_blocking

NO_RESPONSE = "no response"
_HTTP_STATUS = re.compile(r"[1-5][0-9]{2}\b")
_VALUE = re.compile(r"""\d+|"[^"]*"|'[^']*'""")
_STATUS_CHARS_MAX = 40  # the rest of an error often quotes values


class Route(NamedTuple):
    caller: str
    target: str

    def __str__(self) -> str:
        return f"{self.caller} → {self.target}"


class Kind(NamedTuple):
    route: Route
    label: str  # a short form of the shape, such as `INSERT orders`


class Call(NamedTuple):
    """Times are those of the log's clock. A call that is still open has ended when it was sent."""

    kind: Kind
    record: RequestRecord
    sent_s: float
    ended_s: float
    error: str = ""
    has_response: bool = False

    @property
    def route(self) -> Route:
        return self.kind.route

    @property
    def latency_s(self) -> float:
        return self.ended_s - self.sent_s

    @property
    def may_wait(self) -> bool:
        """Whether it waits for work, as `BLPOP` does. Its latency then says nothing about the server."""
        return is_blocking(self.record.shape)

    @property
    def has_written(self) -> bool:
        return self.record.may_write and not self.record.is_empty and not self.error

    @property
    def is_redirect(self) -> bool:
        return self.has_response and is_redirect(self.record)

    @property
    def status(self) -> str:
        """The error without its values, such as "404"."""
        if found := _HTTP_STATUS.match(self.error):
            return found[0]
        return _VALUE.sub("", self.error)[:_STATUS_CHARS_MAX]

    @property
    def is_failure(self) -> bool:
        """Whether it has failed by any standard. A 404 or a duplicate key may be an ordinary result."""
        return not self.has_response or self.status.startswith("5")


class CallLog:
    """The trainee's own requests have no program as their caller, and are left out.

    Attributes:
        pending: The open calls, by their records' IDs.
        unanswered: For each route, the call that first waited too long, unless a response has followed, or its
            caller has exited.
        last_sent_s: When each route last had a new call.
        last_rejected_s: When a connection was last rejected on each route. Such an attempt sends no call.
    """

    def __init__(self, servers: Sequence[ServerInfo], clock: Callable[[], float]) -> None:
        self._tables = {server.node: server.group for server in servers}
        self._clock = clock
        self._newest_id = 0
        self._exited_us: dict[str, Micros] = {}  # by node
        self.pending: dict[int, Call] = {}
        self.unanswered: dict[Route, Call] = {}
        self.last_sent_s: dict[Route, float] = {}
        self.last_rejected_s: dict[Route, float] = {}
        self._blocked_counts: dict[tuple[str, str], int] = {}  # by the nodes of a link

    def count_rejections(self, event: TrafficCounted, faults: Mapping[int, FaultView]) -> None:
        """Note the routes on which the proxy has reset a connection since the previous event."""
        for link in event.links:
            has_blocked = link.dropped > self._blocked_counts.get((link.source, link.target), 0)
            self._blocked_counts[link.source, link.target] = link.dropped
            is_rejecting = link.fault in faults and faults[link.fault].fault.kind == "reject"
            if has_blocked and is_rejecting and link.source in self._tables and link.target in self._tables:
                route = Route(self._tables[link.source], self._tables[link.target])
                self.last_rejected_s[route] = self._convert(event.at_us)

    def add_exit(self, node: str, at_us: Micros) -> None:
        self._exited_us[node] = at_us
        self.unanswered = {route: call for route, call in self.unanswered.items() if self.is_awaited(call)}

    def is_awaited(self, call: Call) -> bool:
        """Return whether the process that sent an open call still runs. The proxy does not notice that it is gone."""
        return call.record.sent_us > self._exited_us.get(call.record.source, 0)

    def add(self, event: RequestsLogged) -> Iterator[Call]:
        """Yield the calls that have ended."""
        newest_id = self._newest_id
        for record in event.records:
            if record.source not in self._tables or record.target not in self._tables:
                continue
            if record.id > newest_id:
                self._begin(record)
            if record.ended_us and record.id in self.pending:
                yield self._end(self.pending.pop(record.id), record)

    def _begin(self, record: RequestRecord) -> None:
        route = Route(self._tables[record.source], self._tables[record.target])
        sent_s = self._convert(record.sent_us)
        self._newest_id = max(self._newest_id, record.id)
        self.last_sent_s[route] = sent_s
        self.pending[record.id] = Call(Kind(route, name_statement(record)), record, sent_s, sent_s)

    def _end(self, call: Call, record: RequestRecord) -> Call:
        call = call._replace(record=record, ended_s=self._convert(record.ended_us))
        if record.loss:
            return call._replace(error="the connection was lost")
        self.unanswered.pop(call.route, None)
        return call._replace(error=record.result if record.is_error else "", has_response=True)

    def _convert(self, at_us: Micros) -> float:
        return self._clock() - (now_us() - at_us) / SECOND

    def expire(self, find_timeout_s: Callable[[Kind], float]) -> Iterator[Call]:
        """End the calls that have waited for longer than their timeouts."""
        now_s = self._clock()
        for call in list(self.pending.values()):
            timeout_s = find_timeout_s(call.kind)
            if now_s - call.sent_s <= timeout_s or call.may_wait:
                continue
            del self.pending[call.record.id]
            if self.is_awaited(call):
                self.unanswered.setdefault(call.route, call)
                yield call._replace(ended_s=now_s, error=f"{NO_RESPONSE} within {timeout_s:.0f} s")
