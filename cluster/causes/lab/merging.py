"""Merges the reports of live nodes into one trace, so that the debugger can treat a lab like a simulated run.

The input consists of the nodes' *reports* and the lab's *events*, such as faults. Most reports describe a *turn*: one
node's handling of one input, such as a message. The output is the *trace*, a sequence of *records* at numbered *steps*.

For example, n1 reports a turn in which it sent a vote request, and n2 reports a turn in which it received one. The
merger gives each turn a step, recognizes that both concern the same message, and gives that message an id.

The input is sorted by *machine time*, the host's clock. All nodes share that clock, so a message is always received
after it is sent. The output uses *trace time*, which starts at 0 and stops while the lab is frozen.

If a node's reports were dropped or tracing was off, the trace has a *gap* for that node.
"""

from __future__ import annotations

import heapq
from collections import deque
from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from cluster.causes.step_times import StepTimes
from cluster.commands import model, parse
from cluster.core.effects import FromGossip, FromPeer
from cluster.core.errors import UsageError
from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.messages import AppendEntries, RaftMessage
from cluster.core.raft.ready import MembershipChanged, Tick
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import (
    CheckStatusChanged,
    CommandDone,
    Event,
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    MembershipReported,
    ProcessChanged,
    TelemetryLost,
)
from cluster.telemetry.field_changes import FieldTracker
from cluster.telemetry.turn_reports import LossReport, TurnReport, decode_turn_reports
from cluster.telemetry.turns import (
    FIELDS,
    RECORD,
    START,
    ExternalEvent,
    GapCause,
    LostMessage,
    Record,
    SentMessage,
    TraceInterrupted,
    Turn,
    input_kind,
    message_kind,
)

WireMessage = RaftMessage | GossipMessage
# One item of queued input. A `GapCause` marks the start of a gap.
_Report = Event | TurnReport | LossReport | GapCause
_TRACED_EVENT_TYPES: Final = (
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    CheckStatusChanged,
    ProcessChanged,
    MembershipReported,
    TelemetryLost,
)


class TraceMerger:
    """Orders reports and events by time and converts them to the records of a trace.

    Queue input with `add_reports` and `add_event`, in any order, and then call `merge_until`.

    Args:
        on_record: Receives each record, in order.
        began_us: The machine time at which the trace starts.
    """

    def __init__(self, on_record: Callable[[Record], None], began_us: Micros) -> None:
        self._add_record = on_record
        self.times = StepTimes()
        self._began_us = began_us  # moves forward by the length of each freeze
        self._frozen_since_us: Micros = 0
        self._waiting: list[tuple[Micros, int, NodeId, _Report]] = []
        self._reports_queued = self._number = 0
        self._fields: dict[NodeId, FieldTracker] = {}
        self._processes: dict[NodeId, str] = {}
        self._faults: set[int] = set()
        self._violated_checks: set[str] = set()
        self._configurations: dict[
            NodeId, MembershipReported
        ] = {}  # each leader's newest, which may be older than the trace
        self._drops = 0  # how often reports were dropped
        self._drops_marked: dict[NodeId, int] = {}  # the value of `_drops` at each node's last batch
        self._stale: set[NodeId] = set()  # nodes whose state is unknown since a drop
        # receiver -> (sender, content) -> the identical messages in flight, oldest first
        self._in_flight: dict[NodeId, dict[tuple[NodeId, WireMessage], deque[SentMessage]]] = {}

    # ---- input --------------------------------------------------------------------------------------------------

    def add_reports(self, node: NodeId, body: bytes, dropped_count: int = 0) -> None:
        """Queue an encoded batch of reports from `node`. Raise `ProtocolError` if `body` is malformed.

        `dropped_count` is the number of reports that were dropped before this batch.
        """
        # The count can include other nodes' reports that the supervisor dropped, so every node's trace gets a gap.
        self._drops += bool(dropped_count)
        for report in decode_turn_reports(body):
            if self._drops_marked.get(node, 0) != self._drops:
                self._drops_marked[node] = self._drops
                self._queue_report(report.at_us, node, GapCause.DROPPED)
            self._queue_report(report.at_us, node, report)

    def add_event(self, event: Event) -> None:
        """Queue a lab event if it is relevant to the trace."""
        if isinstance(event, _TRACED_EVENT_TYPES):
            self._queue_report(event.at_us, "", event)
        elif isinstance(event, CommandDone) and _stops_tracing(event):
            self._queue_report(event.at_us, "", GapCause.TRACING_OFF)

    def _queue_report(self, at_us: Micros, node: NodeId, item: _Report) -> None:
        self._reports_queued += 1
        heapq.heappush(self._waiting, (at_us, self._reports_queued, node, item))

    # ---- output -------------------------------------------------------------------------------------------------

    def merge_until(self, until_us: Micros) -> None:
        """Convert the queued input up to machine time `until_us` to records, and pass them to `on_record`.

        The caller must not add earlier input afterwards.
        """
        while self._waiting and self._waiting[0][0] <= until_us:
            at_us, _, node, item = heapq.heappop(self._waiting)
            if isinstance(item, TurnReport):
                self._on_turn(node, item)
            elif isinstance(item, LossReport):
                self._on_loss(item)
            elif isinstance(item, GapCause):
                self._open_gap(node, item)
            elif isinstance(item, MembershipReported):
                self._configurations[item.node] = item
            elif isinstance(item, TelemetryLost):
                self._configurations.pop(item.node, None)
            elif isinstance(item, FreezeChanged):
                self._on_freeze(item, at_us)
            elif isinstance(item, FaultBegan | FaultEnded | CheckStatusChanged | ProcessChanged):
                previous_state = self._processes.get(item.node, "") if isinstance(item, ProcessChanged) else ""
                if self._accept_event(item):
                    self._add_event(item, previous_state)
                    self._add_pauses_hidden_by_freeze(item)

    def to_trace_time(self, machine_us: Micros) -> Micros:
        """Convert a machine time to trace time, capped at the time of the newest step."""
        return min(self.times.time_of(self.times.last_step), machine_us - self._began_us)

    def _begin_step(self, at_us: Micros) -> tuple[int, Micros]:
        """Add a step, and return its number and its trace time, which excludes freezes."""
        return self.times.add_step((self._frozen_since_us or at_us) - self._began_us)

    def _allocate_id(self) -> int:
        """Allocate an id. Messages and all other inputs share one sequence."""
        self._number += 1
        return self._number

    def _on_freeze(self, event: FreezeChanged, at_us: Micros) -> None:
        if event.frozen:
            self._frozen_since_us = self._frozen_since_us or at_us
        elif self._frozen_since_us:
            self._began_us += at_us - self._frozen_since_us
            self._frozen_since_us = 0

    # ---- turns --------------------------------------------------------------------------------------------------

    def _open_gap(self, node: NodeId, cause: GapCause) -> None:
        """Start a gap in the trace of `node`, or of all nodes if `node` is ""."""
        for affected in [node] if node else self._fields:
            self._add_record(TraceInterrupted(self.times.last_step + 1, affected, cause))
        if cause is GapCause.DROPPED:
            self._stale.add(node)

    def _on_turn(self, node: NodeId, report: TurnReport) -> None:
        """Process a turn report: add the turn and, after a gap, the node's state as soon as a report includes it."""
        if report.input == RECORD and node in self._fields:
            self._stale.add(node)  # tracing was off
        if node not in self._stale or not report.raft_state:
            self._add_turn(node, report)
            return
        self._stale.discard(node)
        self._in_flight.pop(node, None)  # the node may have received any of these in the gap
        if report.input in (START, RECORD):
            self._add_turn(node, report)
            return
        # The fields include the changes made in the gap, so record them as a state and not as this input's effects.
        self._add_turn(node, replace(report, raft_state=()))
        self._add_turn(node, TurnReport(report.at_us, report.node_time_us, RECORD, report.raft_state, (), (), ()))

    def _configuration_report(self, node: NodeId, report: TurnReport) -> tuple[MembershipChanged, ...]:
        """Return the cluster membership to attach to the turn at which tracing of `node` begins or resumes.

        This is the membership that the node last reported as leader. Return () unless it still leads in that term.
        """
        known = self._configurations.get(node)
        state = dict(zip(FIELDS, report.raft_state, strict=False))
        if known is None or state.get("role") != "leader" or state.get("term") != known.term:
            return ()
        return (MembershipChanged(known.index, known.term, known.membership, known.committed),)

    def _add_turn(self, node: NodeId, report: TurnReport) -> None:
        """Write the record of a turn at a new step, matching a received message to its sending."""
        step, now = self._begin_step(report.at_us)
        reported_input = report.input
        number = 0
        input = Tick() if isinstance(reported_input, str) else reported_input
        is_heartbeat = isinstance(input, FromPeer) and _is_heartbeat(input.message)
        if isinstance(input, FromPeer | FromGossip):
            delivery = self._pop_in_flight(input.sender, node, input.message)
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
        changed = fields.update(report.raft_state, report.node_time_us - now) if report.raft_state else ()
        reports = (*self._configuration_report(node, report), *report.events) if kind == RECORD else report.events
        self._add_record(Turn(step, now, node, kind, trigger, input, changed, sent, report.write_tokens, reports))
        for receiver in sorted({outgoing.receiver for outgoing in sent}):
            if self._processes.get(receiver) == "down":
                self._lose_in_flight(receiver, step, now)

    def _track_sent(
        self, step: int, at_us: Micros, node: NodeId, receiver: NodeId, message: WireMessage, *, is_heartbeat: bool
    ) -> SentMessage:
        """Give a sent message an id, and remember it as in flight."""
        kind = message_kind(message, is_heartbeat=is_heartbeat or _is_heartbeat(message))
        sent = SentMessage(self._allocate_id(), step, at_us, node, receiver, kind, message)
        self._in_flight.setdefault(receiver, {}).setdefault((node, message), deque()).append(sent)
        return sent

    def forget_messages_up_to(self, step: int) -> None:
        """Stop tracking the messages that were sent up to `step` and are still in flight."""
        for inbound in self._in_flight.values():
            for key, copies in list(inbound.items()):
                while copies and copies[0].step <= step:
                    copies.popleft()
                if not copies:
                    del inbound[key]

    def find_in_flight(self, sender: NodeId, receiver: NodeId, message: WireMessage) -> SentMessage | None:
        """Return the oldest in-flight message with this sender, receiver and content."""
        copies = self._in_flight.get(receiver, {}).get((sender, message))
        return copies[0] if copies else None

    def _pop_in_flight(self, sender: NodeId, receiver: NodeId, message: WireMessage) -> SentMessage | None:
        """Remove and return the oldest in-flight message with this sender, receiver and content."""
        # Identical messages are matched in the order of sending: nothing else distinguishes them, and nothing depends
        # on the choice.
        inbound = self._in_flight.get(receiver, {})
        copies = inbound.get((sender, message))
        if not copies:
            return None
        sent = copies.popleft()
        if not copies:
            del inbound[sender, message]
        return sent

    # ---- losses, faults, processes ------------------------------------------------------------------------------

    def _on_loss(self, report: LossReport) -> None:
        sent = self._pop_in_flight(report.sender, report.receiver, report.message)
        if sent is not None:
            step, now = self._begin_step(report.at_us)
            self._add_record(LostMessage(sent.number, step, now, report.location, report.cause, report.fault))

    def _accept_event(self, event: FaultBegan | FaultEnded | CheckStatusChanged | ProcessChanged) -> bool:
        """Return whether an event adds new information to the trace, and remember it so that repeats are skipped."""
        if isinstance(event, CheckStatusChanged):
            # Of all check results, keep only the first violation of each invariant.
            known = event.state != "violated" or event.check_name in self._violated_checks
            self._violated_checks |= {event.check_name} if event.state == "violated" else set()
            return not known
        if isinstance(event, FaultBegan):
            # The lab emits `FaultBegan` again when an active fault changes.
            known = event.id in self._faults
            self._faults.add(event.id)
            return not known
        if isinstance(event, FaultEnded):
            return True
        # Freezing the lab pauses every process, which is not an event of the run.
        if event.state == "starting" or (event.state == "paused" and self._frozen_since_us):
            return False
        known = self._processes.get(event.node) == event.state
        self._processes[event.node] = event.state
        return not known

    def _add_event(
        self, event: FaultBegan | FaultEnded | CheckStatusChanged | ProcessChanged, previous_state: str
    ) -> None:
        """Write an event's record at a new step. `previous_state` is the earlier state of a changed process, or ""."""
        step, now = self._begin_step(event.at_us)
        self._add_record(ExternalEvent(step, replace(event, at_us=now), previous_state))
        if isinstance(event, ProcessChanged) and event.state == "down":
            self._lose_in_flight(event.node, step, now)

    def _add_pauses_hidden_by_freeze(self, event: Event) -> None:
        """If a pause fault begins while the lab is frozen, record its targets as paused.

        The freeze has already stopped their processes, so no process event reports the pause.
        """
        if isinstance(event, FaultBegan) and event.kind == "pause" and self._frozen_since_us:
            for node in event.targets:
                if self._processes.get(node, "up") == "up":
                    self._processes[node] = "paused"
                    self._add_event(ProcessChanged(event.at_us, node, "paused", 0, 0, f"pause #{event.id}"), "up")

    def _lose_in_flight(self, node: NodeId, step: int, at_us: Micros) -> None:
        """Record all messages in flight to `node` as lost. Call this when it exits, or is sent a message while down."""
        for copies in self._in_flight.pop(node, {}).values():
            for sent in copies:
                self._add_record(LostMessage(sent.number, step, at_us, "receiver", "down", 0))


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
