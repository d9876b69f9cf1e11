"""What living nodes report of their turns, put together: numbered steps and messages, as the simulator writes them down.

Law 1: steps stand in the order of the machine's clock, which all nodes of a lab read: who takes a message reads it later than its sender.
Law 2: a message is known by its sender, its receiver and what it says. Equal ones are taken in the order in which they were sent: there
       is nothing else to tell them apart by, and nothing depends on it.
Law 3: what is under way to a process is lost when that ends, and so is what sets out while there is none.
Law 4: while the lab stands still no time passes here either.
"""

from __future__ import annotations

import heapq
from array import array
from collections import deque
from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from cluster.commands import model, parse
from cluster.core.effects import FromGossip, FromPeer
from cluster.core.errors import UsageError
from cluster.core.gossip.messages import GossipMessage
from cluster.core.raft.messages import Append, RaftMessage
from cluster.core.raft.ready import MembershipChanged, Tick
from cluster.core.types import Micros, NodeId
from cluster.telemetry.changes import Fields
from cluster.telemetry.events import (
    CommandDone,
    Event,
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    GroupChanged,
    LightChanged,
    ProcessChanged,
    TelemetryLost,
)
from cluster.telemetry.turn_reports import LossReport, TurnReport, decode_turn_reports
from cluster.telemetry.turns import (
    FIELDS,
    RECORD,
    START,
    GapCause,
    Happening,
    LostMessage,
    Record,
    SentMessage,
    TraceInterrupted,
    Turn,
    input_of,
    kind_of,
)

Message = RaftMessage | GossipMessage
_Report = Event | TurnReport | LossReport | GapCause
_RECORDED: Final = (FaultBegan, FaultEnded, FreezeChanged, LightChanged, ProcessChanged, GroupChanged, TelemetryLost)


class Merger:
    """`reports` and `event` as they come, in any order; `settle` once all is known up to some time: then `hear` gets the records."""

    def __init__(self, hear: Callable[[Record], None], began_us: Micros) -> None:
        self._add_record = hear
        self.times = array("q", (0,))  # of every step, since the beginning
        self._began_us = began_us  # later, when the lab has stood still
        self._stands_since_us: Micros = 0
        self._waiting: list[tuple[Micros, int, NodeId, _Report]] = []
        self._reports_heard = self._number = 0
        self._fields: dict[NodeId, Fields] = {}
        self._processes: dict[NodeId, str] = {}
        self._faults: set[int] = set()
        self._broken_laws: set[str] = set()
        self._configurations: dict[NodeId, GroupChanged] = {}  # each leader's newest, which may be older than the trace
        self._drops = 0  # how often reports were dropped
        self._drops_marked: dict[NodeId, int] = {}  # the value of `_drops` at each node's last batch
        self._stale: set[NodeId] = set()  # nodes whose state is unknown since a drop
        # receiver -> (sender, what it says) -> those that are under way
        self._under_way: dict[NodeId, dict[tuple[NodeId, Message], deque[SentMessage]]] = {}

    # ---- in -----------------------------------------------------------------------------------------------------

    def reports(self, node: NodeId, body: bytes, missed: int = 0) -> None:
        """Queue a batch of reports that follows `missed` dropped ones. Raise `ProtocolError` if it is malformed.

        The supervisor adds its own drops to the next batch of any node, so a drop interrupts the trace of every node.
        """
        self._drops += bool(missed)
        for report in decode_turn_reports(body):
            if self._drops_marked.get(node, 0) != self._drops:
                self._drops_marked[node] = self._drops
                self._queue_report(report.at_us, node, GapCause.DROPPED)
            self._queue_report(report.at_us, node, report)

    def event(self, event: Event) -> None:
        """What the lab tells. Most of it is no part of the record."""
        if isinstance(event, _RECORDED):
            self._queue_report(event.at_us, "", event)
        elif isinstance(event, CommandDone) and _stops_tracing(event):
            self._queue_report(event.at_us, "", GapCause.TRACING_OFF)

    def _queue_report(self, at_us: Micros, node: NodeId, told: _Report) -> None:
        self._reports_heard += 1
        heapq.heappush(self._waiting, (at_us, self._reports_heard, node, told))

    # ---- out ----------------------------------------------------------------------------------------------------

    def settle(self, until_us: Micros) -> None:
        """Nothing will be told any more of what happened before `until_us`."""
        while self._waiting and self._waiting[0][0] <= until_us:
            at_us, _, node, told = heapq.heappop(self._waiting)
            if isinstance(told, TurnReport):
                self._turn(node, told)
            elif isinstance(told, LossReport):
                self._loss(told)
            elif isinstance(told, GapCause):
                self._interrupt(node, told)
            elif isinstance(told, GroupChanged):
                self._configurations[told.node] = told
            elif isinstance(told, TelemetryLost):
                self._configurations.pop(told.node, None)
            elif isinstance(told, FreezeChanged):
                self._on_freeze(told, at_us)
            elif isinstance(told, FaultBegan | FaultEnded | LightChanged | ProcessChanged):
                previous_state = self._processes.get(told.node, "") if isinstance(told, ProcessChanged) else ""
                if self._is_new(told):
                    self._happen(told, previous_state)

    def time_of(self, at_us: Micros) -> Micros:
        """Of the run, when the machine's clock shows `at_us`: the newest one."""
        return min(self.times[-1], at_us - self._began_us)

    def _begin_step(self, at_us: Micros) -> tuple[int, Micros]:
        """Law 4."""
        now = max(self.times[-1], (self._stands_since_us or at_us) - self._began_us)
        self.times.append(now)
        return len(self.times) - 1, now

    def _next_number(self) -> int:
        self._number += 1
        return self._number

    def _on_freeze(self, event: FreezeChanged, at_us: Micros) -> None:
        if event.frozen:
            self._stands_since_us = self._stands_since_us or at_us
        elif self._stands_since_us:
            self._began_us += at_us - self._stands_since_us
            self._stands_since_us = 0

    # ---- turns --------------------------------------------------------------------------------------------------

    def _interrupt(self, node: NodeId, cause: GapCause) -> None:
        """Start a gap in the trace of `node`, or of all nodes if it is empty."""
        for each in [node] if node else self._fields:
            self._add_record(TraceInterrupted(len(self.times), each, cause))
        if cause is GapCause.DROPPED:
            self._stale.add(node)

    def _turn(self, node: NodeId, report: TurnReport) -> None:
        if report.input == RECORD and node in self._fields:
            self._stale.add(node)  # tracing was off
        if node not in self._stale or not report.fields:
            self._add_turn(node, report)
            return
        self._stale.discard(node)
        self._under_way.pop(node, None)  # the node may have received any of these in the gap
        if report.input in (START, RECORD):
            self._add_turn(node, report)
            return
        # The fields also contain the changes of the missing turns, so they are recorded as a state, and not as this turn's effects.
        self._add_turn(node, replace(report, fields=()))
        self._add_turn(node, TurnReport(report.at_us, report.now, RECORD, report.fields, (), (), ()))

    def _configuration_report(self, node: NodeId, report: TurnReport) -> tuple[MembershipChanged, ...]:
        """Return a leader's configuration at the beginning of its trace, from the lab's events."""
        known = self._configurations.get(node)
        state = dict(zip(FIELDS, report.fields, strict=False))
        if known is None or state.get("role") != "leader" or state.get("term") != known.term:
            return ()
        return (MembershipChanged(known.index, known.term, known.membership, known.committed),)

    def _add_turn(self, node: NodeId, report: TurnReport) -> None:
        step, now = self._begin_step(report.at_us)
        taken = report.input
        number = 0
        input = Tick() if isinstance(taken, str) else taken
        beats = isinstance(input, FromPeer) and _is_beat(input.message)
        if isinstance(input, FromPeer | FromGossip):
            delivery = self._take_from_way(
                input.sender, node, input.message
            )  # None: it was sent before anything was recorded
            took, number = (
                (kind_of(input.message, beat=beats), 0) if delivery is None else (delivery.kind, delivery.number)
            )
        else:
            took = taken if isinstance(taken, str) else input_of(input)
        trigger = number or self._next_number()
        sent = tuple([self._sent(step, now, node, to, message, beats=beats) for to, message in report.sent])
        fields = self._fields.setdefault(node, Fields())
        changed = fields.changes(report.fields, report.now - now) if report.fields else ()
        reports = self._configuration_report(node, report) if took == RECORD else report.reports
        self._add_record(Turn(step, now, node, took, trigger, input, changed, sent, report.writes, reports))
        for receiver in sorted({one.receiver for one in sent}):
            if self._processes.get(receiver) == "down":
                self._lose_messages_under_way(receiver, step, now)

    def _sent(self, step: int, now: Micros, node: NodeId, to: NodeId, message: Message, *, beats: bool) -> SentMessage:
        kind = kind_of(message, beat=beats or _is_beat(message))
        sent = SentMessage(self._next_number(), step, now, node, to, kind, message)
        self._under_way.setdefault(to, {}).setdefault((node, message), deque()).append(sent)
        return sent

    def forget(self, step: int) -> None:
        """What set out up to there and is neither taken nor lost yet: nobody will ever tell."""
        for to_it in self._under_way.values():
            for key, alike in list(to_it.items()):
                while alike and alike[0].step <= step:
                    alike.popleft()
                if not alike:
                    del to_it[key]

    def under_way(self, sender: NodeId, receiver: NodeId, message: Message) -> SentMessage | None:
        """The oldest that says this and is neither taken nor lost yet."""
        alike = self._under_way.get(receiver, {}).get((sender, message))
        return alike[0] if alike else None

    def _take_from_way(self, sender: NodeId, receiver: NodeId, message: Message) -> SentMessage | None:
        """Law 2: the oldest of those that say this is under way no more."""
        to_it = self._under_way.get(receiver, {})
        alike = to_it.get((sender, message))
        if not alike:
            return None
        sent = alike.popleft()
        if not alike:
            del to_it[sender, message]
        return sent

    # ---- losses, faults, processes ------------------------------------------------------------------------------

    def _loss(self, report: LossReport) -> None:
        sent = self._take_from_way(report.sender, report.receiver, report.message)
        if sent is not None:
            step, now = self._begin_step(report.at_us)
            self._add_record(LostMessage(sent.number, step, now, report.where, report.why, report.fault))

    def _is_new(self, event: FaultBegan | FaultEnded | LightChanged | ProcessChanged) -> bool:
        """A fault is told again when it is to last longer, and a process also when it stands or goes on together with all others. Judges
        tell all that they have checked."""
        if isinstance(event, LightChanged):
            known = event.state != "violated" or event.light in self._broken_laws
            self._broken_laws |= {event.light} if event.state == "violated" else set()
            return not known
        if isinstance(event, FaultBegan):
            known = event.id in self._faults
            self._faults.add(event.id)
            return not known
        if isinstance(event, FaultEnded):
            return True
        if event.state == "starting" or (event.state == "paused" and self._stands_since_us):
            return False
        known = self._processes.get(event.node) == event.state
        self._processes[event.node] = event.state
        return not known

    def _happen(self, event: FaultBegan | FaultEnded | LightChanged | ProcessChanged, previous_state: str) -> None:
        step, now = self._begin_step(event.at_us)
        self._add_record(Happening(step, replace(event, at_us=now), previous_state))
        if isinstance(event, ProcessChanged) and event.state == "down":
            self._lose_messages_under_way(event.node, step, now)

    def _lose_messages_under_way(self, node: NodeId, step: int, now: Micros) -> None:
        """Law 3."""
        for alike in self._under_way.pop(node, {}).values():
            for sent in alike:
                self._add_record(LostMessage(sent.number, step, now, "receiver", "down", 0))


def _stops_tracing(event: CommandDone) -> bool:
    if not event.ok:
        return False
    try:
        command = parse(event.text)
    except UsageError:
        return False  # a command of another release, so not `messages off`
    return isinstance(command, model.Messages) and not command.on


def _is_beat(message: Message) -> bool:
    return isinstance(message, Append) and not message.entries
