"""Turns events into the lines of `ClusterView.log`. `cluster.telemetry.fold` updates the rest of the view.

Each `_describe_*` function gets an event and the views before and after it, and returns its line, or None for no line.
The two views are the same object if the event was ignored.
"""

from collections.abc import Callable
from typing import Any

from msgspec.structs import replace

from cluster.commands import display_command
from cluster.core.raft.descriptions import summarize_rejection
from cluster.core.raft.membership import Membership
from cluster.core.types import NodeId
from cluster.telemetry import events
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.violation_text import describe_check
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.messages import MessagesManipulated
from cluster.telemetry.queries.own_clock import mark_own_clock
from cluster.telemetry.reducers import rumours
from cluster.telemetry.reducers.bounded import trim_log, truncate_line
from cluster.telemetry.reducers.log_lines import (
    KIND_AUDIT,
    KIND_CHECK,
    KIND_ERROR,
    KIND_FAILED,
    KIND_FREEZE,
    KIND_MEMBERS,
    KIND_RUMOUR,
    LogLine,
    display_end_reason,
)
from cluster.telemetry.reducers.overload import explain_resignation, is_starved
from cluster.telemetry.reducers.suspicions import display_cause
from cluster.telemetry.view import ClassifiedSuspicion, ClusterView
from cluster.text.durations import format_duration, humanize_durations
from cluster.text.phrases import format_count

_KIND_BY_PROCESS_STATE = {"starting": "START", "up": "UP", "paused": "PAUSE", "down": "DOWN"}
PROCESS_STATES = frozenset(_KIND_BY_PROCESS_STATE)

_PHASE_TEXTS = {
    traffic.PHASE_RUNNING: "all nodes are initialized; workload started",
    traffic.PHASE_FINISHING: "faults healed; running final reads and checks",
    traffic.PHASE_FINISHED: "final checks finished",
}


def with_log_line(event: events.Event, before: ClusterView, after: ClusterView) -> ClusterView:
    """Return `after` with the event's line, if it has one, at the end of the log."""
    describe = _DESCRIBERS.get(type(event))
    if describe is None or (line := describe(event, before, after)) is None:
        return after
    line = replace(line, text=_tidy(line.text), public_text=_tidy(line.public_text), node_text=_tidy(line.node_text))
    return replace(after, log=trim_log((*after.log, line)), log_total=after.log_total + 1)


def _tidy(text: str) -> str:
    return text and truncate_line(humanize_durations(text))


# ---- the lab and its processes ------------------------------------------------------------------------------------


def _describe_lab(event: events.LabOpened, *_: ClusterView) -> LogLine:
    node_count = "1 node" if len(event.nodes) == 1 else f"{len(event.nodes)} nodes"
    voter_count = "1 voter" if len(event.voters) == 1 else f"{len(event.voters)} voters"
    detail = f"{node_count}, {voter_count}, quorum {event.quorum}, profile {event.profile}"
    if event.kind == traffic.KIND_USER_NODES:
        detail = f"{node_count} of {event.program}, workload {event.workload}"
    if event.servers:
        names = ", ".join(server.name for server in event.servers)
        detail = f"{event.program}: {names}; workload {event.workload or 'none'}"
    return LogLine(event.at_us, "", "LAB", detail)


def _describe_added_node(event: events.NodeAdded, before: ClusterView, after: ClusterView) -> LogLine | None:
    return None if after is before else LogLine(event.at_us, event.node, "LAB", "node added")


def _describe_forgotten_node(event: events.NodeForgotten, before: ClusterView, after: ClusterView) -> LogLine | None:
    return None if after is before else LogLine(event.at_us, event.node, "LAB", "node forgotten: removed from gossip")


def _describe_process(event: events.ProcessChanged, before: ClusterView, after: ClusterView) -> LogLine | None:
    if after is before:
        return None
    kind = _KIND_BY_PROCESS_STATE[after.nodes[event.node].process]
    return LogLine(event.at_us, event.node, kind, event.reason, pid=event.pid or before.nodes[event.node].pid)


def _describe_ready_node(event: events.NodeReady, before: ClusterView, after: ClusterView) -> LogLine:
    if after.has_user_nodes:
        text = "readiness check passed" if after.servers else "acknowledged init"
        return LogLine(event.at_us, event.node, "READY", text, pid=event.pid)
    entries = format_count(event.last_index, "entry", "entries")
    disk = f"recovered term {event.term} and {entries}" if event.term else "empty disk"
    return LogLine(event.at_us, event.node, "READY", f"pid {event.pid}, {disk}", pid=event.pid, public_text=disk)


def _describe_phase(event: traffic.PhaseChanged, before: ClusterView, after: ClusterView) -> LogLine:
    text = event.detail or _PHASE_TEXTS.get(event.phase, event.phase)
    if event.phase == traffic.PHASE_RUNNING and after.lab is not None and after.servers:
        text = "all servers are ready" + ("; workload started" if after.lab.workload else "")
    elif before.traffic.awaited and event.phase == traffic.PHASE_FINISHING and not event.detail:
        text = "the wait has ended; stopping the drivers"
    return LogLine(event.at_us, "", "LAB", text)


def _describe_lost_telemetry(event: events.TelemetryLost, *_: ClusterView) -> LogLine:
    return LogLine(event.at_us, event.node, "LOST", f"events not delivered to the checkers: {event.count}")


# ---- Raft ---------------------------------------------------------------------------------------------------------


def _describe_role(event: events.RoleReported, before: ClusterView, after: ClusterView) -> LogLine | None:
    if event.role == "leader":
        text = event.reason if after.has_user_nodes and not event.term else f"term {event.term}: {event.reason}"
        return LogLine(event.at_us, event.node, "LEADER", text)
    if event.role in ("candidate", "precandidate"):
        election_term = event.term + (event.role == "precandidate")  # a pre-candidate has not incremented its term yet
        role = "pre-candidate" if event.role == "precandidate" else "candidate"
        return LogLine(event.at_us, event.node, "ELECT", f"{role} for term {election_term}: {event.reason}")
    if after.leader_terms is before.leader_terms:  # the node was not a leader
        return None
    reason = explain_resignation(before, event)
    led_term = next(leader_term.term for leader_term in reversed(after.leader_terms) if leader_term.node == event.node)
    text = reason if after.has_user_nodes and not led_term else f"term {led_term}: {reason}"
    return LogLine(event.at_us, event.node, "RESIGN", text)


def _describe_vote(event: events.VoteReported, before: ClusterView, after: ClusterView) -> LogLine:
    vote_kind = "pre-vote" if event.pre else "vote"
    decision = "grants" if event.granted else "rejects"
    text = f"{decision} {vote_kind} for {event.candidate} in term {event.term}"
    if event.granted and not event.pre and _has_hung_disk(after, event.node):
        text += " (reply blocked on fsync)"
    if not event.granted:
        reason = event.reason if event.cause is None else summarize_rejection(event.cause, event.candidate)
        text += f": {reason}" if reason else ""
    return LogLine(event.at_us, event.node, "VOTE", text)


def _has_hung_disk(view: ClusterView, node: NodeId) -> bool:
    faults = (shown.fault for shown in view.faults.values())
    return any(fault.kind == "disk" and node in fault.targets and "hang" in fault.text.split() for fault in faults)


def _describe_truncation(event: events.LogTruncated, *_: ClusterView) -> LogLine:
    entries = format_count(event.to_index - event.from_index + 1, "uncommitted entry", "uncommitted entries")
    text = f"{entries} from index {event.from_index} overwritten in term {event.term}"
    return LogLine(event.at_us, event.node, "TRUNC", text)


def _describe_snapshot(event: events.SnapshotSaved, *_: ClusterView) -> LogLine:
    size = f"{event.size_bytes / 1024:.0f} kB" if event.size_bytes >= 1024 else f"{event.size_bytes} bytes"
    if event.leader:
        text = f"installed snapshot from {event.leader} at index {event.index} ({size}): log too far behind"
    else:
        text = f"snapshot at index {event.index} ({size}), log now starts at {event.first_index}"
    return LogLine(event.at_us, event.node, "SNAP", text)


def _describe_membership(event: events.MembershipReported, before: ClusterView, after: ClusterView) -> LogLine | None:
    if after is before or before.lab is None:
        return None
    known = before.group
    previous = Membership(before.lab.voters) if known is None else known.membership
    if previous == event.membership and (known is None or known.is_committed == event.is_committed):
        return None
    text = f"voters {event.membership}{'' if event.is_committed else ' (not yet committed)'}"
    return LogLine(event.at_us, event.node, KIND_MEMBERS, text)


def _describe_disk_stall(event: events.DiskStalled, before: ClusterView, after: ClusterView) -> LogLine:
    cause = "overload delayed a write" if is_starved(after, event.node) else "disk stalled"
    length = format_duration(event.duration_us) + mark_own_clock(after, event.node, event.at_us, event.duration_us)
    return LogLine(event.at_us, event.node, "STALL", f"steps down: {cause} for {length}")


# ---- gossip and suspicion -----------------------------------------------------------------------------------------


def _describe_suspicion(event: events.SuspicionChanged, before: ClusterView, after: ClusterView) -> LogLine:
    subject = event.subject
    if not event.is_suspected:
        return LogLine(event.at_us, event.node, "CLEAR", f"{subject} no longer suspected", subject=subject)
    suspicion = after.verdicts[-1]
    if event.state is not None:
        return _build_server_suspicion_line(suspicion)
    phi = "φ ≥ 99.9" if event.phi_tenths >= 999 else f"φ {event.phi_tenths / 10:.1f}"
    evidence = "" if after.has_user_nodes else f", {_describe_silence(after, event)}, {phi}"
    # The label precedes the measurements, which a narrow pane cuts off.
    text = f"{subject}: {display_cause(suspicion.cause)}{evidence}"
    return LogLine(event.at_us, event.node, "SUSPECT", text, subject=subject, node_text=f"{subject}{evidence}")


def _describe_silence(view: ClusterView, event: events.SuspicionChanged) -> str:
    """Return `silent for 1.2 s`, or mark the figure as the observer's own if a pause or its clock may distort it."""
    silence = format_duration(event.silence_us)
    observer = view.nodes.get(event.node)
    if observer is not None and observer.last_pause_us:
        return f"counted {silence} of silence"
    return f"silent for {silence}{mark_own_clock(view, event.node, event.at_us, event.silence_us)}"


def _build_server_suspicion_line(suspicion: ClassifiedSuspicion) -> LogLine:
    subject = suspicion.subject
    kind = KIND_FAILED if suspicion.state is events.PeerState.FAILED else "SUSPECT"
    detection = f", after {format_duration(suspicion.detection_us)}" if suspicion.detection_us else ""
    opinion = f"{subject} as failed" if kind == KIND_FAILED else subject
    text = f"{opinion}: {display_cause(suspicion.cause)}{detection}"
    return LogLine(suspicion.at_us, suspicion.observer, kind, text, subject=subject, node_text=opinion)


def _describe_tuning(event: events.TuningChanged, before: ClusterView, after: ClusterView) -> LogLine | None:
    if after.tuning == before.tuning:
        return None
    text = (before.tuning.describe_change(event.tuning) if before.tuning else "") or event.tuning.describe()
    text = text if event.cause == "tune" else f"{event.cause}: {text}"
    return LogLine(event.at_us, "", "TUNE", f"{text} by {event.by}", public_text=text)


def _describe_places(event: events.PlacesChanged, *_: ClusterView) -> LogLine | None:
    if event.cause == "start":
        zones = "; ".join(f"{zone.name}: {', '.join(zone.nodes)}" for zone in event.places.zones.zones)
        return LogLine(event.at_us, "", "LAB", f"zones {zones}")
    if not event.text:
        return None
    text = display_command(event.text)
    if event.cause == "undo":
        text = f"undo: {text}"
    return LogLine(event.at_us, "", "TUNE", f"{text} by {event.by}", public_text=text)


def _describe_rumour(event: events.RumourLearned, before: ClusterView, after: ClusterView) -> LogLine | None:
    if not rumours.is_new_rumour(before, event):
        return None
    return LogLine(event.at_us, event.origin, KIND_RUMOUR, event.text or event.key)


def _describe_clock_gap(event: events.ClockGap, before: ClusterView, after: ClusterView) -> LogLine:
    length = format_duration(event.gap_us) + mark_own_clock(after, event.node, event.at_us, event.gap_us)
    return LogLine(event.at_us, event.node, "GAP", f"detected a local pause of {length}")


# ---- faults, commands and checks ------------------------------------------------------------------------------------


def _describe_fault_start(event: events.FaultBegan, before: ClusterView, after: ClusterView) -> LogLine | None:
    if event.id in before.faults:  # only its deadline or targets have changed
        return None
    text = f"{display_command(event.text)}  #{event.id}"
    node = ",".join(event.targets[:1])
    return LogLine(event.at_us, node, "FAULT", f"{text} by {event.by}", event.id, public_text=text)


def _describe_fault_end(event: events.FaultEnded, before: ClusterView, after: ClusterView) -> LogLine | None:
    if after is before:
        return None
    fault = before.faults[event.id].fault
    residue = f" ({event.residue})" if event.residue else ""
    if event.no_effect:
        residue += f" (no effect: {event.no_effect})"
    text = f"{display_command(fault.text)}  #{event.id} {display_end_reason(event.reason)}{residue}"
    return LogLine(event.at_us, ",".join(fault.targets[:1]), "HEAL", text, event.id)


def _describe_command(event: events.CommandDone, *_: ClusterView) -> LogLine | None:
    if event.ok:
        return None
    kind = "MISSED" if event.outcome is CommandOutcome.MISSED else KIND_ERROR
    return LogLine(event.at_us, "", kind, f"{display_command(event.text)}: {event.answer}")


def _describe_message_command(event: MessagesManipulated, *_: ClusterView) -> LogLine:
    return LogLine(event.at_us, "", "MANUAL", f"{event.text} by {event.by}", public_text=event.text)


def _describe_check_status(event: events.CheckStatusChanged, before: ClusterView, after: ClusterView) -> LogLine | None:
    previous = before.checks.get(event.check_name)
    if event.state == ("ok" if previous is None else previous.state):
        return None
    evidence = describe_check(event)
    status = f"{display_check(event.check_name)} {event.state}"
    return LogLine(event.at_us, "", KIND_CHECK, f"{status}: {evidence}" if evidence else status)


def _describe_audit(event: events.AckedWritesVerified, *_: ClusterView) -> LogLine:
    # Only single-writer keys are counted. Shared keys are checked for linearizability instead.
    text = f"{event.lost} of {event.acked} acknowledged writes lost (per-client keys)"
    return LogLine(event.at_us, "", KIND_AUDIT, text + (f": {', '.join(event.examples)}" if event.lost else ""))


def _describe_freeze(event: events.FreezeChanged, before: ClusterView, after: ClusterView) -> LogLine | None:
    """Describe a freeze only when it ends, so that a frozen lab's last line is the event that preceded the freeze."""
    if after.frozen or not before.frozen:
        return None
    return LogLine(event.at_us, "", KIND_FREEZE, f"lab was frozen for {format_duration(before.freeze_duration_us)}")


_DESCRIBERS: dict[type, Callable[[Any, ClusterView, ClusterView], LogLine | None]] = {
    events.LabOpened: _describe_lab,
    events.LabClosed: lambda event, *_: LogLine(event.at_us, "", "LAB", event.reason),
    events.NodeAdded: _describe_added_node,
    events.NodeForgotten: _describe_forgotten_node,
    events.ProcessChanged: _describe_process,
    events.NodeReady: _describe_ready_node,
    events.NodeWarning: lambda event, *_: LogLine(event.at_us, event.node, "WARN", event.message),
    traffic.PhaseChanged: _describe_phase,
    events.TelemetryLost: _describe_lost_telemetry,
    events.RoleReported: _describe_role,
    events.VoteReported: _describe_vote,
    events.LogTruncated: _describe_truncation,
    events.SnapshotSaved: _describe_snapshot,
    events.MembershipReported: _describe_membership,
    events.DiskStalled: _describe_disk_stall,
    events.SuspicionChanged: _describe_suspicion,
    events.TuningChanged: _describe_tuning,
    events.PlacesChanged: _describe_places,
    events.RumourLearned: _describe_rumour,
    events.ClockGap: _describe_clock_gap,
    events.FaultBegan: _describe_fault_start,
    events.FaultEnded: _describe_fault_end,
    events.CommandDone: _describe_command,
    MessagesManipulated: _describe_message_command,
    events.CheckStatusChanged: _describe_check_status,
    events.AckedWritesVerified: _describe_audit,
    events.FreezeChanged: _describe_freeze,
}
