"""Decodes an application's connections in real time, reports their requests, and starts the aimed faults.

Only the supervisor can signal a process. So the proxy forwards a matching request, reports `FaultTriggered`, and holds
the connection's responses until the supervisor has confirmed the signal. For a `delay-response`, it holds them until
the supervisor ends that fault.

A drill's bad release fails some HTTP requests. The proxy answers those itself, and the server never receives them.
"""

import asyncio
from collections import Counter, deque
from collections.abc import Callable, Container, Sequence
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.commands.targets import CLIENT
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.telemetry.event_types.traffic import ALL_CLIENTS
from cluster.telemetry.reducers.bounded import keep_newest
from cluster.user_systems.application.aims import Aim, Aims, Strike
from cluster.user_systems.application.kinds import Route
from cluster.user_systems.application.patterns import Pattern, Write
from cluster.user_systems.application.requests import WITHHOLDING_MAX_US, Exchange, RequestLog
from cluster.user_systems.application.work import WorkTally
from cluster.user_systems.protocol import control
from cluster.user_systems.proxy.relay import RelayEnd
from cluster.user_systems.proxy.server_connection import ServerConnection

REQUESTS_PER_S_MAX: Final = 1_000  # about 300 kB of a recording
SHAPE_REQUESTS_PER_S_MAX: Final = 200  # so that a polling loop leaves room for the other requests
_UNANSWERED_MAX: Final = 10_000
# Some callers close their sending half right after the request, and still wait. To a proxy, that looks like a timeout.
_HALF_CLOSE_US: Final[Micros] = 200 * MS
_SERVER_ERROR: Final = b"HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"


class RequestTap:
    """The state that all decoded connections share. `send` passes a report to the supervisor.

    Attributes:
        logs_clients: Whether to report the requests of outside callers. Before and after the work, those are the setup
            steps and the checks.
        silenced: The `suites`, once a fault has struck. They could send more before the supervisor has killed them.
        failing: The HTTP requests to each server that get a 500.
    """

    def __init__(
        self,
        send: Callable[[control.FromRouter], None],
        tally: WorkTally,
        *,
        keeps_values: bool,
        passwords: Sequence[str],
        suites: Container[NodeId] = (),
    ) -> None:
        self._aims = Aims(tally)
        self.log = RequestLog(tally, self._aims, is_recording=True, keeps_values=keeps_values, passwords=passwords)
        self.logs_clients = False
        self.silenced: Container[NodeId] = ()
        self.failing: dict[NodeId, Pattern] = {}
        self._suites = suites
        self._send = send
        self._held: dict[int, DecodedConnection] = {}  # by the ID of the `ArmFault`
        self._newest_id = 0
        self._admitted: dict[int, None] = {}  # the IDs of the reported requests, whose outcomes must follow
        self._second = 0
        self._reported = Counter[str]()  # in this second, by shape

    def handle_control(self, message: control.ToRouter) -> None:
        match message:
            case control.ArmFault():
                self._aims.arm(Aim(message.request_id, message.verb, message.targets, Pattern.parse(message.pattern)))
                self._send(control.Response(message.request_id))
            case control.DisarmFaults():
                self._disarm()
            case control.ReleaseResponses():
                self._held.pop(message.request_id).release_responses()
            case control.FaultChanged():
                self.silenced = self._suites
                self.log.tally.handle_fault(message.event)
            case control.FailRequests(pattern=""):
                self.failing.pop(message.node, None)
            case control.FailRequests():
                self.failing[message.node] = Pattern(message.pattern)

    def _disarm(self) -> None:
        for aim in list(self._aims.waiting):
            advice = "" if self._aims.has_seen_targets(aim) else "; only those to a {PORT.proxy} port count"
            self._send(control.FaultMissed(aim.id, self._aims.explain_miss(aim) + advice))
            self._aims.disarm(aim)

    def handle_write(self, connection: DecodedConnection, write: Write, exchanges: list[Exchange]) -> None:
        node = connection.forward.counters.source
        if aim := self._aims.find(node, write, exchanges[-1].point):
            if not aim.pattern.judges_response:  # which can match any number of empty polls first
                self.report(has_struck=True)
            inject = partial(self._inject, connection)
            if strike := self._aims.prepare(aim, write, exchanges, inject):
                self._aims.strike(strike, inject)
        self._aims.record(node, write, now_us())

    def _inject(self, connection: DecodedConnection, strike: Strike) -> bool:
        self.report(has_struck=True)
        self._admitted[strike.exchange.id] = None
        self.silenced = self._suites
        if strike.aim.stops_process or strike.aim.delays_response:
            self._held[strike.aim.id] = connection
            connection.hold_responses()
        if strike.aim.delays_response:
            connection.watch_caller(partial(self._send, control.CallerLeft(strike.aim.id)))
        node = connection.forward.counters.source
        self._send(control.FaultTriggered(strike.aim.id, node, strike.write.describe_point(), strike.exchange.id))
        return True

    def report(self, *, has_struck: bool = False) -> None:
        """Report the new records. The rate limit does not apply to the requests that precede a fault."""
        if self._second != now_us() // SECOND:
            self._second = now_us() // SECOND
            self._reported.clear()
            self._admitted = keep_newest(self._admitted, _UNANSWERED_MAX)
        for event in self.log.take(now_us()):
            records, skipped = [], 0
            for record in event.records:
                is_new = record.id > self._newest_id and (self.logs_clients or record.source != ALL_CLIENTS)
                self._newest_id = max(self._newest_id, record.id)
                if record.id in self._admitted or (is_new and (has_struck or self._admit(record))):
                    records.append(record)
                    self._admitted[record.id] = None
                    # A fate, or the result of a lost response, can come later.
                    if record.ended_us and not record.loss and record.fate != "open":
                        del self._admitted[record.id]
                else:
                    skipped += is_new
            if records or skipped or event.undecoded or event.pushed:
                self._send(control.Telemetry(replace(event, records=tuple(records), skipped=skipped)))

    def _admit(self, record: RequestRecord) -> bool:
        total_key = ""  # no shape is empty
        if self._reported[record.shape] >= SHAPE_REQUESTS_PER_S_MAX or self._reported[total_key] >= REQUESTS_PER_S_MAX:
            return False
        self._reported.update((record.shape, total_key))
        return True


class DecodedConnection(ServerConnection):
    """Decodes what the caller sends and receives, so a response that a fault holds or truncates has not arrived."""

    def __init__(self, tap: RequestTap, *arguments: Any, is_identified: bool) -> None:
        super().__init__(*arguments, is_identified=is_identified)
        source = self.forward.counters.source
        route = Route(ALL_CLIENTS if source == CLIENT else source, self.entrance.route.endpoint)
        self._reader = tap.log.open(route, partial(tap.handle_write, self))
        self._tap = tap
        self._holds = 0
        self._withheld = deque[Callable[[], None]]()  # what the caller must not notice before it has its signal
        self._unread = b""  # what has arrived behind a delayed response
        self._unsent = bytearray()  # the start of a request that a fault may yet lose
        self._unsent_timer: asyncio.TimerHandle | None = None
        self._on_caller_left: Callable[[], None] = lambda: None
        self._delayed_us: Micros = 0
        self._is_failing = False  # the proxy answers the present request

    def watch_caller(self, on_left: Callable[[], None]) -> None:
        """Call `on_left` if the caller stops waiting for the response whose delay begins now."""
        self._on_caller_left = on_left
        self._delayed_us = self.now_us()

    def hold_responses(self) -> None:
        self._holds += 1

    def release_responses(self) -> None:
        self._holds -= 1
        if not self._holds:
            self._reader.release(self.now_us())
        while self._withheld and not self._holds and not self._is_closed:
            self._withheld.popleft()()
        if self._unread and not self._is_closed:
            data, self._unread = self._unread, b""
            self.deliver(self.caller_end, data)
        self.pump()

    def _act_on_caller(self, action: Callable[[], None]) -> None:
        if self._holds:
            self._withheld.append(action)
        else:
            action()

    def _write_to_caller(self, data: bytes) -> None:
        if self.caller_end.is_open:
            self.caller_end.write(data)

    def should_read(self, end: RelayEnd) -> bool:
        return super().should_read(end) and not (self._withheld and end is self.target_end)

    def on_data(self, end: RelayEnd, data: bytes) -> None:
        if end is self.target_end:
            super().on_data(end, data)
        elif not self._admit(data):
            self.reset()
        elif self._is_failing or self._matches_failing():
            self._fail_request()
        elif self._reader.is_withholding:
            self._withhold(data)
        else:
            super().on_data(end, self._take_unsent() + data)

    def _matches_failing(self) -> bool:
        pattern = self._tap.failing.get(self.entrance.route.server)
        if pattern is None:
            return False
        request = self._reader.find_http_request()
        return request is not None and pattern.matches(Write.from_requests([request], None))

    def _fail_request(self) -> None:
        """Drop the caller's data. Wait for the end of the request, because closing earlier would reset the caller."""
        self._is_failing = True
        if self._reader.is_request_due:
            super().on_data(self.target_end, _SERVER_ERROR)
            self.target_end.to_opposite.end()
            self.pump()

    def _withhold(self, data: bytes) -> None:
        if not self._unsent:
            loop = asyncio.get_running_loop()
            self._unsent_timer = loop.call_later(WITHHOLDING_MAX_US / SECOND, self._stop_withholding)
        self._unsent += data

    def _stop_withholding(self) -> None:
        if self._reader.stop_withholding(self.now_us()):
            super().on_data(self.caller_end, self._take_unsent())
        else:
            self.reset()

    def _take_unsent(self) -> bytes:
        if self._unsent_timer is not None:
            self._unsent_timer.cancel()
            self._unsent_timer = None
        data = bytes(self._unsent)
        self._unsent.clear()
        return data

    def _admit(self, data: bytes) -> bool:
        """Decode what the caller has sent, and return whether the server may receive it."""
        if self.forward.counters.source in self._tap.silenced:
            return False
        return self._reader.read_sent(data, self.now_us())

    def on_eof(self, end: RelayEnd) -> bool:
        if end is self.caller_end:
            if self._unsent:
                super().on_data(end, self._take_unsent())
            self._reader.stop_sending(self.now_us())
            if self._reader.is_holding and self.now_us() - self._delayed_us >= _HALF_CLOSE_US:
                self._on_caller_left()
        return super().on_eof(end)

    def on_lost(self, end: RelayEnd) -> None:
        self._take_unsent()
        if end is self.caller_end and self._reader.is_holding:
            self._on_caller_left()
        super().on_lost(end)

    def deliver(self, end: RelayEnd, data: bytes) -> None:
        if end is self.target_end:
            super().deliver(end, data)
            return
        if self._reader.is_holding:
            self._unread += data
            return
        is_kept = self._reader.read_received(data, self.now_us())
        if is_kept:
            self._act_on_caller(partial(self._write_to_caller, data))
        if not is_kept or self._reader.must_reset:
            self._act_on_caller(self.reset)
        if self._withheld:
            self.target_end.update_reading()

    def propagate_close(self, end: RelayEnd) -> None:
        if end is self.caller_end:
            if self._reader.is_holding:  # `release_responses` leads here again
                return
            if self.target_end.has_failed:
                self._reader.fail(self.now_us())
            elif not self._reader.read_received(b"", self.now_us()) or self._reader.must_reset:
                self._act_on_caller(self.reset)
                return
            if self._holds:  # likewise
                return
        super().propagate_close(end)

    def reset(self) -> None:
        self._take_unsent()
        self._reader.fail(self.now_us())
        super().reset()

    def on_closed(self) -> None:
        self._reader.close(self.now_us())
        super().on_closed()
