"""`ObservedRun`: gives the debugger a live or recorded lab of user-supplied nodes.

The nodes are observed from outside, through the log of the router. The router's log and the lab's events, such as
faults, are merged into a trace. *Host time* is the host's monotonic clock.

Invariants:
- Steps are in time order. The router's log arrives later than the lab's events, so both are queued and sorted first.
- Memory is bounded: while the lab runs, the older half of a full trace is discarded. Steps keep their numbers.
"""

from bisect import bisect_right
from functools import cached_property
from operator import itemgetter
from typing import Final

from msgspec.structs import replace

from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.answers.violations import RecordedViolation, list_violations
from cluster.debugger.logged_run import LoggedRun
from cluster.debugger.traces.participants import sort_participants
from cluster.debugger.traces.step_times import StepTimes
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.builder import LabEvent, TraceBuilder
from cluster.debugger.user_systems.evidence import SIMULATED_RUN
from cluster.debugger.user_systems.requests.timeline import RequestTimeline
from cluster.debugger.user_systems.servers import ServerEvent
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.diagnosis import Diagnosis
from cluster.failure_story.model import FailureStory
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import (
    MESSAGE_DELIVERED,
    MESSAGE_DROPPED,
    MESSAGE_HELD,
    MESSAGE_IN_FLIGHT,
    MessageRecord,
    MessagesLogged,
)
from cluster.telemetry.event_types.reported_state import STATES_MERGED, StateReported, StateViolated
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.servers import build_server_dialect
from cluster.telemetry.events import (
    CheckStatusChanged,
    Event,
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    LabOpened,
    NodeWarning,
    ProcessChanged,
    RoleReported,
    SuspicionChanged,
)
from cluster.telemetry.history.history_line import HistoryLine
from cluster.text.plaintext import mask_controls

STEPS_MAX: Final = 100_000  # a message takes up to two steps: its sending, and its delivery or loss
# Messages form one broadcast if they are sent within this time and have the same sender, type and cause (such as the
# request that triggered them).
BROADCAST_SPAN_US: Final[Micros] = 5 * MS
# An upper bound on the interval between two batches of the router's message log.
_LOG_INTERVAL_US: Final[Micros] = 100 * MS
# A message ID above all real ones. In a `_SortKey`, it sorts a lab event after all messages with the same time.
_AFTER_ALL_MESSAGES: Final = 1 << 62

# The sort key of a queued entry: (time, message ID, 0 for sending or 1 for a later state). The ID orders messages with
# the same time. In a simulated run, a node's reports take the ID of the message that it handled, and 2.
_SortKey = tuple[Micros, int, int]
# A queued entry: the sending of one or more messages (a list), a later state of one message, or a lab event.
_QueueEntry = list[MessageRecord] | MessageRecord | LabEvent | ServerEvent


class ObservedRun(LoggedRun):
    """The run of a lab of user-supplied nodes, as the debugger reads it.

    Queue events with `add_event`. `merge_until` then orders them by time and appends them to `trace`.

    Attributes:
        over: Whether the lab has ended. The trace of an ended lab is never trimmed.
        reported_us: The host time up to which the router has reported all messages.
        undelivered: The traced messages that are in flight, or that an operator holds back, by ID.
    """

    injected_bugs: tuple[str, ...] = ()

    def __init__(self, opened: LabOpened, *, over: bool, steps_max: int = STEPS_MAX) -> None:
        self.opened = opened
        self.over = over
        self.violation: RecordedViolation | None = None
        self.reported_us: Micros = 0
        self.undelivered: dict[int, MessageRecord] = {}
        self._builder = TraceBuilder(opened.nodes, opened.at_us)
        self._evidence = self._builder.protocols.explainer.evidence
        self._evidence.records.add(opened)
        self._evidence.workload = opened.workload
        self._evidence.is_simulated = opened.run == SIMULATED_RUN
        self._evidence.has_exact_inputs = self._evidence.is_simulated and not opened.servers
        if opened.servers:
            self.trace.protocols.server_names = {each.node: mask_controls(each.name) for each in opened.servers}
            self.trace.protocols.dialect = replace(build_server_dialect(opened.servers), is_simulated=True)
        self._steps_max = steps_max
        self._state_gap = ""
        self._lost_responses: set[tuple[Micros, str, str]] = set()  # time, sender and receiver
        self._queue: list[tuple[_SortKey, _QueueEntry]] = []
        self._queued_ids: set[int] = set()  # the messages whose sending is in `_queue`
        self._violated_state_checks: set[str] = set()
        self._reports: list[tuple[NodeId, StateReported | CheckStatusChanged]] = []  # not in `_queue` yet

    @property
    def trace(self) -> RunTrace:
        return self._builder.trace

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes, followed by the clients and services that have exchanged messages with them."""
        return tuple(sort_participants(self._builder.participants))

    @property
    def untraced_count(self) -> int:
        """The number of messages missing from the trace because the router's log is rate-limited."""
        return self._evidence.unlogged_count

    @property
    def gap_warning(self) -> str:
        """A one-line warning if messages or changes of state are missing from the trace, or ""."""
        excess = "packets above the size limit" if self.opened.servers else "messages above the rate limit"
        messages = f"{self.untraced_count:,} {excess} are not traced" if self.untraced_count else ""
        return "; ".join(filter(None, (messages, self._state_gap)))

    def to_trace_time(self, host_us: Micros) -> Micros:
        return host_us - self.opened.at_us

    def set_diagnosis(self, diagnosis: Diagnosis | None) -> None:
        """Set what `why violation` reports about the experiments on this run."""
        self._evidence.diagnosis = diagnosis

    def build_story(self) -> FailureStory | None:
        return build_failure_story(self._evidence.records, self._evidence.diagnosis)

    @cached_property
    def request_timeline(self) -> RequestTimeline | None:
        """The requests of an application's finished run, or None if it is another run or none were recorded."""
        records = self._evidence.records
        is_application = self.opened.checks or any(server.is_driver for server in self.opened.servers)
        if self.over and is_application and records.requests:
            return RequestTimeline(self, records)
        return None

    def add_event(self, event: Event | HistoryLine) -> None:
        """Queue a lab event, or the batch of the router's log that the event carries."""
        self._evidence.records.add(event)
        self._note_application_event(event)
        match event:
            case MessagesLogged():
                self._evidence.unlogged_count += event.skipped
                self.reported_us = max(self.reported_us, event.at_us)
                self._queue_messages(event.records)
            case traffic.TrafficCounted():
                self.reported_us = max(self.reported_us, event.at_us - _LOG_INTERVAL_US)
            case traffic.StderrLogged():
                self._add_output(event)
            case HistoryLine() | SuspicionChanged() | ProcessChanged(reason="exited") if self.opened.servers:
                self._queue.append(((event.at_us, _AFTER_ALL_MESSAGES - 1, 3), event))  # after the output
            case RunChecked():
                self._evidence.result = event
            case NodeWarning() if event.message == STATES_MERGED:
                self._state_gap = event.message
            case StateReported():
                self._reports.append((event.node, event))
            case StateViolated():
                start_us = self.opened.at_us
                facts = tuple(replace(fact, at_us=fact.at_us - start_us) for fact in event.facts)
                proof = replace(event, at_us=event.at_us - start_us, facts=facts)
                self._evidence.state_violations.setdefault(event.check_name, proof)
            case CheckStatusChanged(state="violated"):
                self._queue_violation(event)
            case RoleReported():  # follows the messages from which it was inferred
                self._queue.append(((event.at_us, _AFTER_ALL_MESSAGES, 0), event))
            case FaultBegan() | FaultEnded() | FreezeChanged() | ProcessChanged():
                self._queue.append(((event.at_us, 0, 0), event))

    def _note_application_event(self, event: Event | HistoryLine) -> None:
        match event:
            case traffic.PhaseChanged(phase=traffic.PHASE_FINISHING) if self._builder.finishing_host_us is None:
                self._builder.finishing_host_us = event.at_us
            case RequestsLogged() if self._evidence.is_simulated:
                for request in event.records:
                    if request.loss == "response":
                        self._lost_responses.add((request.ended_us, request.target, request.source))

    def _add_output(self, event: traffic.StderrLogged) -> None:
        """Make each line of a server a step. A message node's lines are shown with its messages instead."""
        self._evidence.stderr.missing_count += event.skipped
        for line in event.lines:
            if self.opened.servers:
                self._queue.append(((line.at_us, _AFTER_ALL_MESSAGES - 1, 0), line))
            else:
                self._evidence.stderr.add(replace(line, at_us=line.at_us - self.opened.at_us))

    def _queue_violation(self, event: CheckStatusChanged) -> None:
        if self.violation is None or event.at_us < self.violation.at_us:
            self.violation = RecordedViolation(event.check_name, event.evidence, event.at_us)
        proof = self._evidence.state_violations.get(event.check_name)
        if proof is None:
            self._queue.append(((event.at_us, _AFTER_ALL_MESSAGES, 0), event))
        elif event.check_name not in self._violated_state_checks:  # later reports only update the check's counts
            self._violated_state_checks.add(event.check_name)
            self._reports.append((proof.node, replace(event, at_us=self.opened.at_us + proof.at_us)))

    def _queue_reports(self) -> None:
        """Queue each report after the last message that its node received at that time, and before those it sent."""
        last_inputs: dict[tuple[str, Micros], int] = {}
        for _, entry in self._queue if self._evidence.has_exact_inputs and self._reports else ():
            if isinstance(entry, MessageRecord) and entry.state == MESSAGE_DELIVERED:
                turn = (entry.dest, entry.changed_us)
                last_inputs[turn] = max(entry.id, last_inputs.get(turn, 0))
        # In real time, stderr is read separately, so a report only follows the messages up to its time.
        default_id = 0 if self._evidence.has_exact_inputs else _AFTER_ALL_MESSAGES - 1
        for node, report in self._reports:
            self._queue.append(((report.at_us, last_inputs.get((node, report.at_us), default_id), 2), report))
        self._reports = []

    def _queue_messages(self, records: tuple[MessageRecord, ...]) -> None:
        broadcasts: dict[tuple[str, str, int, str], list[MessageRecord]] = {}
        for record in sorted(records, key=lambda record: record.id):
            self._queue.append(((record.changed_us, record.id, 1), record))
            if record.id in self._queued_ids or self.trace.find_message(record.id) is not None:
                continue
            self._queued_ids.add(record.id)
            key = (record.sender, record.type, record.cause, record.cause_kind)
            is_copy = key in broadcasts and record.sent_us - broadcasts[key][0].sent_us <= BROADCAST_SPAN_US
            if is_copy and not self.opened.servers:
                broadcasts[key].append(record)
            else:
                broadcasts[key] = [record]
                self._queue.append(((record.sent_us, record.id, 0), broadcasts[key]))

    def merge_until(self, until_us: Micros) -> None:
        """Add the queued events up to host time `until_us` to the trace, and trim the trace if it is full."""
        self._queue_reports()
        self._queue.sort(key=itemgetter(0))
        count = bisect_right(self._queue, until_us, key=lambda entry: entry[0][0])
        entries = self._queue[:count]
        # The first report that follows a delivery becomes a part of that turn.
        states = {key[1]: each for key, each in reversed(entries) if isinstance(each, StateReported)}
        merged = None
        for _, entry in entries:
            if isinstance(entry, MessageRecord):
                state = states.pop(entry.id, None) if entry.state == MESSAGE_DELIVERED else None
                merged = state or merged
                self._append_update(entry, state)
            elif isinstance(entry, list):
                self._queued_ids.difference_update([record.id for record in entry])
                self._builder.add_sent_messages(entry)
            elif isinstance(entry, ServerEvent):
                self._builder.add_note(entry)
            elif entry is not merged:
                self._builder.add_event(entry)
        del self._queue[:count]
        if not self.over and self.steps_available - self.trace.first_step > self._steps_max:
            self._trim()

    def _append_update(self, record: MessageRecord, state: StateReported | None) -> None:
        is_discarded = (record.changed_us, record.sender, record.dest) in self._lost_responses
        if is_discarded and record.state == MESSAGE_DELIVERED:  # to the caller's machine, but not to the caller
            record = replace(record, state=MESSAGE_DROPPED, reason="closed")
        self._builder.add_message_update(record, state)
        if record.state in (MESSAGE_HELD, MESSAGE_IN_FLIGHT):
            self.undelivered[record.id] = record
        else:
            self.undelivered.pop(record.id, None)

    def _trim(self) -> None:
        """Discard the older half of the trace."""
        step = self.steps_available - self._steps_max // 2
        self._builder.trace = self.trace.trimmed_to(step, self.opened.nodes)
        self.step_times.discard_before(step, keep=[event.step for event in self.trace.events])
        for record in self.undelivered.values():
            self._builder.add_message_update(record)  # a held message must stay selectable, however old it is

    # ---- `DebuggableRun` ----------------------------------------------------------------------------------------

    @property
    def step_times(self) -> StepTimes:
        return self._builder.times

    @property
    def violation_step(self) -> int:
        """The step of the first violation that the trace still has, or 0 if there is none."""
        return next((step for step, _ in list_violations(self.trace)), 0)
