"""Decodes an application's connections in real time, reports their requests, and starts the aimed faults.

Only the supervisor can signal a process. So the proxy forwards a matching request, reports `FaultTriggered`, and holds
the connection's responses until the supervisor has confirmed the signal.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from cluster.clock.monotonic import now_us
from cluster.commands.targets import CLIENT
from cluster.core.types import SECOND, NodeId
from cluster.external.protocol import control
from cluster.external.proxy.relay import RelayEnd
from cluster.external.proxy.requests import RequestLog, Write, describe_miss
from cluster.external.proxy.server_connection import ServerConnection
from cluster.faults.plan import LinkFault
from cluster.telemetry.bounded import keep_newest
from cluster.telemetry.traffic import ALL_CLIENTS, RequestRecord

REQUESTS_PER_S_MAX: Final = 1_000  # about 300 kB of a recording
SHAPE_REQUESTS_PER_S_MAX: Final = 200  # so that a polling loop leaves room for the other requests
_KNOWN_WRITES_MAX: Final = 100  # of each node
_UNANSWERED_MAX: Final = 10_000


class RequestTap:
    """The state that all decoded connections share. `send` passes a report to the supervisor.

    Attributes:
        logs_clients: Whether to report the requests of outside callers. Before and after the work, those are the setup
            steps and the checks.
    """

    def __init__(
        self, send: Callable[[control.FromRouter], None], *, keeps_values: bool, passwords: Sequence[str]
    ) -> None:
        self.log = RequestLog(is_recording=True, keeps_values=keeps_values, passwords=passwords)
        self.logs_clients = False
        self._send = send
        self._armed: list[control.ArmFault] = []
        self._held: dict[int, DecodedConnection] = {}  # by the ID of the `ArmFault`
        self._writes = defaultdict[NodeId, Counter[Write]](Counter)
        self._newest_id = 0
        self._admitted: dict[int, None] = {}  # the IDs of the reported requests, whose outcomes must follow
        self._second = 0
        self._reported = Counter[str]()  # in this second, by shape

    def handle_control(self, message: control.ToRouter) -> None:
        match message:
            case control.ArmFault():
                self._armed.append(message)
                self._send(control.Response(message.request_id))
            case control.DisarmFaults():
                self._disarm()
            case control.ReleaseResponses():
                self._release(message)

    def _disarm(self) -> None:
        for fault in self._armed:
            writes = sum((self._writes[node] for node in fault.targets), Counter[Write]())
            reason = describe_miss(fault.pattern, (write.label for write, _ in writes.most_common()))
            advice = "" if writes else "; only those to a {PORT.proxy} port count"
            self._send(control.FaultMissed(fault.request_id, reason + advice))
        self._armed.clear()

    def _release(self, message: control.ReleaseResponses) -> None:
        connection = self._held.pop(message.request_id)
        if message.is_caller_dead:  # the proxy cannot distinguish that from a half-close
            connection.reader.close(now_us())
        connection.hold_responses(-1)

    def handle_write(self, connection: DecodedConnection, write: Write) -> None:
        node = connection.forward.counters.source
        known, key = self._writes[node], Write(write.shapes, 0)
        if key in known or len(known) < _KNOWN_WRITES_MAX:
            known[key] += 1
        fault = next((each for each in self._armed if node in each.targets and write.matches(each.pattern)), None)
        if fault is None:
            return
        self.report(has_struck=True)
        trigger = partial(self._trigger, fault, connection, write)
        if fault.verb == "lose-response":
            connection.reader.lose_response(trigger)
        elif fault.verb == "crash":  # it waits for the response too, or else a blocking `BRPOP` would not take a job
            connection.on_response = trigger
        else:
            trigger()

    def _trigger(self, fault: control.ArmFault, connection: DecodedConnection, write: Write) -> bool:
        """Return False if the fault was cancelled, or has struck at another request meanwhile."""
        if fault not in self._armed:
            return False
        self._armed.remove(fault)
        if fault.verb != "lose-response":
            self._held[fault.request_id] = connection
            connection.hold_responses(1)
        node = connection.forward.counters.source
        self._send(control.FaultTriggered(fault.request_id, node, write.describe_point(), write.request))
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
                    if record.ended_us and not record.loss:  # the result of a lost response can come later
                        del self._admitted[record.id]
                else:
                    skipped += is_new
            if records or skipped:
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
        self.reader = tap.log.open(ALL_CLIENTS if source == CLIENT else source, self.backward.counters)
        self._tap = tap
        self._holds = 0
        self.on_response: Callable[[], object] | None = None  # called once, before the target's next data is relayed

    def hold_responses(self, change: int) -> None:
        self._holds += change
        if not self._is_closed:
            self.apply_faults()

    def _find_fault(self, end: RelayEnd) -> LinkFault:
        fault = super()._find_fault(end)
        return replace(fault, cut=True) if self._holds and end is self.target_end else fault

    def on_data(self, end: RelayEnd, data: bytes) -> None:
        if end is self.caller_end and (write := self.reader.read_sent(data, self.now_us())):
            self._tap.handle_write(self, write)
        elif end is self.target_end and (on_response := self.on_response):
            self.on_response = None
            on_response()
        super().on_data(end, data)

    def deliver(self, end: RelayEnd, data: bytes) -> None:
        if end is self.caller_end and not self.reader.read_received(data, self.now_us()):
            self.reset()
        else:
            super().deliver(end, data)

    def propagate_close(self, end: RelayEnd) -> None:
        if end is self.caller_end and not self.target_end.has_failed:
            self.reader.read_received(b"", self.now_us())
        super().propagate_close(end)

    def on_closed(self) -> None:
        self.reader.close(self.now_us())
        super().on_closed()
