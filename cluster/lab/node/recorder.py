"""Records the debugger's trace on a live node, and sends it to the lab's supervisor process in batches.

The trace has one *report* for each turn, and one for each dropped message. `cluster.telemetry.tracing.turn_reports`
defines their format.

The recorder wraps the replica only while recording is on, so there is no overhead at other times.

Invariant: a turn is reported before its messages are sent, so the report survives a kill right after the send.
"""

import asyncio
from collections.abc import Callable
from typing import Any

from cluster.clock.monotonic import now_us as true_us
from cluster.core.effects import Effect, EmitEvent, FromGossip, FromPeer, ReplicaInput, SendGossip, SendPeer
from cluster.core.raft.ready import Persist, RaftEvent, Tick
from cluster.core.replica import Replica
from cluster.core.types import Micros, NodeId
from cluster.lab.node.transport import Transport
from cluster.net import wire
from cluster.telemetry.tracing.field_changes import FieldTracker, read_fields
from cluster.telemetry.tracing.gossip_trace import GossipTracer
from cluster.telemetry.tracing.input_kinds import START, input_kind
from cluster.telemetry.tracing.turn_reports import (
    SENT_MESSAGES_INDEX,
    LossReport,
    RawTurn,
    capture_turn,
    encode_turn_reports,
)
from cluster.telemetry.tracing.turns import TraceReport, Turn

ReportSink = Callable[[bytes], None]


class NodeTurnRecorder:
    """A proxy for a replica that records each turn and passes batches of encoded reports to `sink`."""

    def __init__(
        self, replica: Replica, transport: Transport, sink: ReportSink, now: Micros, first_turn_kind: str
    ) -> None:
        """Start the trace with a report of the replica's current state.

        Args:
            now: The node's own time, which includes injected skew and drift.
            first_turn_kind: The label of the first report: `START` for a new process, `TRACE_STARTED` for a running
                one.
        """
        self.replica = replica
        self.transport = transport
        self._send_reports = sink
        self._loop = asyncio.get_running_loop()
        self._pending_reports: list[RawTurn | LossReport] = []
        self._fields = read_fields(replica)
        self._field_tracker = FieldTracker()
        self.recent_turns: list[Turn] | None = None  # turns since the last breakpoint check; None without breakpoints
        self._gossip_tracer = GossipTracer(replica, is_new_process=first_turn_kind == START)
        reports = self._gossip_tracer.trace_turn(Tick(), (), now)
        self._add(capture_turn(true_us(), now, first_turn_kind, self._fields, events=reports))

    def __getattr__(self, name: str) -> Any:
        return getattr(self.replica, name)

    def handle(self, input: ReplicaInput, now: Micros) -> list[Effect]:
        """Call `Replica.handle` and record the turn, unless it was a timer tick that changed nothing."""
        at_us = true_us()
        effects = self.replica.handle(input, now)
        fields = read_fields(self.replica)
        # The periodic snapshot repeats unchanged fields too, so that a reader recovers from dropped reports.
        if fields == self._fields and not self._gossip_tracer.is_full_report_due(now):
            if not effects and type(input) is Tick:
                return effects  # a tick that changed nothing
            fields = ()
        else:
            self._fields = fields
        sent = [
            (effect.to, effect.message) for effect in effects if type(effect) is SendPeer or type(effect) is SendGossip
        ]
        writes = [effect.token for effect in effects if type(effect) is Persist]
        events: list[TraceReport] = [
            effect.event for effect in effects if type(effect) is EmitEvent and isinstance(effect.event, RaftEvent)
        ]
        events += self._gossip_tracer.trace_turn(input, effects, now)
        # Each report has both the machine's time and the node's own time.
        self._add(capture_turn(at_us, now, input, fields, sent, writes, events))
        if self.recent_turns is not None:
            self.recent_turns.append(self._build_turn(input, tuple(events)))
        return effects

    def keep_recent_turns(self) -> None:
        """Start collecting turns in `recent_turns`, where `BreakpointInbox` checks them against the breakpoints."""
        self._field_tracker.update(self._fields, 0)
        self.recent_turns = []

    def _build_turn(self, input: ReplicaInput, events: tuple[TraceReport, ...]) -> Turn:
        """Build a `Turn` with only the fields that breakpoints examine. The other fields are 0 or empty."""
        kind = "" if isinstance(input, FromPeer | FromGossip) else input_kind(input)
        return Turn(
            step=0,
            at_us=0,
            node=self.replica.node,
            input_kind=kind,
            trigger=0,
            input=input,
            changed=self._field_tracker.update(self._fields, 0),
            reports=events,
        )

    def record_drop(self, sender: NodeId, receiver: NodeId, message: Any, reason: str, fault_id: int) -> None:
        """Record a message that a fault or the debugger dropped. `fault_id` is 0 if no fault is responsible."""
        where = "sender" if sender == self.replica.node else "receiver"
        decoded = wire.decode_sent_message(message) if isinstance(message, bytes) else message
        self._add(LossReport(true_us(), sender, receiver, where, reason, fault_id, decoded))

    def record_duplicate(self, receiver: NodeId, data: bytes) -> None:
        """Record that a fault duplicated an outgoing message, by listing it twice in the report of its turn."""
        copy = (receiver, wire.decode_sent_message(data))
        for report in reversed(self._pending_reports):
            if isinstance(report, tuple) and copy in (sent := report[SENT_MESSAGES_INDEX]):
                sent.append(copy)
                return

    def _add(self, report: RawTurn | LossReport) -> None:
        if not self._pending_reports:
            self._loop.call_soon(self.flush)
        self._pending_reports.append(report)

    def flush(self) -> None:
        """Encode and send the buffered reports."""
        if self._pending_reports:
            pending = self._pending_reports
            self._pending_reports = []
            self._send_reports(encode_turn_reports(pending))


class ReportingTransport:
    """A proxy for the transport that flushes the recorder before it sends messages."""

    def __init__(self, recorder: NodeTurnRecorder) -> None:
        self.transport = recorder.transport
        self._recorder = recorder

    def __getattr__(self, name: str) -> Any:
        return getattr(self.transport, name)

    def flush(self) -> None:
        self._recorder.flush()
        self.transport.flush()
