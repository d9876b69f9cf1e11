"""`TrafficView`, the state of a lab of user-supplied nodes, and the reducer that builds it from events.

The events come from the router, which lets the user intercept messages. For example, the `hold` command delays matching
messages until the user releases them.
"""

import msgspec
from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.messages import (
    HELD_MAX,
    INTERVENTIONS_MAX,
    MESSAGE_HELD,
    MESSAGES_MAX,
    InterceptionChanged,
    MessageRecord,
    MessagesLogged,
    MessagesManipulated,
)
from cluster.telemetry.event_types.reported_state import ReportedState, StateReported, StateViolated
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.traffic import (
    PHASE_FAILED,
    PHASE_FINISHING,
    PHASE_RUNNING,
    PHASE_STARTING,
    STDERR_LINES_MAX,
    CrashObserved,
    DriverStopped,
    MilestoneReached,
    PhaseChanged,
    StderrLine,
    StderrLogged,
    StdinWritten,
    TrafficCounted,
    TrafficEvent,
)
from cluster.telemetry.reducers.bounded import keep_newest
from cluster.telemetry.reducers.request_groups import RequestGroups
from cluster.telemetry.reducers.spreads import Spreads

_STATE_VIOLATIONS_MAX = 32


class TrafficView(msgspec.Struct, frozen=True):
    """The observed state of a lab of user-supplied nodes. Sequences are oldest first.

    Attributes:
        failure: The error message if `phase` is `PHASE_FAILED`.
        started_us: When the workload started, or 0 if it has not. Times in a command script count from this moment.
        counts: The router's latest counters, by node, link and message type.
        messages: The newest messages, by ID.
        held: The messages that wait for the user to release them, by ID, even if `messages` no longer has them.
        messages_skipped, stderr_skipped: How many messages and stderr lines are missing because of a rate limit.
        interventions: The history of the commands with which the user manipulated messages.
        interception: The rules that currently intercept messages.
        result: The summary of the final checks, or None until they have run.
        is_usage_error: Whether `failure` is a usage error (exit code 2) rather than an environment failure.
        states: The state of each node that has reported any.
        state_violations: The proof of each violated check of those states.
        spreads: How the values of the `broadcast` workload reached the nodes.
        requests: The decoded requests of an application.
        awaited: Why the end of the run is delayed, or "".
    """

    phase: str = PHASE_STARTING
    failure: str = ""
    started_us: Micros = 0
    counts: TrafficCounted = TrafficCounted(0)
    messages: dict[int, MessageRecord] = {}
    held: dict[int, MessageRecord] = {}
    messages_skipped: int = 0
    stderr: dict[NodeId, tuple[StderrLine, ...]] = {}
    stderr_skipped: int = 0
    interventions: tuple[MessagesManipulated, ...] = ()
    interception: InterceptionChanged = InterceptionChanged(0)
    result: RunChecked | None = None
    is_usage_error: bool = False
    states: dict[NodeId, ReportedState] = {}
    state_violations: tuple[StateViolated, ...] = ()
    spreads: Spreads = Spreads()
    requests: RequestGroups = RequestGroups()
    awaited: str = ""


def fold_traffic(traffic: TrafficView, event: TrafficEvent) -> TrafficView:
    """Return the state after `event`."""
    match event:
        case TrafficCounted():
            return replace(traffic, counts=event)
        case MessagesLogged():
            return _with_messages(traffic, event)
        case StderrLogged():
            return _with_stderr(traffic, event)
        case PhaseChanged():
            return _with_phase(traffic, event)
        case MessagesManipulated():
            return replace(traffic, interventions=(*traffic.interventions, event)[-INTERVENTIONS_MAX:])
        case InterceptionChanged():
            return replace(traffic, interception=event)
        case RunChecked():
            return replace(traffic, result=event)
        case StateReported():
            state = traffic.states.get(event.node, ReportedState()).updated(event)
            return replace(traffic, states={**traffic.states, event.node: state})
        case StateViolated():
            return replace(traffic, state_violations=(*traffic.state_violations, event)[:_STATE_VIOLATIONS_MAX])
        case StdinWritten() | CrashObserved() | MilestoneReached() | DriverStopped() | RequestsLogged():
            return traffic


def _with_phase(traffic: TrafficView, event: PhaseChanged) -> TrafficView:
    if event.phase == PHASE_RUNNING:
        return replace(traffic, phase=PHASE_RUNNING, started_us=event.at_us)
    failure = event.detail if event.phase == PHASE_FAILED else ""
    awaited = event.detail if event.phase == PHASE_FINISHING else ""
    return replace(traffic, phase=event.phase, failure=failure, awaited=awaited, is_usage_error=event.is_usage_error)


def _with_messages(traffic: TrafficView, event: MessagesLogged) -> TrafficView:
    messages = dict(traffic.messages)
    held = dict(traffic.held)
    for record in event.records:
        messages[record.id] = record
        if record.state != MESSAGE_HELD:
            held.pop(record.id, None)
        elif len(held) < HELD_MAX or record.id in held:
            held[record.id] = record
    newest = {number: messages[number] for number in sorted(messages)[-MESSAGES_MAX:]}
    return replace(traffic, messages=newest, held=held, messages_skipped=traffic.messages_skipped + event.skipped)


def _with_stderr(traffic: TrafficView, event: StderrLogged) -> TrafficView:
    added: dict[NodeId, list[StderrLine]] = {}
    for line in event.lines:
        added.setdefault(line.node, []).append(line)
    stderr = dict(traffic.stderr)
    for node, lines in added.items():
        stderr[node] = (*stderr.get(node, ()), *lines)[-STDERR_LINES_MAX:]
    return replace(traffic, stderr=stderr, stderr_skipped=traffic.stderr_skipped + event.skipped)


def without_backlog(traffic: TrafficView) -> TrafficView:
    """Keep only the last few stderr lines and messages, so that the state is small enough for one protocol message."""
    stderr = {node: lines[-10:] for node, lines in traffic.stderr.items()}
    spreads = replace(traffic.spreads, by_value=keep_newest(traffic.spreads.by_value, 10))
    return replace(traffic, stderr=stderr, messages=keep_newest(traffic.messages, 100), spreads=spreads)
