"""Applies an event to the story.

Each `_on_*` function takes the event and the views before and after it, and returns the new story. Votes and campaigns
never enter the story, so they cannot displace anything.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from msgspec.structs import replace

from cluster.commands import model, parse
from cluster.commands.places import PlacesCommand
from cluster.commands.verbs import find_leading_verb
from cluster.core.errors import UsageError
from cluster.core.raft.membership import Membership
from cluster.core.raft.roles import RoleEvent
from cluster.core.types import MS, Micros, NodeId, Role, sorted_by_number
from cluster.telemetry import events
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.violation_text import describe_check
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.leader_request import future_voters
from cluster.telemetry.queries.node_settings import are_timeouts_too_short
from cluster.telemetry.queries.own_clock import is_misread
from cluster.telemetry.queries.reach import measure_reach
from cluster.telemetry.reducers.bounded import truncate_line
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.rumours import is_new_rumour
from cluster.telemetry.run_story import causes
from cluster.telemetry.run_story.model import (
    ALONE,
    ActionKind,
    Effect,
    EffectKind,
    Entry,
    EntryId,
    Obstacle,
    Story,
    has_effect,
)
from cluster.telemetry.run_story.service import on_operations
from cluster.telemetry.view import ClusterView
from cluster.text.phrases import format_count

_STOPPING_VERBS = frozenset({"pause", "crash", "stop", "power"})
_REPAIR_REASONS = frozenset({"expired", "undone", "healed"})
# Other events report what these commands did, with the exact time.
_REPORTED_VERBS = frozenset(
    {"heal", "undo", "restart", "resume", "rumour", "wipe", "action", "transfer", "reset", "add", "remove", "replace"}
)
# These change only how the user watches the cluster.
_VIEWING_VERBS = frozenset({"freeze", "thaw", "to", "pace", "step", "keep", "messages"})
# One command ends its faults one by one, within this time.
_SAME_REPAIR_US: Micros = 20 * MS


def with_story(event: events.Event, before: ClusterView, after: ClusterView) -> ClusterView:
    """Return `after` with the event in its story."""
    handler = _HANDLERS.get(type(event))
    if handler is None or (story := handler(event, before, after)) is after.story:
        return after
    return replace(after, story=story)


def _newest_leader(view: ClusterView) -> NodeId:
    return view.leader_terms[-1].node if view.leader_terms else ""


# ---- commands -------------------------------------------------------------------------------------------------------


def _on_lab_opened(event: events.LabOpened, before: ClusterView, view: ClusterView) -> Story:
    story = Story().with_entry(Entry(ActionKind.START, event.at_us, nodes=event.nodes))
    return replace(story, election_cause=story.last_id)


def _on_tuning(event: events.TuningChanged, before: ClusterView, view: ClusterView) -> Story:
    if event.cause != "undo":
        return view.story
    return view.story.with_entry(Entry(ActionKind.COMMAND, event.at_us, "undo tune"))


def _on_places(event: events.PlacesChanged, before: ClusterView, view: ClusterView) -> Story:
    if event.cause not in ("command", "undo"):
        return view.story
    kind = ActionKind.UNDO if event.cause == "undo" else ActionKind.SETTING
    story = view.story.with_entry(Entry(kind, event.at_us, truncate_line(event.text)))
    if (view.zones.round_trips, view.places.settings) != (before.zones.round_trips, before.places.settings):
        story = replace(story, places_changed_us=event.at_us)
    if are_timeouts_too_short(view) and not are_timeouts_too_short(before):
        story = replace(story, timing_cause=story.last_id)
    return story


def _on_command(event: events.CommandDone, before: ClusterView, view: ClusterView) -> Story:
    verb = find_leading_verb(event.text)
    is_omitted = event.fault or (
        verb is not None and (verb.can_be_aimed or verb.verb in _REPORTED_VERBS | _VIEWING_VERBS)
    )
    if event.ok and (is_omitted or event.result.outcome is not CommandOutcome.DONE):
        return view.story
    kind = ActionKind.COMMAND if event.ok else ActionKind.FAILED_COMMAND
    detail = (event.value or "") if event.ok else event.answer
    with suppress(UsageError):  # a failed command may not parse
        command = parse(event.text, view.dialect)
        if event.ok and isinstance(command, PlacesCommand):  # `_on_places` reports it
            return view.story
        if event.ok and isinstance(command, model.Get):
            detail = _describe_read(event)
    return view.story.with_entry(Entry(kind, event.at_us, truncate_line(event.text), detail=truncate_line(detail)))


def _describe_read(event: events.CommandDone) -> str:
    """Return the value, and the end of the response if that calls it stale."""
    # allow(prose): a recorded `CommandDone` has the label only in its response
    _, label, reason = event.answer.rpartition("), stale: ")
    if not label:
        return event.value or ""
    return f"{event.value or 'no value'}, stale: {reason}"


def _on_membership(event: events.MembershipReported, before: ClusterView, view: ClusterView) -> Story:
    """Follow a membership change from the leader's reports. Its command is answered only after its effects."""
    story = view.story
    if before.group is None or view.group is not event:
        return story
    text = _describe_change(before.group.membership, event.membership)
    if text and event.term != before.group.term:  # a new leader's report: the uncommitted change was lost
        return story
    if text:
        story = story.with_entry(Entry(ActionKind.MEMBERSHIP_CHANGE, event.at_us, text))
    change = next((entry for entry in reversed(story.entries) if entry.kind is ActionKind.MEMBERSHIP_CHANGE), None)
    if change is None or has_effect(change, EffectKind.MEMBERS_CHANGED):
        return story
    voters = event.membership.voters
    if event.node not in voters and event.node == _newest_leader(view):  # it will hand over its leadership
        story = replace(story, election_cause=change.id)
    if not (event.is_committed and event.membership.is_settled):
        return story
    effect = Effect(EffectKind.MEMBERS_CHANGED, event.at_us, text=format_count(len(voters), "voter"))
    return story.with_effect(change.id, effect)


def _describe_change(old: Membership, new: Membership) -> str:
    """Return the command that leads from the goal of `old` to that of `new`, or "" if they have the same goal."""
    old_voters, voters = future_voters(old), future_voters(new)
    added, removed, learners = (
        ",".join(sorted_by_number(nodes))
        for nodes in (
            voters - old_voters,
            old_voters.union(old.learners).difference(voters, new.learners),
            set(new.learners).difference(voters, set(old.learners) - old_voters),
        )
    )
    if removed:
        return f"replace {removed} {added}" if added else f"remove {removed}"
    return f"add {added}" if added else f"add {learners} learner" if learners else ""


# ---- faults and repairs ---------------------------------------------------------------------------------------------


def _on_fault_began(event: events.FaultBegan, before: ClusterView, view: ClusterView) -> Story:
    if event.id in before.faults:  # `_on_process` handles a target that has left the fault
        return view.story
    text = truncate_line(event.text)
    entry = Entry(ActionKind.FAULT, event.at_us, text, verb=event.kind, faults=(event.id,), nodes=event.targets)
    story = view.story.with_entry(entry)
    stopped = frozenset(event.targets if event.kind in _STOPPING_VERBS else ())
    story = story.with_obstacle(Obstacle(story.last_id, event.id, event.at_us, stopped=stopped))
    return _update_quorum(story, view, story.last_id, event.at_us)


def _on_plan(event: events.FaultPlanChanged, before: ClusterView, view: ClusterView) -> Story:
    """Complete the newest obstacle, if this is the plan that follows its `FaultBegan`."""
    story = view.story
    if not story.obstacles:
        return story
    newest = story.obstacles[-1]
    is_blank = newest == Obstacle(story.last_id, newest.fault, newest.began_us)
    if not is_blank or newest.fault not in view.faults:
        return story
    completed = causes.apply_plan(newest, before.plan, view)
    return _update_quorum(story.with_changed_obstacle(newest, completed), view, newest.cause, newest.began_us)


def _on_fault_ended(event: events.FaultEnded, before: ClusterView, view: ClusterView) -> Story:
    story = view.story
    if event.id not in before.faults or event.reason == events.ENDED_WITH_LAB:
        return story
    fault = before.faults[event.id].fault
    repair = ALONE
    if event.reason in _REPAIR_REASONS:
        stopped = fault.targets if fault.kind in _STOPPING_VERBS else ()
        entry = Entry(
            ActionKind.REPAIR,
            event.at_us,
            truncate_line(fault.text),
            verb=fault.kind,
            faults=(event.id,),
            nodes=tuple(node for node in stopped if not _is_stopped_by_fault(view, node)),
            detail=event.reason,
        )
        story = _add_repair(story, entry)
        repair = story.last_id
    for obstacle in story.active_obstacles:
        if obstacle.fault == event.id:
            story = story.with_changed_obstacle(obstacle, replace(obstacle, ended_us=event.at_us, repair=repair))
    return _update_quorum(story, view, repair, event.at_us) if repair else story


def _is_stopped_by_fault(view: ClusterView, node: NodeId) -> bool:
    return any(each.fault.kind in _STOPPING_VERBS and node in each.fault.targets for each in view.faults.values())


def _add_repair(story: Story, entry: Entry) -> Story:
    for last in story.entries[-1:]:
        if last.id == story.last_id and last.kind is ActionKind.REPAIR and entry.at_us - last.at_us < _SAME_REPAIR_US:
            nodes = tuple(dict.fromkeys(last.nodes + entry.nodes))
            return story.with_changed_entry(replace(last, faults=last.faults + entry.faults, nodes=nodes))
    return story.with_entry(entry)


def _on_process(event: events.ProcessChanged, before: ClusterView, view: ClusterView) -> Story:
    node = event.node
    if view is before:
        return view.story
    story = _update_waiting(view.story, view)
    if view.reset_us != before.reset_us:
        story = story.with_entry(Entry(ActionKind.COMMAND, event.at_us, "reset"))
        story = replace(story, election_cause=story.last_id)
    if event.state == "down":
        if node == _newest_leader(view) and story.election_cause is None:
            # A crash ends a leader's term, however soon the node restarts.
            stops = [each.cause for each in story.active_obstacles if node in each.stopped | each.broken_disks]
            story = replace(story, election_cause=max(stops, default=ALONE))
        return story
    if event.state == "paused" or _is_stopped_by_fault(view, node):
        return story
    # The node runs again after an unexpected exit, or while its fault continues for other nodes.
    verb = "pause" if before.nodes[node].process == "paused" else "crash"
    for obstacle in story.active_obstacles:
        if node in obstacle.stopped:
            story = _add_repair(story, Entry(ActionKind.REPAIR, event.at_us, verb=verb, nodes=(node,)))
            ended = replace(obstacle, stopped=frozenset({node}), ended_us=event.at_us, repair=story.last_id)
            story = story.with_changed_obstacle(obstacle, ended)
            if others := obstacle.stopped - {node}:
                story = story.with_obstacle(replace(obstacle, stopped=others))
            story = _update_quorum(story, view, story.last_id, event.at_us)
    return story


def _on_exit(event: events.UnexpectedExit, before: ClusterView, view: ClusterView) -> Story:
    story = view.story
    node = event.process
    text = truncate_line(event.description)
    cause = next((each.cause for each in story.active_obstacles if node in each.broken_disks), ALONE)
    if cause and event.crashed:
        story = story.with_effect(cause, Effect(EffectKind.EXITED, event.at_us, (node,), text=text))
    else:
        story = story.with_entry(Entry(ActionKind.EXIT, event.at_us, text, nodes=(node,)))
        cause = story.last_id
    if node not in view.nodes:  # a workload client
        return story
    if node == _newest_leader(view) and not story.election_cause:
        story = replace(story, election_cause=cause)
    story = story.with_obstacle(Obstacle(cause, 0, event.at_us, stopped=frozenset({node})))
    return _update_quorum(story, view, cause, event.at_us)


# ---- leaders and availability ---------------------------------------------------------------------------------------


def _update_quorum(story: Story, view: ClusterView, cause: EntryId, at_us: Micros) -> Story:
    """Report what the action `cause` did to the quorum. `view.story` has the obstacles from before that action."""
    if view.has_user_nodes:  # they may not need a majority
        return story
    has_quorum = not causes.prevents_commits(view, story.active_obstacles)
    if has_quorum != story.has_quorum:
        if has_quorum != causes.prevents_commits(view, view.story.active_obstacles):  # the membership has changed
            cause = ALONE
        story = story.with_effect(
            cause, Effect(EffectKind.QUORUM_BACK if has_quorum else EffectKind.QUORUM_LOST, at_us)
        )
        if has_quorum and story.election_cause is not None:  # the election had to wait for this repair
            story = replace(story, election_cause=cause)
        return replace(story, has_quorum=has_quorum, commit_cause=cause if has_quorum else None)
    leader = _newest_leader(view)
    if story.election_cause is not None or causes.is_stopped(leader, story.active_obstacles):
        return story
    is_cut_off = partial(causes.lacks_quorum, view, leader)
    if is_cut_off(story.active_obstacles) and not is_cut_off(view.story.active_obstacles):
        return story.with_effect(cause, Effect(EffectKind.LEADER_CUT_OFF, at_us, (leader,)))
    return story


def _on_role(event: events.RoleReported, before: ClusterView, view: ClusterView) -> Story:
    story = view.story
    if event.role == Role.LEADER:
        return _on_election(event, before, view)
    if view.leader_terms is not before.leader_terms:
        return _on_step_down(event, view)
    if event.cause is None or event.cause.code is not RoleEvent.LEADERSHIP_TRANSFER or story.election_cause:
        return story
    story = story.with_entry(Entry(ActionKind.COMMAND, event.at_us, f"transfer {event.node}"))
    return replace(story, election_cause=story.last_id)


def _on_election(event: events.RoleReported, before: ClusterView, view: ClusterView) -> Story:
    story = view.story
    cause = story.election_cause
    if cause is None:
        cause = causes.explain_leader_loss(view, _newest_leader(before), event.at_us, (event.node,))
    for last in before.leader_terms[-1:]:
        if view.has_user_nodes and last.ended_us:  # the election may have had to wait for a repair
            cause = causes.find_repair(view, partial(causes.lacks_quorum, view, event.node), last.ended_us) or cause
        elif not view.has_user_nodes and event.term <= last.term and view.reset_us < last.began_us:  # a wipe or a bug
            cause = ALONE
    story = story.with_effect(cause, Effect(EffectKind.ELECTED, event.at_us, (event.node,), term=event.term))
    if before.leader_terms and not view.has_user_nodes:
        story = replace(story, commit_cause=cause or None)
    return replace(story, election_cause=None)


def _on_step_down(event: events.RoleReported, view: ClusterView) -> Story:
    story = view.story
    node = event.node
    if event.cause is not None and event.cause.code is RoleEvent.STORAGE_STALLED:
        cause = causes.explain_disk_stall(view, node)
    elif event.cause is not None and event.cause.code is RoleEvent.REMOVED:
        cause = ALONE
    else:
        cause = causes.explain_leader_loss(view, node, event.at_us, event.cause.nodes if event.cause else ())
    if node == _newest_leader(view):
        cause = story.election_cause or cause
        story = replace(story, election_cause=cause)
    elif not causes.lacks_quorum(view, node, story.active_obstacles):  # a repair may have revealed its successor
        replaced_us = max(term.ended_us for term in view.leader_terms if term.node == node)
        cause = causes.find_repair(view, partial(causes.lacks_quorum, view, node), replaced_us) or cause
    if view.has_user_nodes and causes.is_stopped(node, story.active_obstacles):  # only inferred from its silence
        return story
    return story.with_effect(cause, Effect(EffectKind.STEPPED_DOWN, event.at_us, (node,)))


def _on_commit(event: events.LeaderCommit, before: ClusterView, view: ClusterView) -> Story:
    story = view.story
    if story.commit_cause is None or event.node != _newest_leader(view):
        return story
    story = story.with_effect(story.commit_cause, Effect(EffectKind.WRITES_BACK, event.at_us))
    return replace(story, commit_cause=None)


# ---- gossip ---------------------------------------------------------------------------------------------------------


def _on_suspicion(event: events.SuspicionChanged, before: ClusterView, view: ClusterView) -> Story:
    story = view.story
    suspects = dict(story.suspicion_causes.get(event.node, {}))
    if event.is_suspected and event.node in view.nodes and event.subject in view.nodes:
        kind = EffectKind.MARKED_FAILED if event.state is events.PeerState.FAILED else EffectKind.SUSPECTED
        cause = suspects[event.subject] = causes.explain_suspicion(view, event)
    elif event.subject in suspects:
        kind = EffectKind.CLEARED
        cause = causes.explain_clearing(view, event, suspects.pop(event.subject))
    else:
        return story
    pairs = {event.node: {event.subject: event.at_us}}
    effect = Effect(kind, event.at_us, pairs=pairs, counts={event.subject: 1}, last_us=event.at_us)
    story = story.with_effect(cause, effect)
    return replace(story, suspicion_causes={**story.suspicion_causes, event.node: suspects})


def _on_rumour(event: events.RumourLearned, before: ClusterView, view: ClusterView) -> Story:
    story = view.story
    rumour = next((each for each in view.rumours if event in (*each.learned[-1:], *each.learned_late[-1:])), None)
    if rumour is None or view.rumours is before.rumours:
        return story
    # A restarted node receives every rumour again, which would bury the other effects of its restart.
    if sum(each.node == event.node for each in (*rumour.learned, *rumour.learned_late)) > 1:
        return story
    text = truncate_line(event.text or event.key)
    if is_new_rumour(before, event):
        story = story.with_entry(Entry(ActionKind.RUMOUR, event.at_us, text, nodes=(event.origin,)))
    for entry in story.entries:
        if _identify_rumour(entry) == (rumour.began_us, rumour.origin, text) and event.node != event.origin:
            repair = causes.explain_late_arrival(view, rumour, event.node)
            effect = Effect(EffectKind.RUMOUR_ARRIVED, max(event.at_us, entry.at_us), (event.node,))
            story = story.with_effect(repair or entry.id, replace(effect, text=text) if repair else effect)
    return _update_waiting(story, view)


def _identify_rumour(entry: Entry) -> tuple[Micros, NodeId, str] | None:
    return (entry.at_us, entry.nodes[0], entry.text) if entry.kind is ActionKind.RUMOUR else None


def _update_waiting(story: Story, view: ClusterView) -> Story:
    waiting = {
        (each.began_us, each.origin, truncate_line(each.text or each.key)): reach.never_reached
        for each in view.rumours
        if not (reach := measure_reach(view, each)).is_withdrawn
    }
    for entry in story.entries:
        if (key := _identify_rumour(entry)) and entry.waiting != waiting.get(key, ()):
            story = story.with_changed_entry(replace(entry, waiting=waiting.get(key, ())))
    return story


# ---- checks and warnings --------------------------------------------------------------------------------------------


def _on_check(event: events.CheckStatusChanged, before: ClusterView, view: ClusterView) -> Story:
    previous = before.checks.get(event.check_name)
    if event.state != "violated" or (previous is not None and previous.state == "violated"):
        return view.story
    text = truncate_line(f"{display_check(event.check_name)}: {describe_check(event)}")
    return view.story.with_effect(ALONE, Effect(EffectKind.VIOLATED, event.at_us, text=text))


def _on_audit(event: events.AckedWritesVerified, before: ClusterView, view: ClusterView) -> Story:
    """Report the audit that the last repair starts. `_on_check` reports lost writes."""
    for entry in view.story.entries[-1:]:
        is_awaited = entry.kind is ActionKind.REPAIR and not has_effect(entry, EffectKind.AUDIT_PASSED)
        if is_awaited and event.acked and not event.lost:
            return view.story.with_effect(entry.id, Effect(EffectKind.AUDIT_PASSED, event.at_us))
    return view.story


def _on_warning(event: events.NodeWarning, before: ClusterView, view: ClusterView) -> Story:
    nodes = (event.node,) if event.node in view.nodes else ()
    return view.story.with_effect(
        ALONE, Effect(EffectKind.WARNED, event.at_us, nodes, text=truncate_line(event.message))
    )


def _on_clock_gap(event: events.ClockGap, before: ClusterView, view: ClusterView) -> Story:
    story = view.story
    began_us = event.at_us - event.gap_us
    is_injected = causes.is_stopped(event.node, [each for each in story.obstacles if each.outlasts(began_us)])
    # A jump of the clock looks like a pause.
    is_injected |= is_misread(view, event.node, lab_us(view, event.at_us), event.gap_us)
    if is_injected or began_us < story.stalled_us:  # many nodes report the same stall
        return story
    return replace(story, stall_count=story.stall_count + 1, stalled_us=event.at_us)


_HANDLERS: dict[type, Callable[[Any, ClusterView, ClusterView], Story]] = {
    events.LabOpened: _on_lab_opened,
    events.TuningChanged: _on_tuning,
    events.PlacesChanged: _on_places,
    events.CommandDone: _on_command,
    events.MembershipReported: _on_membership,
    events.FaultBegan: _on_fault_began,
    events.FaultPlanChanged: _on_plan,
    events.FaultEnded: _on_fault_ended,
    events.ProcessChanged: _on_process,
    events.UnexpectedExit: _on_exit,
    events.RoleReported: _on_role,
    events.LeaderCommit: _on_commit,
    events.OpsCounted: on_operations,
    events.SuspicionChanged: _on_suspicion,
    events.RumourLearned: _on_rumour,
    events.NodeForgotten: lambda event, before, view: _update_waiting(view.story, view),
    events.CheckStatusChanged: _on_check,
    events.AckedWritesVerified: _on_audit,
    events.NodeWarning: _on_warning,
    events.ClockGap: _on_clock_gap,
}
