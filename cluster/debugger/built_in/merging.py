"""Merges the reports of live nodes into one trace, so that the debugger can treat a lab like a simulated run.

Each node reports its turns. For example, n1 reports that it sent a vote request, and n2 reports that it received one.
The merger recognizes that the two reports describe the same message, and gives that message an id. Each turn becomes a
step of the trace, and so do lab events such as faults.

The input is sorted by the host's clock. All nodes share that clock, so a message is always received after it is sent.
"""

import heapq
from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from cluster.commands import model, parse
from cluster.core.effects import FromGossip, FromPeer
from cluster.core.errors import UsageError
from cluster.core.raft.messages import AppendEntries
from cluster.core.raft.ready import MembershipChanged, Tick
from cluster.core.types import Micros, NodeId
from cluster.debugger.built_in.in_flight import InFlightMessages, WireMessage
from cluster.debugger.built_in.trace_clock import TraceClock
from cluster.telemetry.events import (
    CheckStatusChanged,
    CommandDone,
    Event,
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    MembershipReported,
    PlacesChanged,
    ProcessChanged,
    TelemetryLost,
)
from cluster.telemetry.tracing.field_changes import FieldTracker
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED, input_kind, message_kind
from cluster.telemetry.tracing.turn_reports import LossReport, TurnReport, decode_turn_reports
from cluster.telemetry.tracing.turns import (
    FIELDS,
    ExternalEvent,
    GapCause,
    LostMessage,
    SentMessage,
    TracedEvent,
    TraceInterrupted,
    TraceRecord,
    Turn,
)

# A `GapCause` marks the start of a gap in a node's trace, because its reports were dropped or tracing was off.
_QueuedItem = Event | TurnReport | LossReport | GapCause
_TRACED_EVENT_TYPES: Final = (
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    CheckStatusChanged,
    ProcessChanged,
    PlacesChanged,
    MembershipReported,
    TelemetryLost,
)


class TraceMerger:
    """Orders the nodes' reports and the lab's events by time, and writes them to a trace.

    Queue input with `add_reports` and `add_event`, in any order, and then call `merge_until`.

    Args:
        on_record: Receives each record of the trace, in order.
        began_us: The host time at which the trace starts.
    """

    def __init__(self, on_record: Callable[[TraceRecord], None], began_us: Micros) -> None:
        self._on_record = on_record
        self.clock = TraceClock(began_us)
        self.in_flight = InFlightMessages()
        self._waiting: list[tuple[Micros, int, NodeId, _QueuedItem]] = []
        self._queued_count = self._number = 0
        self._fields: dict[NodeId, FieldTracker] = {}
        self._processes: dict[NodeId, str] = {}
        self._faults: set[int] = set()
        self._violated_checks: set[str] = set()
        # Each leader's newest membership, which may be older than the trace.
        self._memberships: dict[NodeId, MembershipReported] = {}
        self._drops = 0  # how often reports were dropped
        self._drops_marked: dict[NodeId, int] = {}  # the value of `_drops` at each node's last batch
        self._stale: set[NodeId] = set()  # nodes whose state is unknown since a drop

    # ---- input --------------------------------------------------------------------------------------------------

    def add_reports(self, node: NodeId, body: bytes, dropped_count: int = 0) -> None:
        """Queue an encoded batch of reports from `node`. Raise `ProtocolError` if `body` is malformed.

        `dropped_count` is the number of batches that were dropped before this one.
        """
        # The count can include other nodes' reports that the supervisor dropped, so every node's trace gets a gap.
        self._drops += bool(dropped_count)
        for report in decode_turn_reports(body):
            if self._drops_marked.get(node, 0) != self._drops:
                self._drops_marked[node] = self._drops
                self._enqueue(report.at_us, node, GapCause.DROPPED)
            self._enqueue(report.at_us, node, report)

    def add_event(self, event: Event) -> None:
        """Queue a lab event if it is relevant to the trace."""
        if isinstance(event, _TRACED_EVENT_TYPES):
            self._enqueue(event.at_us, "", event)
        elif isinstance(event, CommandDone) and _stops_tracing(event):
            self._enqueue(event.at_us, "", GapCause.TRACING_OFF)

    def _enqueue(self, at_us: Micros, node: NodeId, item: _QueuedItem) -> None:
        self._queued_count += 1
        heapq.heappush(self._waiting, (at_us, self._queued_count, node, item))

    # ---- output -------------------------------------------------------------------------------------------------

    def merge_until(self, until_us: Micros) -> None:
        """Convert the queued input up to `until_us` to trace records, and pass them to `on_record`.

        The caller must not add earlier input afterwards.
        """
        while self._waiting and self._waiting[0][0] <= until_us:
            at_us, _, node, item = heapq.heappop(self._waiting)
            if isinstance(item, TurnReport):
                self._merge_turn_report(node, item)
            elif isinstance(item, LossReport):
                self._write_loss(item)
            elif isinstance(item, GapCause):
                self._write_gap_start(node, item)
            elif isinstance(item, MembershipReported):
                self._memberships[item.node] = item
            elif isinstance(item, TelemetryLost):
                self._memberships.pop(item.node, None)
            elif isinstance(item, FreezeChanged) and item.frozen:
                self.clock.freeze(at_us)
            elif isinstance(item, FreezeChanged):
                self.clock.unfreeze(at_us)
            elif isinstance(item, PlacesChanged):
                self._write_event(item, "")
            elif isinstance(item, FaultBegan | FaultEnded | CheckStatusChanged | ProcessChanged):
                previous_state = self._processes.get(item.node, "") if isinstance(item, ProcessChanged) else ""
                if self._register_if_new(item):
                    self._write_event(item, previous_state)
                    self._write_pauses_hidden_by_freeze(item)

    def _allocate_id(self) -> int:
        """Allocate an id. Messages and all other inputs share one sequence."""
        self._number += 1
        return self._number

    # ---- turns --------------------------------------------------------------------------------------------------

    def _write_gap_start(self, node: NodeId, cause: GapCause) -> None:
        """Start a gap in the trace of `node`, or of all nodes if `node` is ""."""
        for affected in [node] if node else self._fields:
            self._on_record(TraceInterrupted(self.clock.step_times.last_step + 1, affected, cause))
        if cause is GapCause.DROPPED:
            self._stale.add(node)

    def _merge_turn_report(self, node: NodeId, report: TurnReport) -> None:
        """Write a turn. After a gap in the node's trace, also write the first full state that the node reports."""
        if report.input == TRACE_STARTED and node in self._fields:
            self._stale.add(node)  # tracing was off
        elif node not in self._fields and report.input not in (START, TRACE_STARTED):
            self._write_gap_start(node, GapCause.DROPPED)  # the trace begins after the node's first report
        if node not in self._stale or not report.raft_state:
            self._write_turn(node, report)
            return
        self._stale.discard(node)
        self.in_flight.pop_all_to(node)  # the node may have received any of these in the gap
        if report.input in (START, TRACE_STARTED):
            self._write_turn(node, report)
            return
        # The fields include the changes made in the gap, so record them as a state and not as this input's effects.
        self._write_turn(node, replace(report, raft_state=()))
        self._write_turn(
            node, TurnReport(report.at_us, report.node_time_us, TRACE_STARTED, report.raft_state, (), (), ())
        )

    def _find_leader_membership(self, node: NodeId, report: TurnReport) -> MembershipChanged | None:
        """Return the membership that `node` last announced as leader, or None unless it still leads that term."""
        known = self._memberships.get(node)
        state = dict(zip(FIELDS, report.raft_state, strict=False))
        if known is None or state.get("role") != "leader" or state.get("term") != known.term:
            return None
        return MembershipChanged(known.index, known.term, known.membership, known.is_committed)

    def _write_turn(self, node: NodeId, report: TurnReport) -> None:
        """Write the record of a turn at a new step. If its input is a message, find the matching sent message."""
        step, now = self.clock.add_step(report.at_us)
        reported_input = report.input
        number = 0
        input = Tick() if isinstance(reported_input, str) else reported_input
        is_heartbeat = isinstance(input, FromPeer) and _is_heartbeat(input.message)
        if isinstance(input, FromPeer | FromGossip):
            delivery = self.in_flight.pop(input.sender, node, input.message)
            if delivery is None:  # sent before tracing began
                kind = message_kind(input.message, is_heartbeat=is_heartbeat)
            else:
                kind = delivery.kind
                number = delivery.number
        else:
            kind = reported_input if isinstance(reported_input, str) else input_kind(input)
        trigger = number or self._allocate_id()
        sent = tuple(
            [self._track_sent(step, now, node, to, message, is_heartbeat=is_heartbeat) for to, message in report.sent]
        )
        fields = self._fields.setdefault(node, FieldTracker())
        offset_us = report.node_time_us - now
        changed = fields.update(report.raft_state, offset_us) if report.raft_state else ()
        # If tracing begins or resumes at this turn, the trace lacks the turn in which the membership changed.
        membership = self._find_leader_membership(node, report) if kind == TRACE_STARTED else None
        reports = report.events if membership is None else (membership, *report.events)
        self._on_record(
            Turn(step, now, node, kind, trigger, input, changed, sent, report.write_tokens, reports, offset_us)
        )
        for receiver in sorted({outgoing.receiver for outgoing in sent}):
            if self._processes.get(receiver) == "down":
                self._write_in_flight_as_lost(receiver, step, now)

    def _track_sent(
        self, step: int, at_us: Micros, node: NodeId, receiver: NodeId, message: WireMessage, *, is_heartbeat: bool
    ) -> SentMessage:
        """Give a sent message an id, and remember it as in flight."""
        kind = message_kind(message, is_heartbeat=is_heartbeat or _is_heartbeat(message))
        sent = SentMessage(self._allocate_id(), step, at_us, node, receiver, kind, message)
        self.in_flight.add(sent)
        return sent

    # ---- losses, faults, processes ------------------------------------------------------------------------------

    def _write_loss(self, report: LossReport) -> None:
        sent = self.in_flight.pop(report.sender, report.receiver, report.message)
        if sent is not None:
            step, now = self.clock.add_step(report.at_us)
            self._on_record(LostMessage(sent.number, step, now, report.location, report.cause, report.fault))

    def _register_if_new(self, event: FaultBegan | FaultEnded | CheckStatusChanged | ProcessChanged) -> bool:
        """Return whether an event adds new information to the trace, and remember it so that repeats are skipped."""
        if isinstance(event, CheckStatusChanged):
            # Of all check results, keep only the first violation of each invariant since a reset cleared it.
            if event.state != "violated":
                self._violated_checks.discard(event.check_name)
                return False
            known = event.check_name in self._violated_checks
            self._violated_checks.add(event.check_name)
            return not known
        if isinstance(event, FaultBegan):
            # The lab emits `FaultBegan` again when an active fault changes.
            known = event.id in self._faults
            self._faults.add(event.id)
            return not known
        if isinstance(event, FaultEnded):
            return True
        # Freezing the lab pauses every process, which is not an event of the run.
        if event.state == "starting" or (event.state == "paused" and self.clock.is_frozen):
            return False
        known = self._processes.get(event.node) == event.state
        self._processes[event.node] = event.state
        return not known

    def _write_event(self, event: TracedEvent, previous_state: str) -> None:
        """Write an event's record at a new step. `previous_state` is the earlier state of a changed process, or ""."""
        step, now = self.clock.add_step(event.at_us)
        self._on_record(ExternalEvent(step, replace(event, at_us=now), previous_state))
        if isinstance(event, ProcessChanged) and event.state == "down":
            self._write_in_flight_as_lost(event.node, step, now)

    def _write_pauses_hidden_by_freeze(self, event: Event) -> None:
        """If a pause fault begins while the lab is frozen, record its targets as paused.

        The freeze has already stopped their processes, so no process event reports the pause.
        """
        if isinstance(event, FaultBegan) and event.kind == "pause" and self.clock.is_frozen:
            for node in event.targets:
                if self._processes.get(node, "up") == "up":
                    self._processes[node] = "paused"
                    self._write_event(ProcessChanged(event.at_us, node, "paused", 0, 0, f"pause #{event.id}"), "up")

    def _write_in_flight_as_lost(self, node: NodeId, step: int, at_us: Micros) -> None:
        """Record all messages in flight to `node` as lost. Call this when it exits, or is sent a message while down."""
        for sent in self.in_flight.pop_all_to(node):
            self._on_record(LostMessage(sent.number, step, at_us, "receiver", "down", 0))


def _stops_tracing(event: CommandDone) -> bool:
    """Check whether `event` reports the success of the command `messages off`, which turns tracing off."""
    if not event.ok:
        return False
    try:
        command = parse(event.text)
    except UsageError:
        return False  # a command of another release, so not `messages off`
    return isinstance(command, model.Messages) and not command.on


def _is_heartbeat(message: WireMessage) -> bool:
    return isinstance(message, AppendEntries) and not message.entries
