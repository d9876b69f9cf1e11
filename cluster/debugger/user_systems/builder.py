"""Builds the debugger's trace for user-supplied nodes.

There are two sources: lab events, such as faults, and the message log of the router.

A step at which a node or a client acts is a `Turn`. For example, a logged message from n1 to n2 becomes two turns: n1
sends it, and n2 receives it. In a simulated run, the second turn includes the change of state that n2 reported.

Invariant: in the trace, every message is sent before it is delivered or lost.
"""

from collections import deque
from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from cluster.commands.state_conditions import UNKNOWN
from cluster.core.raft.ready import Tick, Truncated
from cluster.core.types import SECOND, Micros, NodeId
from cluster.debugger.message_kinds import MessageKind
from cluster.debugger.traces.participants import OTHER_PARTICIPANTS
from cluster.debugger.traces.step_times import StepTimes
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.explainer import ObservedProtocols
from cluster.debugger.user_systems.requests.endings import describe_ending
from cluster.debugger.user_systems.servers import ServerEvent, build_note
from cluster.debugger.user_systems.states import find_state_change, state_at
from cluster.telemetry.event_types.messages import MESSAGE_DELIVERED, MESSAGE_DROPPED, MessageRecord
from cluster.telemetry.event_types.reported_state import ReportedState, StateReported
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, TYPES_MAX
from cluster.telemetry.events import (
    CheckStatusChanged,
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    ProcessChanged,
    RoleReported,
)
from cluster.telemetry.tracing import input_kinds
from cluster.telemetry.tracing.observed import (
    Delivered,
    Emitted,
    ObservedInput,
    ObservedMessage,
    RoleInferred,
    StateChanged,
    StateObserved,
)
from cluster.telemetry.tracing.turns import (
    ExternalEvent,
    FieldChange,
    LostMessage,
    SentMessage,
    TraceReport,
    Turn,
    Value,
)
from cluster.text.plaintext import mask_controls

LabEvent = FaultBegan | FaultEnded | FreezeChanged | CheckStatusChanged | ProcessChanged | RoleReported | StateReported

# Values of `Turn.input_kind`. A turn that receives a message uses the message's type instead.
SEND_TURN_KIND: Final = "(send)"  # the turn sends messages
ROLE_TURN_KIND: Final = "(role)"  # the turn changes a node's role
STATE_TURN_KIND: Final = "(state)"  # the turn changes a node's reported state, for an unknown reason
NOTE_TURN_KIND: Final = "(note)"  # the turn's input is `Noted`
# Placeholders for the type of a message.
NO_TYPE: Final = "(no type)"  # for a message without a type
OTHER_TYPES: Final = "(other)"  # for each new type after the limit on distinct types is reached
# The debugger's sequence diagram collapses *routine traffic*, such as heartbeats. A message type is routine if at least
# this many messages of that type per node were sent within `ROUTINE_WINDOW_US`.
ROUTINE_MESSAGES_PER_NODE: Final = 3
ROUTINE_WINDOW_US: Final[Micros] = 3 * SECOND

# The values of `Turn.input_kind` that have a special meaning. A message type with such a name is put in quotes.
_RESERVED_KINDS: Final = (
    input_kinds.START,
    input_kinds.TRACE_STARTED,
    input_kinds.RESUMED,
    input_kinds.DISK,
    input_kinds.TIMER,
    input_kinds.REQUEST,
    SEND_TURN_KIND,
    ROLE_TURN_KIND,
    STATE_TURN_KIND,
)
# Maps the router's `MessageRecord.reason` to the trace's `LostMessage.cause`.
_LOSS_CAUSES: Final = {
    "partition": "cut",
    "loss": "loss",
    "throttle": "throttle",
    "down": "down",
    "manual": "dropped",
    "closed": "closed",
}


class TraceBuilder:
    """Appends messages and lab events to `trace`. They must be added in time order.

    Times named `host_us` are on the host's monotonic clock. Times in the trace count from `opened_host_us`.
    """

    def __init__(self, nodes: Sequence[NodeId], opened_host_us: Micros) -> None:
        self.protocols = ObservedProtocols()
        self.trace = RunTrace(self.protocols)
        self.times = StepTimes()
        self.participants = set(nodes)
        self._nodes = frozenset(nodes)
        self._opened_host_us = opened_host_us
        self._recent: dict[tuple[str, bool], deque[Micros]] = {}  # send times, by type and whether lost
        self._faults: dict[int, FaultBegan] = {}
        self._processes: dict[NodeId, str] = {}
        self._up_since_us: dict[NodeId, Micros | None] = {}
        self._restarting: set[NodeId] = set()  # the nodes whose next process has no `START` turn yet
        self._starting: set[NodeId] = set()
        self._is_frozen = False
        self.finishing_host_us: Micros | None = None  # when the final checks began
        self._evidence = self.protocols.explainer.evidence

    def _next_step(self, host_us: Micros) -> tuple[int, Micros]:
        return self.times.add_step(host_us - self._opened_host_us)

    def _add_turn(
        self,
        host_us: Micros,
        node: str,
        input_kind: str,
        input: ObservedInput | Tick,
        received_message_id: int = 0,
        inferred: Mapping[str, Value] = {},
        state: StateChanged | None = None,
    ) -> None:
        """Add a turn that sends nothing. It sets the `inferred` fields, and changes the node's reported `state`."""
        step, at_us = self._next_step(host_us)
        values = dict(inferred)
        reports: tuple[TraceReport, ...] = ()
        if state is not None:
            values |= {field: after for field, (_, after) in state.changes.items()}
            self.protocols.add_reported_fields(state.after)
            reports = (state,) if state.deleted_range is None else (state, Truncated(*state.deleted_range, 0))
        changed = tuple(FieldChange(name, self.trace.value(node, name, step), value) for name, value in values.items())
        trigger = received_message_id or -step
        self.trace.add(Turn(step, at_us, node, input_kind, trigger, input, changed, reports=reports))

    # ---- messages -----------------------------------------------------------------------------------------------

    def add_sent_messages(self, records: Sequence[MessageRecord]) -> None:
        """Add one turn that sends `records`: a single message, or the copies of one broadcast."""
        messages = [ObservedMessage(record, self._count_and_check_routine(record)) for record in records]
        self._add_send_turn(records[0].sent_us, messages, is_edit=False)

    def _add_send_turn(self, host_us: Micros, messages: Sequence[ObservedMessage], *, is_edit: bool) -> None:
        """Add a turn that sends `messages`. With `is_edit`, it resends a message whose body the user has edited."""
        step, at_us = self._next_step(host_us)
        sender = self._register_participant(messages[0].record.sender)
        kind = self._register_kind(messages[0].record)
        sent = [
            SentMessage(
                message.record.id,
                step,
                max(0, message.record.sent_us - self._opened_host_us),
                sender,
                self._register_participant(message.record.dest),
                kind,
                message,
            )
            for message in messages
        ]
        emitted = Emitted(messages[0], is_edit)
        self.trace.add(Turn(step, at_us, sender, SEND_TURN_KIND, -step, emitted, sent=tuple(sent)))

    def add_message_update(self, record: MessageRecord, report: StateReported | None = None) -> None:
        """Add what is new about a message: an edit of its body by the user, its delivery or its loss.

        `report` is the receiver's change of state, if it belongs to the delivery.
        """
        traced = self.trace.find_message(record.id)
        if traced is None:
            # The router logged only the delivery or the loss, so add the turn that sent the message first.
            self.add_sent_messages([record])
        elif traced.received is not None or traced.lost is not None:
            return
        elif isinstance(traced.sent.message, ObservedMessage) and traced.sent.message.record.body != record.body:
            self._add_send_turn(record.changed_us, [ObservedMessage(record)], is_edit=True)
        if record.state == MESSAGE_DELIVERED:
            self._add_delivery(record, report)
        elif record.state == MESSAGE_DROPPED:
            self._add_loss(record)

    def _add_delivery(self, record: MessageRecord, report: StateReported | None) -> None:
        traced = self.trace.find_message(record.id)
        assert traced is not None, "the message was sent first"
        sent = traced.sent
        delivered = Delivered(sent.sender, ObservedMessage(record), is_notable=record.is_manual or self._is_frozen)
        state = None if report is None else self._prepare_state_change(report)
        self._add_turn(record.changed_us, sent.receiver, sent.kind, delivered, record.id, state=state)

    def _add_loss(self, record: MessageRecord) -> None:
        cause = _LOSS_CAUSES.get(record.reason, "overflow")
        fault = record.fault if cause in ("cut", "loss") else 0
        if cause == "throttle":  # on a link with several faults, `record.fault` may name another one
            fault = self._find_fault_id("throttle", record.sender)
        if cause == "down":
            fault = self._find_fault_id("crash", record.dest)
        where = "sender" if record.changed_us == record.sent_us else "receiver"
        self.trace.add(LostMessage(record.id, *self._next_step(record.changed_us), where, cause, fault))

    def _register_participant(self, name: str) -> str:
        """Register a sender or receiver, and return its name in the trace. All clients share one name."""
        participant = name if name in self._nodes or name in OTHER_PARTICIPANTS else ALL_CLIENTS
        self.participants.add(participant)
        return participant

    def _register_kind(self, record: MessageRecord) -> str:
        """Return the name under which the trace lists the message's type, and register the name if it is new."""
        name = mask_controls(record.type) or NO_TYPE
        if name in _RESERVED_KINDS:
            name = f'"{name}"'
        kinds = self.protocols.message_kinds
        if name not in kinds and len(kinds) >= TYPES_MAX:
            name = OTHER_TYPES
        if name not in kinds:
            self.protocols.add_kind(MessageKind(name), self.protocols.explainer)
        return name

    def _count_and_check_routine(self, record: MessageRecord) -> bool:
        """Count a new message, and return whether it is routine traffic, which the diagram collapses."""
        # Always show a message that an operator has sent, held or changed.
        if record.is_manual:
            return False
        # The traffic of a server, client or service is always routine. Between nodes, only the frequent types are.
        if self.protocols.server_names or not (record.sender in self._nodes and record.dest in self._nodes):
            return True
        key = (self._register_kind(record), record.state == MESSAGE_DROPPED or record.alteration is not None)
        if key not in self._recent:
            self._recent[key] = deque(maxlen=ROUTINE_MESSAGES_PER_NODE * len(self._nodes))
        times = self._recent[key]
        is_routine = len(times) == times.maxlen and record.sent_us - times[0] <= ROUTINE_WINDOW_US
        times.append(record.sent_us)
        return is_routine

    # ---- faults, processes and state ----------------------------------------------------------------------------

    def add_event(self, event: LabEvent) -> None:
        match event:
            case ProcessChanged() | RoleReported() | StateReported() if event.node not in self._nodes:
                return
            case ProcessChanged():
                self._add_process_change(event)
            case RoleReported():
                self._add_inferred_role(event)
            case StateReported():
                state = self._prepare_state_change(event)
                self._add_turn(event.at_us, event.node, self._infer_input_kind(event), StateObserved(), state=state)
            case FaultBegan():
                is_new = event.id not in self._faults
                self._faults[event.id] = event
                if is_new:
                    self._add_lab_event_step(event)
            case FaultEnded():
                self._faults.pop(event.id, None)
                self._add_lab_event_step(event)
            case FreezeChanged():
                self._is_frozen = event.frozen
            case CheckStatusChanged():
                self._add_violation(event)

    def add_note(self, event: ServerEvent) -> None:
        participant, note = build_note(event)
        if participant in self._nodes or participant == ALL_CLIENTS:  # a setup step has no column
            self._add_turn(event.at_us, self._register_participant(participant), NOTE_TURN_KIND, note)

    def _add_violation(self, event: CheckStatusChanged) -> None:
        """Add the violation of a state check to the step that caused it, and any other as a step of its own."""
        step = self.times.last_step
        proof = self._evidence.state_violations.get(event.check_name)
        turn = next(iter(self.trace.turns_at(step)), None)
        is_cause = proof and turn and find_state_change(turn) and (proof.node, proof.at_us) == (turn.node, turn.at_us)
        if is_cause and not self.trace.events_at(step):  # `why STEP` explains one violation
            self.trace.add(ExternalEvent(step, replace(event, at_us=self.times.time_of(step))))
        else:
            self._add_lab_event_step(event)

    def _add_lab_event_step(
        self, event: FaultBegan | FaultEnded | CheckStatusChanged | ProcessChanged, previous_state: str = ""
    ) -> None:
        """Add a lab event as a step that is not a turn. `previous_state` is a process's state before its change."""
        step, at_us = self._next_step(event.at_us)
        ending = ""
        if isinstance(event, ProcessChanged):
            ending = describe_ending(self._evidence.records, event, self.finishing_host_us)
        self.trace.add(ExternalEvent(step, replace(event, at_us=at_us), previous_state, ending))

    def _add_process_change(self, event: ProcessChanged) -> None:
        """Add the start, crash, pause or resumption of a process."""
        previous = self._processes.get(event.node, "")
        if event.state == "starting":
            self._starting.add(event.node)
            return
        # A process that ends during its recovery goes from down to down.
        if event.state == previous and not (previous == "down" and event.node in self._starting):
            return
        if event.state != "paused":
            self._starting.discard(event.node)
        # Freezing the lab also pauses processes, so add a pause only if a pause fault targets the node.
        if event.state == "paused" and not self._find_fault_id("pause", event.node):
            return
        self._processes[event.node] = event.state
        self._up_since_us[event.node] = event.at_us if event.state == "up" else None
        if event.state == "down":
            self._restarting.add(event.node)
        elif event.node in self._restarting:
            self._add_restart(event.at_us, event.node)
        self._add_lab_event_step(event, previous)

    def _add_restart(self, host_us: Micros, node: NodeId) -> None:
        self._restarting.discard(node)
        state = StateChanged(self._current_state(node), ReportedState())
        self._add_turn(host_us, node, input_kinds.START, Tick(), 0, {"role": UNKNOWN, "term": UNKNOWN}, state)

    def _current_state(self, node: NodeId) -> ReportedState:
        return state_at(self.trace, node, self.times.last_step)

    def _prepare_state_change(self, event: StateReported) -> StateChanged:
        """Return the change that `event` makes. A process can report before it is up, so first add its start."""
        if event.node in self._restarting and event.epoch != self._current_state(event.node).epoch:
            self._add_restart(event.at_us, event.node)
        before = self._current_state(event.node)
        turns = self.trace.turns_back_from(event.node, self.times.last_step)
        at_us = event.at_us - self._opened_host_us
        earlier_count = sum(bool(turn.sender) for turn in takewhile(lambda turn: turn.at_us == at_us, turns))
        return StateChanged(before, before.updated(event), earlier_count if self._evidence.has_exact_inputs else 0)

    def _infer_input_kind(self, event: StateReported) -> str:
        """Return the input of a turn without a message. In a simulated run, only a timer wakes a running node."""
        if not self._evidence.has_exact_inputs or self._evidence.unlogged_count:
            return STATE_TURN_KIND
        began_us = self._up_since_us.get(event.node)
        return input_kinds.TIMER if began_us is not None and began_us < event.at_us else STATE_TURN_KIND

    def _add_inferred_role(self, event: RoleReported) -> None:
        reported = self._current_state(event.node).fields
        if "role" in reported:
            return
        inferred: dict[str, Value] = {"role": event.role}
        if "term" not in reported:  # only a leader's messages show its term
            inferred["term"] = event.term if event.term and event.role == "leader" else UNKNOWN
        self._add_turn(event.at_us, event.node, ROLE_TURN_KIND, RoleInferred(event.reason), inferred=inferred)

    def _find_fault_id(self, fault_kind: str, node: str) -> int:
        """Return the id of an active fault on a node, such as a "crash", or 0."""
        return next((each.id for each in self._faults.values() if each.kind == fault_kind and node in each.targets), 0)
