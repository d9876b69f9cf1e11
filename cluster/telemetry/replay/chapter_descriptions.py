"""Describes an event in a short phrase, such as "n1 is killed", for the chapters of a recording.

During a replay, the user can jump between the chapters, which are labelled with these phrases.
"""

from collections.abc import Callable
from typing import Any

import msgspec

from cluster.commands import model, parse
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.telemetry import events as e
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.run_story.wording import name_zones, shorten_fault
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_duration
from cluster.text.event_phrases import format_election, format_predicate

_REPAIRS = {"crash": "restart", "stop": "restart", "pause": "resume", "isolate": "reconnect"}
_DISK_VERBS = {"hang": "hangs", "fail": "fails", "slow": "slows down", "full": "fills up"}
_VIOLATION_TEXTS = {"acked": "acknowledged writes are lost", "linearizable": "the client history is not linearizable"}


def describe_event(before: ClusterView, view: ClusterView, event: e.Event) -> str:
    """Describe the event that turned the view `before` into `view`. Return "" if it is not noteworthy."""
    describe = _EVENT_DESCRIBERS.get(type(event))
    return "" if describe is None else describe(before, view, event)


def _describe_role_change(before: ClusterView, view: ClusterView, event: e.RoleReported) -> str:
    return f"{event.node} {format_election(event.term)}" if event.role == "leader" else ""


def _describe_fault_began(before: ClusterView, view: ClusterView, event: e.FaultBegan) -> str:
    """Describe a new fault, or the restart of some of the nodes that a `crash` command killed."""
    if previous := before.faults.get(event.id):
        # A partial restart is reported as another `FaultBegan` for the same fault, with fewer targets.
        restarted = tuple(node for node in previous.fault.targets if node not in event.targets)
        return _describe_nodes(restarted, "restart", view) if restarted and event.kind in ("crash", "stop") else ""
    match event.kind:
        case "crash" if event.text.partition(" ")[0] == "power":  # only the command's verb shows a power loss
            return _describe_nodes(event.targets, "power", view)
        case "crash" | "stop" | "pause" | "isolate" | "wipe":
            return _describe_nodes(event.targets, event.kind, view)
        case "cut" | "reject" | "blackhole":
            return _without_duration(event.text, view)
        case "disk":
            command = _parse_fault(event.text, view)
            verb = _DISK_VERBS[command.mode] if isinstance(command, model.Disk) else "fault"
            return f"disk {verb} on {_name_nodes(event.targets, view)}"
    return f"{_without_duration(event.text, view)} starts"


def _describe_fault_ended(before: ClusterView, view: ClusterView, event: e.FaultEnded) -> str:
    previous = before.faults.get(event.id)
    if previous is None or previous.fault.kind == "wipe" or event.reason in (e.ENDED_WITH_LAB, e.ENDED_BY_CRASH):
        return ""
    match previous.fault.kind:
        case kind if kind in _REPAIRS:
            return _describe_nodes(previous.fault.targets, _REPAIRS[kind], view)
        case "disk":
            return f"disk recovers on {_name_nodes(previous.fault.targets, view)}"
        case "cut" | "reject" | "blackhole":
            return f"{_without_duration(previous.fault.text, view)} heals"
    return f"{_without_duration(previous.fault.text, view)} ends"


def _describe_check_change(before: ClusterView, view: ClusterView, event: e.CheckStatusChanged) -> str:
    previous = before.checks.get(event.check_name)
    same = previous.state == event.state if previous is not None else event.state == "ok"
    if same:
        return ""
    if event.state == "violated" and event.check_name in _VIOLATION_TEXTS:
        return _VIOLATION_TEXTS[event.check_name]
    return f"{display_check(event.check_name)} {event.state}"


def _describe_missed_expectation(before: ClusterView, view: ClusterView, event: e.CommandDone) -> str:
    """Describe an `expect` command whose condition did not hold. Return "" for any other command result."""
    return f"missed: {event.text}" if event.outcome is CommandOutcome.MISSED else ""


def _describe_tuning(before: ClusterView, view: ClusterView, event: e.TuningChanged) -> str:
    changed = before.tuning.describe_change(event.tuning) if before.tuning else ""
    return changed and f"{'tuned' if event.cause == 'tune' else 'tuning reverted'}: {changed}"


def _describe_places(before: ClusterView, view: ClusterView, event: e.PlacesChanged) -> str:
    if event.cause not in ("command", "undo"):
        return ""
    command = name_zones(view, event.text)
    return f"undo {command}" if event.cause == "undo" else command


def _describe_freeze(before: ClusterView, view: ClusterView, event: e.FreezeChanged) -> str:
    return (
        f"lab resumes after a freeze of {format_duration(event.at_us - before.now_us)}"
        if before.frozen and not view.frozen
        else ""
    )


_EVENT_DESCRIBERS: dict[type, Callable[[ClusterView, ClusterView, Any], str]] = {
    e.LabOpened: lambda before, view, event: f"{len(event.nodes)} nodes start",
    e.NodeAdded: lambda before, view, event: f"{event.node} joins",
    e.NodeForgotten: lambda before, view, event: f"{event.node} is forgotten",
    e.UnexpectedExit: lambda before, view, event: f"{event.process} terminated: {event.description}",
    e.RoleReported: _describe_role_change,
    e.FaultBegan: _describe_fault_began,
    e.FaultEnded: _describe_fault_ended,
    e.PlacesChanged: _describe_places,
    e.TuningChanged: _describe_tuning,
    e.FreezeChanged: _describe_freeze,
    e.CheckStatusChanged: _describe_check_change,
    e.CommandDone: _describe_missed_expectation,
    e.TelemetryLost: lambda before, view, event: f"telemetry from {event.node} lost (events: {event.count})",
    e.LabClosed: lambda before, view, event: f"the lab ends: {event.reason}" if event.reason else "the lab ends",
}


def _describe_nodes(nodes: tuple[NodeId, ...], event: str, view: ClusterView) -> str:
    return f"{_name_nodes(nodes, view)} {format_predicate(event, len(nodes))}"


def _name_nodes(nodes: tuple[NodeId, ...], view: ClusterView) -> str:
    return "all nodes" if len(nodes) > 1 and set(nodes) == set(view.nodes) else ", ".join(nodes)


def _without_duration(text: str, view: ClusterView) -> str:
    command = _parse_fault(text, view)
    if command is None:
        return text
    return shorten_fault(view, msgspec.structs.replace(command, for_us=0).canonical(), names_max=len(view.nodes))


def _parse_fault(text: str, view: ClusterView) -> model.ExpiringCommand | None:
    """Parse a fault command. Return None if `text` is not one, which happens only in a damaged recording."""
    try:
        command = parse(text, view.dialect)
    except UsageError:
        return None
    return command if isinstance(command, model.ExpiringCommand) else None
