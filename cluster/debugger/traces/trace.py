"""Stores the trace of a run, and indexes it for the debugger's queries, such as "what was n1's term at step 500?"

The trace holds, for each step:
- Turns.
- Lost messages.
- External events: faults, process state changes, invariant violations, and changes of the zones or a node's settings.

Whenever a process starts, or tracing begins on a running process, a *snapshot turn* gives the node's whole state.

Invariant: the trace only grows, in chronological order, so the result of a query about past steps stays true.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Collection, Iterator, Sequence
from operator import attrgetter, itemgetter
from typing import Final, cast

import msgspec

from cluster.commands.places import NO_PLACES, Places
from cluster.core.policy import Policy
from cluster.core.raft.ready import Persisted, Tick
from cluster.core.types import NodeId
from cluster.debugger.explainer import TraceIndex
from cluster.debugger.protocol_set import ProtocolSet
from cluster.telemetry.events import FaultBegan, FaultEnded, PlacesChanged, ProcessChanged
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turns import (
    ExternalEvent,
    FieldChange,
    GapCause,
    LostMessage,
    SentMessage,
    TraceInterrupted,
    TraceRecord,
    Turn,
    Value,
)

_step = attrgetter("step")
_SILENT_CAUSES: Final = ("start", "member")  # of a `PlacesChanged` that only describes the cluster


class TracedMessage(msgspec.Struct, frozen=True, gc=False):
    """A message and its outcome. `received` and `lost` are both None while it is in flight or queued."""

    sent: SentMessage
    received: Turn | None
    lost: LostMessage | None


class Gap(msgspec.Struct, frozen=True, gc=False):
    """A period that is missing from a node's trace, between two steps. `resumed_step` is None if it has not ended."""

    node: NodeId
    cause: GapCause
    last_known_step: int
    resumed_step: int | None

    def overlaps(self, since_step: int, until_step: int) -> bool:
        """Check whether the gap may hide turns after `since_step`, up to `until_step`."""
        has_begun = self.last_known_step < until_step or self.cause is GapCause.BEFORE_TRACE
        return has_begun and (self.resumed_step is None or self.resumed_step > since_step)


class RunTrace:
    """An append-only trace with indexes. `turns`, `losses` and `events` are ordered by step, and are read-only."""

    def __init__(self, protocols: ProtocolSet) -> None:
        self.protocols = protocols
        self.first_step = 0  # above 0 in a trimmed trace
        self.start_policy = Policy()  # what all built-in nodes shared when they started
        self.place_changes: list[tuple[int, PlacesChanged]] = []  # each with its step
        self.turns: list[Turn] = []
        self.losses: list[LostMessage] = []
        self.events: list[ExternalEvent] = []
        self._indexes = {kind: kind() for explainer in protocols.explainers for kind in explainer.indexes}
        self._interruptions: list[TraceInterrupted] = []
        self._gaps: dict[NodeId, list[Gap]] = {}
        self._began_mid_run = False
        self._sent: dict[int, tuple[SentMessage, Turn]] = {}
        self._handled: dict[int, Turn] = {}
        self._lost: dict[int, LostMessage] = {}
        self._writes: dict[NodeId, dict[int, Turn]] = {}
        self._write_submitters: dict[int, Turn] = {}  # id of a write completion -> the turn that submitted the write
        self._changes: dict[tuple[NodeId, str], list[Turn]] = {}
        self._turns_of_node: dict[NodeId, list[Turn]] = {}
        self._processes: dict[NodeId, list[tuple[int, str]]] = {}  # step, and state from then on

    def add(self, record: TraceRecord) -> None:
        """Append and index the next turn, loss, external event or start of a gap."""
        if isinstance(record, LostMessage):
            self.losses.append(record)
            self._lost[record.number] = record
        elif isinstance(record, ExternalEvent):
            self._add_event(record)
        elif isinstance(record, TraceInterrupted):
            self._open_gap(record)
        else:
            self._add_turn(record)

    def _add_event(self, record: ExternalEvent) -> None:
        event = record.event
        if isinstance(event, PlacesChanged):
            self.place_changes.append((record.step, event))
            if event.cause in _SILENT_CAUSES:
                return
        elif isinstance(event, ProcessChanged):
            self._processes.setdefault(event.node, []).append((record.step, event.state))
        self.events.append(record)

    def _open_gap(self, interruption: TraceInterrupted) -> None:
        self._interruptions.append(interruption)
        node = interruption.node
        turns = self._turns_of_node.get(node)
        gaps = self._gaps.setdefault(node, [])
        self._writes.pop(node, None)  # the process may have restarted, and tokens start again at 1
        if not gaps or gaps[-1].resumed_step is not None:
            gaps.append(
                Gap(node, interruption.cause, turns[-1].step, None)
                if turns
                else Gap(node, GapCause.BEFORE_TRACE, 0, None)
            )

    def _close_gap(self, turn: Turn) -> None:
        """Record that a gap ends at a snapshot turn, if earlier turns of the node are missing."""
        node = turn.node
        is_first = node not in self._turns_of_node
        # Turns can be missing although no gap is open: before any TRACE_STARTED turn, and before a first turn that
        # has durable state from an earlier process.
        if turn.input_kind == TRACE_STARTED or (is_first and any(map(turn.change, self.protocols.durable_fields))):
            self._open_gap(TraceInterrupted(turn.step, node, GapCause.TRACING_OFF))
        self._began_mid_run |= is_first and turn.input_kind == TRACE_STARTED
        gaps = self._gaps.get(node)
        if gaps and gaps[-1].resumed_step is None:
            gaps[-1] = msgspec.structs.replace(gaps[-1], resumed_step=turn.step)

    def _add_turn(self, turn: Turn) -> None:
        if turn.input_kind in (START, TRACE_STARTED):
            self._close_gap(turn)
        for index in self._indexes.values():
            index.add(turn)
        self.turns.append(turn)
        self._turns_of_node.setdefault(turn.node, []).append(turn)
        self._handled[turn.trigger] = turn
        if (
            isinstance(turn.input, Persisted)
            and (submitter := self._writes.get(turn.node, {}).get(turn.input.token)) is not None
        ):
            self._write_submitters[turn.trigger] = submitter
        for sent in turn.sent:
            self._sent[sent.number] = (sent, turn)
        for token in turn.writes:
            self._writes.setdefault(turn.node, {})[token] = turn
        for changed in turn.changed:
            self._changes.setdefault((turn.node, changed.field), []).append(turn)

    def protocol_index[IndexT: TraceIndex](self, kind: type[IndexT]) -> IndexT:
        """Return a protocol's own index of the turns, such as Raft's `LogReplay`.

        `kind` is one of the classes that the protocol lists in `Explainer.indexes`.
        """
        return cast(IndexT, self._indexes[kind])

    def trimmed_to(self, step: int, nodes: Sequence[NodeId]) -> RunTrace:
        """Return a copy without the steps before `step`. The copy starts with the nodes' state and active faults."""
        trimmed = RunTrace(self.protocols)
        trimmed.first_step = step
        trimmed.start_policy = self.start_policy
        fields = self.protocols.state_fields
        for node in nodes:
            trimmed._processes[node] = [(step, self.process_state(node, step))]
            values = [FieldChange(field, initial, self.value(node, field, step)) for field, initial in fields.items()]
            changed = tuple([value for value in values if value.before != value.after])
            last = self.turns_of(node, step)
            if last:
                reports = self.protocols.snapshot_state(self, node, step)
                snapshot = Turn(
                    step, last[-1].at_us, node, TRACE_STARTED, trigger=0, input=Tick(), changed=changed, reports=reports
                )
                trimmed.add(msgspec.structs.replace(snapshot, clock_offset_us=last[-1].clock_offset_us))
            if last and (gap := self.gap_at(node, step)) is not None:
                trimmed._gaps[node].append(Gap(node, gap.cause, step - 1, None))
        records: list[Turn | TraceInterrupted] = [
            interruption for interruption in self._interruptions if interruption.step > step
        ]
        for record in sorted([*records, *self.turns_after(step)], key=_step):
            trimmed.add(record)
        ended = {each.event.id for each in self.events if isinstance(each.event, FaultEnded) and each.step <= step}
        for external_event in self.events:
            event = external_event.event
            if external_event.step > step or (isinstance(event, FaultBegan) and event.id not in ended):
                trimmed.add(external_event)
        trimmed.place_changes = list(self.place_changes)
        for lost in self.losses:
            if lost.step > step and trimmed.find_message(lost.number) is not None:
                trimmed.add(lost)
        return trimmed

    # ---- steps and turns ----------------------------------------------------------------------------------------

    @property
    def last_step(self) -> int:
        """The last step with a node input, fault, process change or violation."""
        return max(_last_step(self.turns), _last_step(self.events))

    def is_discarded(self, step: int) -> bool:
        """Check whether trimming has removed a step. Step 0 and the starts of active faults always remain."""
        return 0 < step < self.first_step and not self.events_at(step)

    def turns_at(self, step: int) -> Sequence[Turn]:
        """Return the turns of one step. There are none if it only involved a client, a disk or a lost message."""
        return self.turns[bisect_left(self.turns, step, key=_step) : bisect_right(self.turns, step, key=_step)]

    def last_turn_until(self, step: int) -> Turn:
        """Return the newest turn of any node up to and including `step`. There must be one."""
        return self.turns[bisect_right(self.turns, step, key=_step) - 1]

    def turns_after(self, step: int) -> Sequence[Turn]:
        return self.turns[bisect_right(self.turns, step, key=_step) :]

    def turns_within(self, after_step: int, until_step: int) -> Sequence[Turn]:
        turns = self.turns
        return turns[bisect_right(turns, after_step, key=_step) : bisect_right(turns, until_step, key=_step)]

    def next_turn_of(self, node: NodeId, after_step: int) -> Turn | None:
        turns = self._turns_of_node.get(node, [])
        position = bisect_right(turns, after_step, key=_step)
        return turns[position] if position < len(turns) else None

    def events_at(self, step: int) -> Sequence[ExternalEvent]:
        """Return the faults, process changes and violations of one step."""
        events = self.events
        return events[bisect_left(events, step, key=_step) : bisect_right(events, step, key=_step)]

    def turns_of(self, node: NodeId, until_step: int) -> Sequence[Turn]:
        """Return the turns of one node up to and including step `until_step`."""
        turns = self._turns_of_node.get(node, [])
        return turns[: bisect_right(turns, until_step, key=_step)]

    @property
    def nodes(self) -> Collection[NodeId]:
        """The nodes that have handled at least one input."""
        return self._turns_of_node.keys()

    def process_state(self, node: NodeId, step: int) -> str:
        """Return a process's state as of `step`: "up", "paused", "down", or "starting" before any event."""
        states = self._processes.get(node, [])
        position = bisect_right(states, step, key=itemgetter(0))
        return states[position - 1][1] if position else "starting"

    def places_at(self, step: int) -> Places:
        """Return the zones and the nodes' own settings as of the end of `step`."""
        position = bisect_right(self.place_changes, step, key=itemgetter(0))
        return self.place_changes[position - 1][1].places if position else NO_PLACES

    def last_process_change(self, node: NodeId, step: int) -> ExternalEvent | None:
        for record in reversed(self.events):
            if record.step <= step and isinstance(record.event, ProcessChanged) and record.event.node == node:
                return record
        return None

    def turn_index(self, turn: Turn) -> int:
        """Return a turn's index among the turns of its node. This orders turns that have the same step."""
        turns = self._turns_of_node[turn.node]
        position = bisect_left(turns, turn.step, key=_step)
        while turns[position] is not turn:
            position += 1
        return position

    def turns_back_from(self, node: NodeId, step: int) -> Iterator[Turn]:
        """Yield the turns of one node up to and including `step`, newest first."""
        turns = self._turns_of_node.get(node, [])
        return (turns[position] for position in reversed(range(bisect_right(turns, step, key=_step))))

    def turns_before(self, turn: Turn) -> Iterator[Turn]:
        """Yield the earlier turns of the same node, newest first."""
        turns = self._turns_of_node[turn.node]
        return (turns[position] for position in reversed(range(self.turn_index(turn))))

    def turns_between(self, first: Turn, last: Turn) -> Sequence[Turn]:
        """Return the turns of one node between two of its turns, excluding both."""
        return self._turns_of_node[first.node][self.turn_index(first) + 1 : self.turn_index(last)]

    # ---- gaps ---------------------------------------------------------------------------------------------------

    def find_gap(self, node: NodeId, since_step: int, until_step: int) -> Gap | None:
        """Return the newest gap that may hide turns of `node` after `since_step`, up to `until_step`."""
        if self._began_mid_run and node not in self._turns_of_node:
            return Gap(node, GapCause.BEFORE_TRACE, 0, None)
        return next((gap for gap in reversed(self._gaps.get(node, ())) if gap.overlaps(since_step, until_step)), None)

    def gap_at(self, node: NodeId, step: int) -> Gap | None:
        """Return the gap that hides the state of `node` as of `step`, or None if that state is known."""
        return self.find_gap(node, step, step)

    def gap_before(self, turn: Turn) -> Gap:
        """Return the gap that ends at `turn`, which must be the snapshot turn with which tracing began or resumed."""
        return next(gap for gap in self._gaps[turn.node] if gap.resumed_step == turn.step)

    # ---- causes -------------------------------------------------------------------------------------------------

    def find_message(self, message_id: int) -> TracedMessage | None:
        """Return a message by id, or None if it has not been sent or the id belongs to something else, like a timer."""
        found = self._sent.get(message_id)
        return (
            None
            if found is None
            else TracedMessage(found[0], self._handled.get(message_id), self._lost.get(message_id))
        )

    def message_outcome(self, message: TracedMessage, until_step: int) -> Turn | LostMessage | Gap | None:
        """Return what happened to a message up to step `until_step`.

        The result is the turn that received it, its loss, a gap that hides its outcome, or None if it is in flight.
        """
        sent = message.sent
        if message.received is not None:
            return message.received if message.received.step <= until_step else None
        lost = message.lost
        # When a process exits, all messages not known to be received count as lost. It may have received them in a gap.
        is_inferred = (
            lost is not None and lost.cause == "down" and self.process_state(sent.receiver, sent.step) != "down"
        )
        if lost is None or is_inferred:
            end = until_step if lost is None else min(until_step, lost.step)
            gap = self.find_gap(sent.receiver, sent.step, end) or self.find_gap(sent.sender, sent.step, end)
            if gap is not None:
                return gap
        return lost if lost is not None and lost.step <= until_step else None

    def handling_turn(self, input_id: int) -> Turn | None:
        """Return the turn that handled the input with this id, which need not be a message."""
        return self._handled.get(input_id)

    def sending_turn(self, message_id: int) -> Turn | None:
        found = self._sent.get(message_id)
        return None if found is None else found[1]

    def cause_of(self, turn: Turn) -> Turn | None:
        """Return the turn that produced the input of `turn`, by sending the message or submitting the disk write.

        Return None if the input came from a timer, a client, an operator or a fault.
        """
        sent = self._sent.get(turn.trigger)
        return sent[1] if sent is not None else self._write_submitters.get(turn.trigger)

    def last_change(self, node: NodeId, field: str, until_step: int) -> Turn | None:
        """Return the last turn up to step `until_step` that changed a field of `node`, or None if it never changed."""
        turns = self._changes.get((node, field), [])
        before = bisect_right(turns, until_step, key=_step)
        return turns[before - 1] if before else None

    def changes_of(self, node: NodeId, field: str, until_step: int) -> Sequence[Turn]:
        """Return the turns up to step `until_step` that changed a field of `node`, oldest first."""
        turns = self._changes.get((node, field), [])
        return turns[: bisect_right(turns, until_step, key=_step)]

    def _recorded_change_before(self, turn: Turn, field: str) -> Turn | None:
        position = self.turn_index(turn)
        return next(
            (
                change
                for change in reversed(self.changes_of(turn.node, field, turn.step))
                if self.turn_index(change) < position
            ),
            None,
        )

    def change_before(self, turn: Turn, field: str) -> Turn | Gap | None:
        """Return the node's last turn before `turn` that changed `field`, or None.

        If a gap may hide that change, return the gap instead.
        """
        found = self._recorded_change_before(turn, field)
        if found is not None and found.input_kind == TRACE_STARTED:
            return self.find_gap(turn.node, found.step, turn.step) or self.gap_before(found)
        return self.find_gap(turn.node, 0 if found is None else found.step, turn.step) or found

    def value_before(self, turn: Turn, field: str) -> Value:
        """Return the value that a field had when `turn` began."""
        return self._value_set_by(self._recorded_change_before(turn, field), field)

    def int_value(self, node: NodeId, field: str, step: int) -> int:
        """Return the value of a numeric field as of the end of `step`, or 0 if it is unknown."""
        value = self.value(node, field, step)
        return value if isinstance(value, int) else 0

    def changes_on_all_nodes(self, field: str) -> list[Turn]:
        """Return the turns of all nodes that changed `field`, in no particular order."""
        return [turn for (_, changed), turns in self._changes.items() if changed == field for turn in turns]

    def value(self, node: NodeId, field: str, step: int) -> Value:
        """Return the value of a node's field as of the end of `step`."""
        return self._value_set_by(self.last_change(node, field, step), field)

    def _value_set_by(self, turn: Turn | None, field: str) -> Value:
        """Return the value that a turn gave to a field, or the field's initial value if there is no such turn."""
        changed = None if turn is None else turn.change(field)
        return self.protocols.state_fields.get(field) if changed is None else changed.after


def _last_step(records: Sequence[Turn | ExternalEvent]) -> int:
    return records[-1].step if records else 0
