"""The reducer that builds a `ClusterView`, the lab state behind every screen, from events: `fold(view, event) -> view`.

Each `_on_*` function returns the view after one type of event: `_on_fault_began` handles `FaultBegan`. To ignore
an event, it returns the same object. `cluster.telemetry.reducers.event_log` then adds the event's log line, if any, and
`cluster.telemetry.run_story` places the event under its cause.

Invariants:
- `fold` is pure. Every event type has one entry in `HANDLERS`. An event about an unknown node changes no node's state.
- A failure detector's suspicion is classified by its cause when it occurs, from the faults known by then.
- Every collection has a size limit. Most of the limits are defined in `cluster.telemetry.view`.
"""

from collections.abc import Callable, Iterable
from typing import Any

from msgspec.structs import replace

from cluster.core.types import Micros, NodeId, Role
from cluster.telemetry import events
from cluster.telemetry.event_types import reported_state, traffic
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.messages import InterceptionChanged, MessagesLogged, MessagesManipulated
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.supervisor_events import STARTED_BY_RESET
from cluster.telemetry.impact.builder import with_evicted_entries, with_interval, with_older_fault
from cluster.telemetry.impact.suspected import with_suspicion_history
from cluster.telemetry.queries.outages import with_connectivity, with_process_change
from cluster.telemetry.queries.own_clock import with_clock_changes
from cluster.telemetry.queries.roster import current_members
from cluster.telemetry.reducers import rumours
from cluster.telemetry.reducers.bounded import keep_newest
from cluster.telemetry.reducers.event_log import with_log_line
from cluster.telemetry.reducers.freeze import (
    apply_freeze_change,
    apply_pause_change,
    displayed_process_state,
    with_clock_pace,
)
from cluster.telemetry.reducers.heartbeat_reports import with_heartbeat_report
from cluster.telemetry.reducers.leader_terms import begin_leader_term, end_leader_terms, record_resignation
from cluster.telemetry.reducers.log_entries import with_reported_log, with_truncation
from cluster.telemetry.reducers.overload import explain_resignation, with_scheduling_delay, with_unexplained_election
from cluster.telemetry.reducers.partition_sides import apply_sides
from cluster.telemetry.reducers.presence import apply_client_change
from cluster.telemetry.reducers.request_groups import with_requests, with_strike
from cluster.telemetry.reducers.series import with_new_sample
from cluster.telemetry.reducers.spreads import fold_spreads
from cluster.telemetry.reducers.suspicions import classify_suspicion, with_alarm, with_shadow_alarm
from cluster.telemetry.reducers.traffic_view import fold_traffic
from cluster.telemetry.run_story.builder import with_story
from cluster.telemetry.view import (
    CHECKS_MAX,
    EXITS_MAX,
    FAULTS_MAX,
    PAST_FAULTS_MAX,
    SUSPICIONS_MAX,
    TUNINGS_MAX,
    UNDOABLE_TUNINGS_MAX,
    VOTES_MAX,
    ClusterView,
    CommitProgress,
    FaultView,
    NodeView,
    PastFault,
    TuningPeriod,
)
from cluster.text.durations import humanize_durations


def fold(view: ClusterView, event: events.Event) -> ClusterView:
    """Return the view after `event`."""
    if event.at_us > view.now_us:
        view = (
            replace(view, freeze_duration_us=event.at_us - view.now_us)
            if view.frozen
            else replace(view, now_us=event.at_us)
        )
    return _apply(view, event)


def fold_all(view: ClusterView, batch: Iterable[events.Event]) -> ClusterView:
    """Return the view after applying the events of `batch` in order."""
    for event in batch:
        view = fold(view, event)
    return view


# ---- shared helpers -------------------------------------------------------------------------------------------------


def _apply(view: ClusterView, event: events.Event) -> ClusterView:
    after = with_story(event, view, with_log_line(event, view, HANDLERS[type(event)](view, event)))
    after = with_suspicion_history(event, view, after)
    if after.story.last_id > view.story.last_id:
        return with_evicted_entries(after, view.story)
    return after


def _keep_state(view: ClusterView, event: events.Event) -> ClusterView:
    return view


def _replace_node(view: ClusterView, node: NodeId, **changes: Any) -> ClusterView:
    known = view.nodes.get(node)
    if known is None:
        return view
    return replace(view, nodes={**view.nodes, node: replace(known, **changes)})


# ---- the lab and its processes ------------------------------------------------------------------------------------


def _on_lab_opened(view: ClusterView, event: events.LabOpened) -> ClusterView:
    nodes = {node: NodeView(node=node) for node in event.nodes}
    tunings = () if event.tuning is None else (TuningPeriod(event.at_us, event.tuning, "start"),)
    return ClusterView(lab=event, now_us=event.at_us, nodes=nodes, sides=(event.nodes,), tunings=tunings)


def _on_node_added(view: ClusterView, event: events.NodeAdded) -> ClusterView:
    lab = view.lab
    if lab is None or event.node in view.nodes:
        return view
    nodes = (*lab.nodes, event.node)
    sides = (*view.sides[:-1], (*view.sides[-1], event.node)) if view.sides else (nodes,)
    known = {**view.nodes, event.node: NodeView(node=event.node)}
    forgotten = tuple(node for node in view.forgotten if node != event.node)
    return replace(view, lab=replace(lab, nodes=nodes), nodes=known, sides=sides, forgotten=forgotten)


def _on_node_forgotten(view: ClusterView, event: events.NodeForgotten) -> ClusterView:
    lab = view.lab
    if lab is None or event.node not in view.nodes or event.node in current_members(view):
        return view
    remaining = {name: node for name, node in view.nodes.items() if name != event.node}
    view = replace(
        view, lab=replace(lab, nodes=tuple(remaining)), nodes=remaining, forgotten=(*view.forgotten, event.node)
    )
    for name, node in remaining.items():
        if node.state is not None:  # a paused or crashed node sends no newer state
            view = _replace_node(view, name, state=_without_unknown_nodes(view, node.state))
    return with_connectivity(apply_sides(rumours.with_crash(view, event.node, event.at_us), view.sides), event.at_us)


def _on_process_changed(view: ClusterView, event: events.ProcessChanged) -> ClusterView:
    known = view.nodes.get(event.node)
    if known is None:
        return view
    state = displayed_process_state(view, known, event)
    if (state, event.pid, event.epoch) == (known.process, known.pid, known.epoch):
        return view  # the process only stopped or resumed as part of a freeze
    changes: dict[str, Any] = {
        "process": state,
        "pid": event.pid,
        "epoch": event.epoch,
        "since_us": event.at_us,
        "reason": event.reason,
        "opinions": {},
    }
    if state != "down" and all(node.process == "down" for node in view.nodes.values()):
        # With empty disks, the terms start again. The old term would make every new leader look stale.
        reset_us = event.at_us if event.reason == STARTED_BY_RESET else view.reset_us
        view = replace(view, commit_progress=CommitProgress(), reset_us=reset_us)
    if event.epoch != known.epoch:
        view = _replace_node(view, event.node, state=None, cpu_percent=0.0, last_pause_us=0, dropped_before=())
        view = _replace_node(view, event.node, overwrite=None, entry_names={})
        if view.traffic.states.get(event.node, reported_state.ReportedState()).epoch != event.epoch:
            view = _replace_node(view, event.node, suspects=None)
    view = with_process_change(_replace_node(view, event.node, **changes), event.at_us, event.node, state)
    if state == "down":  # a paused leader still believes that it leads
        view = rumours.with_crash(view, event.node, event.at_us)
        view = _resign(view, event.node, event.at_us, event.reason)
    return view


def _on_unexpected_exit(view: ClusterView, event: events.UnexpectedExit) -> ClusterView:
    return replace(view, exits=(*view.exits, event)[-EXITS_MAX:])


def _on_node_state(view: ClusterView, event: events.NodeState) -> ClusterView:
    known = view.nodes.get(event.node)
    if known is None or event.epoch < known.epoch:
        return view
    before = known.state
    view = with_heartbeat_report(view, event)
    event = _without_unknown_nodes(view, event)
    changes: dict[str, Any] = {"state": event}
    if before is not None and before.epoch == event.epoch and event.at_us > before.at_us:
        changes["cpu_percent"] = 100.0 * (event.cpu_us - before.cpu_us) / (event.at_us - before.at_us)
    return with_new_sample(
        replace(_replace_node(view, event.node, **changes), commit_progress=view.commit_progress.updated_from(event)),
        event.at_us,
    )


def _without_unknown_nodes(view: ClusterView, state: events.NodeState) -> events.NodeState:
    """Remove the state's references to nodes that are not in the view. Looking those up would fail."""
    nodes = view.nodes
    if nodes.keys() >= {*[peer.node for peer in state.progress], *[belief.node for belief in state.peer_statuses]}:
        return state
    progress = tuple(peer for peer in state.progress if peer.node in nodes)
    return replace(
        state, progress=progress, peer_statuses=tuple(belief for belief in state.peer_statuses if belief.node in nodes)
    )


# ---- Raft ---------------------------------------------------------------------------------------------------------


def _on_role_reported(view: ClusterView, event: events.RoleReported) -> ClusterView:
    view = with_unexplained_election(view, event)
    if event.role == "leader":
        view = begin_leader_term(view, event)
    elif event.role not in ("candidate", "precandidate"):
        view = _resign(view, event.node, event.at_us, explain_resignation(view, event))
    return _update_role(view, event)  # last, because a resignation reads the node's last state as a leader


def _resign(view: ClusterView, node: NodeId, at_us: Micros, reason: str) -> ClusterView:
    view = end_leader_terms(view, at_us, lambda leader_term: leader_term.node == node)
    return record_resignation(view, node, at_us, humanize_durations(reason))


def _update_role(view: ClusterView, event: events.RoleReported) -> ClusterView:
    """Update the node's last `NodeState` with its new role, so that a new leader is not shown as a follower."""
    node = view.nodes.get(event.node)
    if node is None or node.state is None or event.at_us <= node.state.at_us:
        return view
    is_leader = event.role == Role.LEADER
    state = replace(
        node.state,
        role=event.role,
        term=event.term,
        leader=event.leader,
        # A new leader has just heard from a quorum. Its next state reports follower progress.
        quorum_age_us=0 if is_leader else -1,
        progress=node.state.progress if is_leader else (),
    )
    return _replace_node(view, event.node, state=state)


def _on_log_truncated(view: ClusterView, event: events.LogTruncated) -> ClusterView:
    node = view.nodes.get(event.node)
    return view if node is None else replace(view, nodes={**view.nodes, event.node: with_truncation(node, event)})


def _on_vote_reported(view: ClusterView, event: events.VoteReported) -> ClusterView:
    return replace(view, votes=(*view.votes, event)[-VOTES_MAX:])


def _on_membership_reported(view: ClusterView, event: events.MembershipReported) -> ClusterView:
    """Adopt the membership that the newest leader reported, even if it is not committed yet."""
    known = view.group
    lab = view.lab
    if lab is None:
        return view
    # An older configuration at index 0 comes from the first leader of an empty log, which means that the lab was reset.
    reported = (event.term, event.index, event.is_committed)
    stale = known is not None and (known.term, known.index, known.is_committed) > reported
    if stale and event.index:
        return view
    membership = event.membership
    # A forgotten node is a member again if the log that removed it was wiped, for example.
    for node in view.forgotten:
        if node in (*membership.members, *membership.goal):
            view = _apply(view, events.NodeAdded(event.at_us, node))
    return replace(
        view,
        group=event,
        committed_group=event if event.is_committed else view.committed_group,
        lab=replace(view.lab or lab, voters=membership.voters, quorum=len(membership.voters) // 2 + 1),
    )


# ---- gossip and suspicion -----------------------------------------------------------------------------------------


def _on_suspicion_changed(view: ClusterView, event: events.SuspicionChanged) -> ClusterView:
    suspicion = classify_suspicion(view, event)
    view = replace(view, verdicts=(*view.verdicts, suspicion)[-SUSPICIONS_MAX:])
    if suspicion.cause is not None:
        view = with_alarm(view, event.detector, suspicion.cause)
    if view.has_user_nodes and event.node in view.nodes:
        suspects = {**(view.nodes[event.node].suspects or {}), event.subject: suspicion.cause}
        view = _replace_node(view, event.node, suspects={peer: cause for peer, cause in suspects.items() if cause})
    return view


def _on_opinions_reported(view: ClusterView, event: events.OpinionsReported) -> ClusterView:
    known = view.nodes.get(event.node)
    # A response can arrive just after its server was paused or killed.
    if known is None or known.process != "up" or known.opinions == event.opinions:
        return view
    return _replace_node(view, event.node, opinions=event.opinions)


def _on_tuning_changed(view: ClusterView, event: events.TuningChanged) -> ClusterView:
    """Apply new gossip and failure detector settings.

    If a value changed, append the settings to `view.tunings`, and update those that are copied in `view.lab`.
    """
    view = replace(view, undoable_tunings=_undoable_tunings_after(view, event))
    tuning = event.tuning
    if view.lab is None or tuning == view.tuning:
        return view
    lab = replace(
        view.lab,
        detector=tuning.detector,
        threshold=tuning.threshold,
        fanout=tuning.fanout,
        gossip_interval_us=tuning.interval_us,
    )
    tunings = (*view.tunings, TuningPeriod(event.at_us, tuning, event.cause))[-TUNINGS_MAX:]
    return replace(view, lab=lab, tunings=tunings)


def _undoable_tunings_after(view: ClusterView, event: events.TuningChanged) -> tuple[events.TuningChanged, ...]:
    """Return the `tune` commands that `undo` can still revert after `event`. A reset leaves none."""
    if event.cause == "tune":
        return (*view.undoable_tunings, event)[-UNDOABLE_TUNINGS_MAX:]
    if event.cause == "undo":
        reverted = view.undoable_tuning(event.by)
        return tuple(tuning for tuning in view.undoable_tunings if tuning is not reverted)
    return ()


def _on_places_changed(view: ClusterView, event: events.PlacesChanged) -> ClusterView:
    undoable = list(view.undoable_places)
    own = [each for each in undoable if each.by == event.by]
    if event.cause == "command":
        undoable.append(event)
    elif event.cause == "undo" and own:
        undoable.remove(own[-1])
    elif event.cause == "reset":
        undoable.clear()
    return replace(view, places=event.places, undoable_places=tuple(undoable[-UNDOABLE_TUNINGS_MAX:]))


def _on_rumour_learned(view: ClusterView, event: events.RumourLearned) -> ClusterView:
    if not rumours.is_new_rumour(view, event):
        return rumours.with_receipt(view, event)
    return rumours.with_new_rumour(view, event)


def _on_clock_gap(view: ClusterView, event: events.ClockGap) -> ClusterView:
    return _replace_node(view, event.node, last_pause_us=event.gap_us)


def _on_telemetry_lost(view: ClusterView, event: events.TelemetryLost) -> ClusterView:
    return replace(view, lost=view.lost + event.count)


def _on_node_warning(view: ClusterView, event: events.NodeWarning) -> ClusterView:
    known = view.nodes.get(event.node)
    if known is not None:
        view = _replace_node(view, event.node, warning_count=known.warning_count + 1, last_warning=event.message)
    return view


# ---- faults, commands and checks ------------------------------------------------------------------------------------


def _on_fault_began(view: ClusterView, event: events.FaultBegan) -> ClusterView:
    """Record a new fault, or update an active fault's deadline or targets."""
    is_update = event.id in view.faults
    view = replace(view, faults=keep_newest({**view.faults, event.id: FaultView(fault=event)}, FAULTS_MAX))
    if event.kind == "pause":
        view = apply_pause_change(view, event.targets, event.at_us)
    if is_update:
        return view
    return replace(view, faults_total=view.faults_total + 1)


def _on_fault_ended(view: ClusterView, event: events.FaultEnded) -> ClusterView:
    ended = view.faults.get(event.id)
    if ended is None:
        return view
    past = PastFault(ended.fault, event.at_us, event.reason, event.residue, event.no_effect)
    left = {number: fault for number, fault in view.faults.items() if number != event.id}
    if len(view.past_faults) >= PAST_FAULTS_MAX:
        view = with_older_fault(view, view.past_faults[0])
    view = replace(view, faults=left, past_faults=(*view.past_faults, past)[-PAST_FAULTS_MAX:])
    if ended.fault.kind == "pause":
        view = apply_pause_change(view, ended.fault.targets, event.at_us)
    return view


def _on_fault_plan_changed(view: ClusterView, event: events.FaultPlanChanged) -> ClusterView:
    """Apply the combined effect of the active faults: the speed of lab time, partitions and blocked links."""
    view = view if view.frozen else with_clock_pace(view, event.at_us, event.plan.pace)
    # A plan follows its `FaultBegan`, from which detection times count, as do the story's delays.
    old_id, new_id = (max((link.fault_id for link in plan.links), default=0) for plan in (view.plan, event.plan))
    at_us = view.faults[new_id].fault.at_us if new_id > old_id and new_id in view.faults else event.at_us
    view = with_clock_changes(replace(view, plan=event.plan), view.plan, event.at_us)
    return with_connectivity(apply_sides(view, event.sides), at_us)


def _on_command_done(view: ClusterView, event: events.CommandDone) -> ClusterView:
    view = replace(view, last_command=event.text, last_answer=event.answer, last_ok=event.ok)
    if event.ok:
        return view
    if event.outcome in (CommandOutcome.RECORDING_STOPPED, CommandOutcome.HISTORY_STOPPED):
        view = replace(view, write_failures={**view.write_failures, event.result.outcome: event})
    return view


def _on_ops_counted(view: ClusterView, event: events.OpsCounted) -> ClusterView:
    if view.frozen and view.ops is not None:  # no responses arrive during a freeze, so keep the last latencies
        event = replace(event, p50_us=view.ops.p50_us, p99_us=view.ops.p99_us)
    view = with_interval(replace(view, ops=event), event.at_us)
    return with_new_sample(view, event.at_us)


def _on_check_changed(view: ClusterView, event: events.CheckStatusChanged) -> ClusterView:
    return replace(view, checks=keep_newest({**view.checks, event.check_name: event}, CHECKS_MAX))


def _on_acked_writes_verified(view: ClusterView, event: events.AckedWritesVerified) -> ClusterView:
    return replace(view, acked=event)


def _on_supervisor_tick(view: ClusterView, event: events.SupervisorTick) -> ClusterView:
    return with_new_sample(with_scheduling_delay(view, event), event.at_us)


def _on_lab_closed(view: ClusterView, event: events.LabClosed) -> ClusterView:
    return end_leader_terms(
        replace(view, closed=event.reason or "the lab ended", clean=event.clean), event.at_us, lambda leader_term: True
    )


# ---- user-supplied nodes --------------------------------------------------------------------------------------------


def _on_traffic_event(view: ClusterView, event: traffic.TrafficEvent) -> ClusterView:
    """Update `view.traffic`, the state of nodes that run the user's own program."""
    return replace(view, traffic=fold_traffic(view.traffic, event))


def _on_messages_logged(view: ClusterView, event: MessagesLogged) -> ClusterView:
    view = _on_traffic_event(view, event)
    if view.lab is None or view.lab.workload != "broadcast":
        return view
    return replace(view, traffic=replace(view.traffic, spreads=fold_spreads(view.traffic.spreads, event, view.nodes)))


def _on_requests_logged(view: ClusterView, event: RequestsLogged) -> ClusterView:
    requests = with_requests(view.traffic.requests, event, {server.node: server.group for server in view.servers})
    return replace(view, traffic=replace(view.traffic, requests=requests))


def _on_crash_observed(view: ClusterView, event: traffic.CrashObserved) -> ClusterView:
    if not event.request:
        return view
    faults = [each.fault for each in view.faults.values()] + [each.fault for each in view.past_faults]
    verb = next((each.kind for each in faults if each.at_us == event.at_us and event.node in each.targets), "")
    return replace(view, traffic=replace(view.traffic, requests=with_strike(view.traffic.requests, event, verb)))


def _on_state_reported(view: ClusterView, event: reported_state.StateReported) -> ClusterView:
    """Store a node's state, and treat each change of its `suspects` as a `SuspicionChanged`."""
    if event.log is not None and event.node in view.nodes:
        earlier = view.traffic.states.get(event.node)
        node = with_reported_log(view.nodes[event.node], earlier.log if earlier else None, event.log, event.at_us)
        view = replace(view, nodes={**view.nodes, event.node: node})
    view = _on_traffic_event(view, event)
    if "suspects" not in event.fields or event.node not in view.nodes:
        return view
    suspects = view.traffic.states[event.node].value("suspects")
    if not isinstance(suspects, list):
        return _replace_node(view, event.node, suspects=None)
    before = view.nodes[event.node].suspects or {}
    view = _replace_node(view, event.node, suspects=before)
    for peer in view.nodes:
        if peer != event.node and (peer in suspects) != (peer in before):
            change = events.SuspicionChanged(event.node, event.at_us, peer, peer in suspects, -1, "", 0)
            view = _apply(view, change)
    return view


# The handler of each event type. A handler returns the view after the event.
HANDLERS: dict[type, Callable[[ClusterView, Any], ClusterView]] = {
    events.LabOpened: _on_lab_opened,
    events.NodeAdded: _on_node_added,
    events.NodeForgotten: _on_node_forgotten,
    events.ProcessChanged: _on_process_changed,
    events.UnexpectedExit: _on_unexpected_exit,
    events.NodeReady: _keep_state,
    events.NodeState: _on_node_state,
    events.RoleReported: _on_role_reported,
    events.VoteReported: _on_vote_reported,
    events.LogTruncated: _on_log_truncated,
    events.SnapshotSaved: _keep_state,
    events.MembershipReported: _on_membership_reported,
    events.DiskStalled: _keep_state,
    events.DigestReported: _keep_state,
    events.LeaderCommit: _keep_state,
    events.FaultPlanApplied: _keep_state,
    events.ShadowSuspicion: with_shadow_alarm,
    events.ProcessDelayed: _keep_state,
    events.SuspicionChanged: _on_suspicion_changed,
    events.OpinionsReported: _on_opinions_reported,
    events.TuningChanged: _on_tuning_changed,
    events.PlacesChanged: _on_places_changed,
    events.RumourLearned: _on_rumour_learned,
    events.ClockGap: _on_clock_gap,
    events.TelemetryLost: _on_telemetry_lost,
    events.NodeWarning: _on_node_warning,
    events.FaultBegan: _on_fault_began,
    events.FaultEnded: _on_fault_ended,
    events.FaultPlanChanged: _on_fault_plan_changed,
    events.CommandDone: _on_command_done,
    events.AttachmentChanged: apply_client_change,
    events.KeepRunningEnabled: lambda view, event: replace(view, kept=True),
    events.OpsCounted: _on_ops_counted,
    events.CheckStatusChanged: _on_check_changed,
    events.AckedWritesVerified: _on_acked_writes_verified,
    events.FreezeChanged: apply_freeze_change,
    events.SupervisorTick: _on_supervisor_tick,
    events.LabClosed: _on_lab_closed,
    traffic.TrafficCounted: _on_traffic_event,
    MessagesLogged: _on_messages_logged,
    traffic.StderrLogged: _on_traffic_event,
    traffic.StdinWritten: _keep_state,
    traffic.CrashObserved: _on_crash_observed,
    traffic.MilestoneReached: _keep_state,
    traffic.DriverStopped: _keep_state,
    RequestsLogged: _on_requests_logged,
    InterceptionChanged: _on_traffic_event,
    RunChecked: _on_traffic_event,
    reported_state.StateReported: _on_state_reported,
    reported_state.StateViolated: _on_traffic_event,
    traffic.PhaseChanged: _on_traffic_event,
    MessagesManipulated: _on_traffic_event,
}
