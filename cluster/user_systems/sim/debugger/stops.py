"""Translates a step of the debugger's trace into the node, time and message at which a rerun must stop."""

from collections.abc import Mapping
from typing import Final, NamedTuple, TypeGuard

from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.debugger.user_systems.run import ObservedRun
from cluster.telemetry.event_types.messages import MessageRecord
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.telemetry.event_types.traffic import DISK_TAG
from cluster.telemetry.events import CheckStatusChanged, ProcessChanged
from cluster.telemetry.tracing.observed import Delivered, Emitted, Noted, StateObserved
from cluster.telemetry.tracing.turns import Turn
from cluster.user_systems.checking.checkers import NO_CRASHES, PROTOCOL

_ADVICE: Final = "go to a step at which a node receives or sends a message"


class Stop(NamedTuple):
    """Where a rerun stops. Without a `node`, it stops only at the program's own breakpoints."""

    step: int = 0
    node: NodeId = ""
    at_us: Micros = 0
    message: MessageRecord | None = None
    is_sent: bool = False
    log_line: str | None = None  # like the next two, only for a server
    is_exit: bool = False
    check_name: str = ""  # the check that this step's state violates


def find_stop(run: ObservedRun, step: int, violators: Mapping[str, StateViolated]) -> Stop:
    """Return the stop for a step. Raise `UsageError`, with what to choose instead, if no node runs at that step."""
    if run.opened.servers:
        return _find_server_stop(run, step, violators)
    if step == 0:
        return Stop()
    for turn in run.trace.turns_at(step):
        if turn.node not in run.opened.nodes:
            raise UsageError(f"step {step} belongs to a client or a service: {_suggest_node_step(run, turn)}")
        return (
            _build_stop(turn)
            if isinstance(turn.input, Delivered | Emitted)
            else find_stop_at(run, turn.node, turn.at_us, step)
        )
    for event in (record.event for record in run.trace.events_at(step)):
        if isinstance(event, CheckStatusChanged):
            return _find_violation_stop(run, step, event.check_name, violators)
        if _is_exit(event):
            return find_stop_at(run, event.node, event.at_us, step)
    for loss in run.trace.losses:
        if loss.step == step and (message := run.trace.find_message(loss.number)):
            raise UsageError(f"m{loss.number} is lost at step {step}: use 'to {message.sent.step}' for its sender")
    raise UsageError(f"step {step} is a fault or a change of a process, at which no node runs: {_ADVICE}")


def _find_server_stop(run: ObservedRun, step: int, violators: Mapping[str, StateViolated]) -> Stop:
    for turn in (turn for turn in run.trace.turns_at(step) if turn.node in run.opened.nodes):
        match turn.input:
            case Delivered() | Emitted():
                return _build_stop(turn)
            case StateObserved():
                names = (name for name, each in violators.items() if (each.node, each.at_us) == (turn.node, turn.at_us))
                return Stop(step, turn.node, turn.at_us, check_name=next(names, ""))
            case Noted(kind="log", text=text) if not text.startswith(DISK_TAG):
                return Stop(step, turn.node, turn.at_us, log_line=text)
    for event in (record.event for record in run.trace.events_at(step)):
        if _is_exit(event):
            return Stop(step, event.node, event.at_us, is_exit=True)
        if isinstance(event, CheckStatusChanged) and (proof := violators.get(event.check_name)):
            return Stop(step, proof.node, proof.at_us, check_name=event.check_name)
        if isinstance(event, CheckStatusChanged) and event.check_name == NO_CRASHES and event.detail:
            exits = [
                each for each in run.trace.events if _is_exit(each.event) and each.event.node in event.detail.nodes
            ]
            return _find_server_stop(run, max((each.step for each in exits if each.step < step), default=0), violators)
    raise UsageError(f"no server runs at step {step}: go to a server's log line, change of state, packet or exit")


def find_stop_at(run: ObservedRun, node: NodeId, at_us: Micros, step: int = 0) -> Stop:
    """Return the stop at the first message that a node receives at a time, or else at the start of its turn.

    Without `step`, the node has already stopped, and it is unknown which of several messages it is handling.
    """
    turns = [turn for turn in run.trace.turns_of(node, run.steps_available) if turn.at_us == at_us]
    received = [turn for turn in turns if isinstance(turn.input, Delivered)]
    if len(received) == 1 or (received and step):
        return _build_stop(received[0])
    return Stop(step or (turns[0].step if turns else 0), node, at_us)


def _find_violation_stop(run: ObservedRun, step: int, check: str, violators: Mapping[str, StateViolated]) -> Stop:
    exits = (record.event for record in run.trace.events if record.step < step and _is_exit(record.event))
    cause = next(exits, None) if check == PROTOCOL else violators.get(check)
    if cause is None:
        raise UsageError("no single step of a node caused this violation: go to a step that 'why violation' lists")
    return find_stop_at(run, cause.node, cause.at_us, step)


def _is_exit(event: object) -> TypeGuard[ProcessChanged]:
    return isinstance(event, ProcessChanged) and event.reason == "exited"


def _build_stop(turn: Turn) -> Stop:
    assert isinstance(turn.input, Delivered | Emitted), "the turn has a message"
    return Stop(turn.step, turn.node, turn.at_us, turn.input.message.record, isinstance(turn.input, Emitted))


def _suggest_node_step(run: ObservedRun, turn: Turn) -> str:
    message = run.trace.find_message(turn.sent[0].number if turn.sent else turn.trigger)
    if message is not None and not turn.sent:
        return f"use 'to {message.sent.step}', where {message.sent.sender} sends the message"
    if message is not None and message.received is not None:
        return f"use 'to {message.received.step}', where {message.received.node} receives the message"
    return _ADVICE
