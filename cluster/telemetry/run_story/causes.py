"""Finds the action that explains an effect, from the obstacles that were in place before it.

A timeout follows a silence, so the question is which obstacle imposed that silence. The obstacles are applied one by
one, starting with the one that covers most of it, and the cause is the one that completes the blockage. For example, if
a partition separates n1 from n3 and n1 is then paused, n3's suspicion belongs to the partition. The suspicion of n1's
neighbor belongs to the pause. If two followers of three nodes crash in turn, the second crash deposes the leader.

A slow link, disk or clock only makes a timeout likely. It counts if nothing blocked the nodes, and no other such fault
or an overloaded machine could be the cause.
"""

from collections.abc import Callable, Sequence
from functools import partial

from msgspec.structs import replace

from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.faults.plan import FaultPlan, LinkFault, NodeFault
from cluster.telemetry.events import SuspicionChanged
from cluster.telemetry.queries.node_settings import are_timeouts_too_short, find_policy
from cluster.telemetry.queries.quorum import quorum_size, voters_of
from cluster.telemetry.queries.reachability import find_blocked_peers, find_unreachable, loses_everything
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.reducers.overload import overload_delay_us
from cluster.telemetry.run_story.model import ALONE, ActionKind, EffectKind, EntryId, Obstacle
from cluster.telemetry.view import ClusterView, Rumour

Blockage = Callable[[Sequence[Obstacle]], bool]  # whether these obstacles together prevent something

_SHARE_MIN = 0.3  # of a silence, that its cause must cover; the same as for `why`
# An obstacle counts for this long after its end. Requests that it has held up can still time out, a node that returns
# can cause an election, and the timeouts of users' systems are unknown.
AFTERMATH_US: Micros = 3 * SECOND
_FAILOVER_KINDS = frozenset({EffectKind.ELECTED, EffectKind.QUORUM_LOST, EffectKind.LEADER_CUT_OFF})
_NEXT_REQUEST_US: Micros = 200 * MS  # an outage starts only with the first request after the failure
# Milder faults are within the noise of a healthy machine, and explain no timeout.
_DELAY_MIN_US: Micros = 30 * MS
_LOSS_MIN = 0.1
_DRIFT_MIN = 0.2


def apply_plan(obstacle: Obstacle, before: FaultPlan, view: ClusterView) -> Obstacle:
    """Return the obstacle with the links, disks and clocks that its new fault has changed in the plan."""
    fault = view.faults[obstacle.fault].fault
    targets = frozenset(fault.targets)
    old_links = {(link.source, link.target): link for link in before.links}
    blocked = []
    for link in view.plan.links:
        ends = (link.source, link.target)
        if link.cut and link.fault_id == fault.id:
            blocked.append(link)
            continue
        old_link = old_links.get(ends, LinkFault(*ends))
        if loses_everything(view, link) and not loses_everything(view, old_link):
            blocked.append(link)
        if not obstacle.bad_links and _is_much_worse(link, old_link):
            obstacle = replace(obstacle, bad_links=targets)
    old_nodes = {node.node: node for node in before.nodes}
    for node in view.plan.nodes:
        old = old_nodes.get(node.node, NodeFault(node.node))
        if node.disk != old.disk and node.disk not in ("ok", "slow"):
            obstacle = replace(obstacle, broken_disks=targets, bad_disks=targets)
        elif node.disk_delay_us - old.disk_delay_us >= _DELAY_MIN_US:
            obstacle = replace(obstacle, bad_disks=targets)
        elif abs(node.skew_us - old.skew_us) >= _DELAY_MIN_US or abs(node.drift - old.drift) >= _DRIFT_MIN:
            obstacle = replace(obstacle, bad_clocks=targets)
    return replace(obstacle, blocked=find_blocked_peers(blocked))


def _is_much_worse(link: LinkFault, old: LinkFault) -> bool:
    return (
        link.loss - old.loss >= _LOSS_MIN
        or link.delay_us + link.jitter_us - old.delay_us - old.jitter_us >= _DELAY_MIN_US
        or (link.bytes_per_s, link.bytes_max) != (old.bytes_per_s, old.bytes_max)
    )


# ---- blockages ------------------------------------------------------------------------------------------------------


def is_stopped(node: NodeId, obstacles: Sequence[Obstacle]) -> bool:
    return any(node in obstacle.stopped for obstacle in obstacles)


def _are_separated(first: NodeId, second: NodeId, obstacles: Sequence[Obstacle]) -> bool:
    """Return whether the two nodes cannot exchange a request and its response."""
    return any(
        first in each.stopped or second in each.stopped or second in each.blocked.get(first, ()) for each in obstacles
    )


def _is_silenced(view: ClusterView, sender: NodeId, receiver: NodeId, obstacles: Sequence[Obstacle]) -> bool:
    """Return whether no gossip of `sender` can arrive at `receiver`, whether or not that is running."""
    stopped = {node for obstacle in obstacles for node in obstacle.stopped}
    cuts = [obstacle.blocked for obstacle in obstacles if obstacle.blocked]
    return sender in stopped or sender in find_unreachable(view, receiver, cuts, stopped)


def _cannot_receive(view: ClusterView, sender: NodeId, receiver: NodeId, obstacles: Sequence[Obstacle]) -> bool:
    return is_stopped(receiver, obstacles) or _is_silenced(view, sender, receiver, obstacles)


def lacks_quorum(view: ClusterView, node: NodeId, obstacles: Sequence[Obstacle]) -> bool:
    return sum(not _are_separated(node, voter, obstacles) for voter in voters_of(view)) < quorum_size(view)


def prevents_commits(view: ClusterView, obstacles: Sequence[Obstacle]) -> bool:
    """Return whether no voter reaches a majority with working disks."""
    obstacles = [replace(each, stopped=each.stopped | each.broken_disks) for each in obstacles]
    return all(lacks_quorum(view, voter, obstacles) for voter in voters_of(view))


# ---- causes ---------------------------------------------------------------------------------------------------------


def explain_suspicion(view: ClusterView, event: SuspicionChanged) -> EntryId:
    obstacles = _list_obstacles_during(view, event.at_us, event.silence_us)
    if cause := _find_blocker(obstacles, partial(_is_silenced, view, event.subject, event.node)):
        return cause
    pair = {event.node, event.subject}
    possible = [
        each
        for each in obstacles
        if pair & each.bad_links
        or _are_separated(event.node, event.subject, [each])  # relays remain, but they are slower than the direct link
        or (view.servers and event.subject in each.bad_disks)  # a server may block on its disk
    ]
    return _find_only_cause(view, possible + _list_clock_steps(view, pair, event.at_us, event.silence_us))


def explain_clearing(view: ClusterView, event: SuspicionChanged, suspicion_cause: EntryId) -> EntryId:
    for obstacle in reversed(view.story.obstacles):
        if obstacle.cause == suspicion_cause:
            repair = find_repair(view, partial(_cannot_receive, view, event.subject, event.node), obstacle.began_us)
            # A fault that lets some heartbeats through makes the suspicion come and go.
            return repair or obstacle.repair or (ALONE if obstacle.stopped else obstacle.cause)
    return ALONE


def explain_late_arrival(view: ClusterView, rumour: Rumour, node: NodeId) -> EntryId:
    """Return the repair that let a rumour reach `node`, if it needed one."""
    return find_repair(view, partial(_cannot_receive, view, rumour.origin, node), rumour.began_us)


def explain_leader_loss(view: ClusterView, leader: NodeId, at_us: Micros, rivals: Sequence[NodeId] = ()) -> EntryId:
    """Return why `leader` could not keep leading. `rivals` are the nodes that are known to have a higher term."""
    silence_us = find_policy(view, "").raft.election_max_us if view.lab else 0
    # A node with a shorter timeout of its own reacts to a shorter silence.
    own_us = {
        find_policy(view, node).raft.election_max_us for node in (leader, *rivals) if view.places.settings_of(node)
    }
    for each_us in (silence_us, *sorted(own_us)):
        if cause := _find_blocker(_list_obstacles_during(view, at_us, each_us), partial(lacks_quorum, view, leader)):
            return cause
    obstacles = _list_obstacles_during(view, at_us, silence_us)
    # Assume the worst of each degraded node, and see whether the leader could have done without it.
    possible = [
        each
        for each in obstacles
        if lacks_quorum(view, leader, [*obstacles, replace(each, stopped=each.bad_links | each.bad_disks)])
        or any(_are_separated(leader, rival, [each]) for rival in rivals)
    ]
    possible += _list_clock_steps(view, {leader, *rivals}, at_us, silence_us)
    if are_timeouts_too_short(view):
        return ALONE if possible else view.story.timing_cause
    return _find_only_cause(view, possible)


def explain_unserved_zone(view: ClusterView, zone: str) -> EntryId:
    """Return the partition that separates the zone from the leader. Its clients share its network."""
    leader = view.leader_terms[-1].node if view.leader_terms else ""
    partitions = [replace(each, stopped=frozenset()) for each in view.story.active_obstacles]
    nodes = [node for node in view.zones.nodes_in(zone) if node in view.nodes]
    return _find_blocker(partitions, lambda some: all(_are_separated(node, leader, some) for node in nodes))


def explain_outage(view: ClusterView, began_us: Micros, ended_us: Micros) -> EntryId:
    """Return why no request succeeded in a period.

    An election or a lost quorum in that period has its cause already. Otherwise, the outage goes to the only fault in
    place, as on the Faults screen, or to the one among several that stands out.
    """
    story = view.story
    failovers = [
        (effect.at_us, entry.id)
        for entry in story.entries
        if entry.kind not in (ActionKind.NONE, ActionKind.START)
        for effect in entry.effects
        if effect.kind in _FAILOVER_KINDS and began_us - _NEXT_REQUEST_US <= effect.at_us <= ended_us
    ]
    if failovers:
        _, cause = min(failovers)
        return next((each.cause for each in story.obstacles if each.repair == cause), cause)
    obstacles = _list_obstacles_around(view, began_us, ended_us)
    leader = view.leader_terms[-1].node if view.leader_terms else ""
    is_blocked = partial(lacks_quorum, view, leader) if leader else partial(prevents_commits, view)
    return _find_blocker(obstacles, is_blocked) or _choose_obstacle(view, obstacles, began_us)


def explain_slowness(view: ClusterView, began_us: Micros, ended_us: Micros) -> EntryId:
    return _choose_obstacle(view, _list_obstacles_around(view, began_us, ended_us), began_us)


def _list_obstacles_around(view: ClusterView, began_us: Micros, ended_us: Micros) -> list[Obstacle]:
    """Return the obstacles that were in place in a period, or else those that had just ended."""
    schedules = {entry.id for entry in view.story.entries if entry.verb == "every"}
    begun = [each for each in view.story.obstacles if each.began_us <= ended_us and each.cause not in schedules]
    if present := [each for each in begun if each.outlasts(began_us)]:
        return present
    return [each for each in begun if lab_duration_us(view, each.ended_us or 0, began_us) < AFTERMATH_US]


def _choose_obstacle(view: ClusterView, obstacles: Sequence[Obstacle], began_us: Micros) -> EntryId:
    """Return the only cause among all obstacles, or among those that delay requests, are new, or both."""
    delaying = [each for each in obstacles if each.bad_links or each.bad_disks]
    new = [each for each in obstacles if lab_duration_us(view, each.began_us, began_us) < AFTERMATH_US]
    for candidates in (obstacles, delaying, new, [each for each in new if each in delaying]):
        causes = {each.cause for each in candidates}
        if len(causes) == 1:
            return causes.pop()
    return ALONE


def explain_disk_stall(view: ClusterView, node: NodeId) -> EntryId:
    faulty = [each for each in view.story.active_obstacles if node in each.bad_disks]
    return next((each.cause for each in faulty if each.broken_disks), _find_only_cause(view, faulty))


def find_repair(view: ClusterView, is_blocked: Blockage, since_us: Micros) -> EntryId:
    """Return the newest action since `since_us` that lifted a blockage."""
    obstacles = view.story.obstacles
    ends = {(each.ended_us, each.repair) for each in obstacles if each.ended_us and each.ended_us >= since_us}
    for ended_us, repair in sorted(ends, reverse=True):
        before = [each for each in obstacles if each.began_us < ended_us and each.outlasts(ended_us - 1)]
        if is_blocked(before) and not is_blocked([each for each in before if each.repair != repair]):
            return repair
    return ALONE


def _list_obstacles_during(view: ClusterView, at_us: Micros, silence_us: Micros) -> list[Obstacle]:
    """Return the obstacles that cover enough of the silence before `at_us`: the longest first, and then the oldest."""
    ranked = []
    for obstacle in view.story.obstacles:
        since_end_us = 0 if obstacle.ended_us is None else lab_duration_us(view, obstacle.ended_us, at_us)
        if view.has_user_nodes:
            if obstacle.began_us <= at_us and since_end_us < AFTERMATH_US:
                ranked.append((since_end_us, obstacle))
        elif since_end_us < silence_us:
            covered_us = min(silence_us, lab_duration_us(view, obstacle.began_us, at_us)) - since_end_us
            if covered_us >= _SHARE_MIN * silence_us:
                ranked.append((-covered_us, obstacle))
    return [obstacle for _, obstacle in sorted(ranked, key=lambda item: (item[0], item[1].began_us))]


def _list_clock_steps(view: ClusterView, affected: set[NodeId], at_us: Micros, silence_us: Micros) -> list[Obstacle]:
    """Return the nodes' clock faults that touch a silence. A clock that jumps fires its timers at once."""
    return [each for each in view.story.obstacles if each.bad_clocks & affected and each.outlasts(at_us - silence_us)]


def _find_blocker(obstacles: Sequence[Obstacle], is_blocked: Blockage) -> EntryId:
    for index, last in enumerate(obstacles):
        earlier = [each for each in obstacles[:index] if each.outlasts(last.began_us) and last.outlasts(each.began_us)]
        if (last.stopped or last.blocked) and is_blocked([*earlier, last]):
            return last.cause
    return ALONE


def _find_only_cause(view: ClusterView, possible: Sequence[Obstacle]) -> EntryId:
    causes = {obstacle.cause for obstacle in possible}
    return causes.pop() if len(causes) == 1 and not overload_delay_us(view) else ALONE
