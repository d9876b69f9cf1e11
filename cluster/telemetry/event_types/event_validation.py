"""Detects damaged events in a recording, before they can break the dashboard that replays it.

A damaged event may still decode: for example, it names a node that the lab does not have, or its timestamp is years
ahead. Such an event is *implausible*. Only values that could break the replay are checked, and every event from a real
lab passes.

A recording stores its events in batches, and the functions here accept or reject whole batches.
"""

import math
from collections.abc import Iterable, Sequence
from itertools import accumulate
from operator import attrgetter
from typing import Final

from msgspec.structs import astuple

from cluster.commands.places import Places
from cluster.commands.settings import find_setting
from cluster.commands.zone_options import check_zones
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import NODES_MAX, SECOND, VALUE_BYTES_MAX, Micros, NodeId, Role, is_node_id
from cluster.telemetry import events as e
from cluster.telemetry.event_types import reported_state, traffic
from cluster.telemetry.event_types.messages import BODY_CHARS_MAX, SIMULATED_BODY_CHARS_MAX, MessagesLogged
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.events import MembershipReported
from cluster.telemetry.reducers.event_log import PROCESS_STATES
from cluster.telemetry.reducers.log_lines import LINE_CHARS_MAX

# How far timestamps may be out of order. They all come from one machine's clock, but a paused node reports late.
CLOCK_TOLERANCE_US: Micros = 60 * SECOND
# How far the last batch of a recording may be ahead of the earlier batches. The limit is high because a lab may have
# been frozen for hours before it stopped.
LAST_TIME_TOLERANCE_US: Micros = 24 * 3_600 * SECOND

# The longest text in any event is the response to a `get`: a value and a few words.
TEXT_CHARS_MAX: Final = VALUE_BYTES_MAX + 4_096

_SERVER_PORTS_MAX = 128
_ROLES = frozenset(map(str, Role))
_get_request_texts = attrgetter(
    "source", "target", "text", "shape", "result", "subject", "item", "command", "operation"
)


def validate_batch(
    batch: Iterable[e.Event], known_nodes: frozenset[NodeId], *, is_complete: bool = True
) -> frozenset[NodeId] | None:
    """Return the nodes that exist after `batch`, or None if one of its events is implausible.

    `known_nodes` are the nodes that exist before the batch. Pass `is_complete=False` if earlier events were lost. An
    event may then name a node that is not in `known_nodes`.
    """
    for event in batch:
        if isinstance(event, e.LabOpened):
            known_nodes = frozenset(event.nodes)
        elif isinstance(event, e.NodeAdded):
            known_nodes |= {event.node}
        if not _is_within_bounds(event) or not _is_plausible(event, known_nodes):
            return None
        named = _nodes_mentioned(event)
        # If earlier events were lost, `known_nodes` may be incomplete or empty, so any well-formed name is accepted.
        if not known_nodes.issuperset(named) and ((is_complete and known_nodes) or not all(map(is_node_id, named))):
            return None
    return known_nodes


def find_batches_with_wrong_times(time_ranges: Sequence[tuple[Micros, Micros]]) -> frozenset[int]:
    """Return the indexes of the batches that are dated long before the lab started, or far ahead of all other batches.

    `time_ranges` holds the oldest and the newest timestamp of each batch.
    """
    if len(time_ranges) < 2:
        return frozenset()
    later = [*accumulate((newest_us for _, newest_us in reversed(time_ranges[1:])), max)][::-1]
    opened_us, before_us = time_ranges[0]
    if before_us > later[0] + CLOCK_TOLERANCE_US:
        return frozenset((0,))
    found = set[int]()
    for index, (oldest_us, newest_us) in enumerate(time_ranges[1:], 1):
        # A jump is implausible only if it exceeds both the earlier and the later batches; a freeze explains either one.
        after_us = later[index] + CLOCK_TOLERANCE_US if index < len(later) else before_us + LAST_TIME_TOLERANCE_US
        if oldest_us < opened_us - CLOCK_TOLERANCE_US or newest_us > max(before_us + CLOCK_TOLERANCE_US, after_us):
            found.add(index)
        else:
            before_us = max(before_us, newest_us)
    return frozenset(found)


def _is_within_bounds(event: e.Event) -> bool:
    """Return whether the event's strings and tuples are within their size limits."""
    match event:
        case MessagesLogged(records=records):
            return all(
                len(record.body) <= SIMULATED_BODY_CHARS_MAX and len(record.type) <= BODY_CHARS_MAX
                for record in records
            )
        case RequestsLogged(records=requests):
            return all(max(map(len, _get_request_texts(each))) <= BODY_CHARS_MAX for each in requests)
        case traffic.StderrLogged(lines=lines):
            return all(len(line.text) <= traffic.STDERR_CHARS_MAX for line in lines)
        case reported_state.StateReported(fields=fields, log=log):
            texts = (*fields, *fields.values(), *(log.entries if log else ()))
            is_log_possible = log is None or (0 < log.first_index <= log.last_index + 1 and len(log.runs) <= NODES_MAX)
            return is_log_possible and all(len(text) <= reported_state.SHOWN_VALUE_CHARS_MAX for text in texts)
        case traffic.TrafficCounted(nodes=nodes, links=links, types=types):
            return len(nodes) <= NODES_MAX and len(links) <= traffic.LINKS_MAX and len(types) <= traffic.TYPES_MAX
    for value in astuple(event):
        kind = type(value)
        if ((kind is str or kind is bytes) and len(value) > TEXT_CHARS_MAX) or (
            kind is tuple and len(value) > NODES_MAX
        ):
            return False
    return True


def _is_plausible(event: e.Event, known_nodes: frozenset[NodeId]) -> bool:
    match event:
        case e.LabOpened():
            return _is_possible_lab(event, known_nodes)
        case e.TuningChanged(tuning=tuning, changes=changes):
            return tuning.is_plausible and all(len(field + value) <= LINE_CHARS_MAX for field, value in changes)
        case e.PlacesChanged(places=places):
            return _are_possible_places(places)
        case e.NodeAdded(node=node):
            return is_node_id(node) and len(known_nodes) <= NODES_MAX
        case e.FaultPlanChanged(plan=plan, sides=sides):
            fits = 0 < plan.pace <= 1 and len(plan.links) <= NODES_MAX**2 and len(plan.nodes) <= NODES_MAX
            listed = [node for side in sides for node in side]  # without the forgotten nodes
            return fits and (not known_nodes or (known_nodes.issuperset(listed) and len(set(listed)) == len(listed)))
        case MembershipReported(membership=group):
            fits = all(len(part) <= NODES_MAX for part in (group.voters, group.outgoing, group.learners, group.goal))
            return fits and (
                not known_nodes
                or known_nodes.issuperset((*group.voters, *group.outgoing, *group.learners, *group.goal))
            )
        case e.NodeState(role=role, leader=leader) | e.RoleReported(role=role, leader=leader):
            # The leader may be a former member that is not part of this lab.
            return role in _ROLES and (not leader or leader in known_nodes or is_node_id(leader))
        case traffic.StderrLogged(lines=lines):
            return all(line.node in known_nodes or _is_own_node_id(line.node) for line in lines)
        case e.ProcessChanged(state=state):
            return state in PROCESS_STATES
    return True


def _are_possible_places(places: Places) -> bool:
    if not all(is_node_id(each.node) and find_setting(each.setting) == each.setting for each in places.settings):
        return False
    try:
        check_zones(places.zones)
        for node in dict.fromkeys(each.node for each in places.settings):
            places.policy_of(node, Policy())
    except UsageError:
        return False
    return True


def _is_own_node_id(text: str) -> bool:
    return text == "n0" or is_node_id(text)


def _is_possible_lab(lab: e.LabOpened, known_nodes: frozenset[NodeId]) -> bool:
    """Return whether the lab's node names are valid, and its settings can be used to scale the dashboard's charts."""
    is_valid_id = _is_own_node_id if lab.kind == traffic.KIND_USER_NODES else is_node_id
    named = (
        0 < len(lab.nodes) == len(known_nodes)
        and all(map(is_valid_id, lab.nodes))
        and known_nodes.issuperset(lab.voters)
    )
    if lab.servers and not _are_possible_servers(lab):
        return False
    return named and 0 < lab.threshold < math.inf and lab.fanout >= 0 and (not lab.tuning or lab.tuning.is_plausible)


def _are_possible_servers(lab: e.LabOpened) -> bool:
    return tuple(server.node for server in lab.servers) == lab.nodes and all(
        len(server.ports) <= _SERVER_PORTS_MAX
        and len(server.command) <= LINE_CHARS_MAX
        and all(
            len(text) <= LINE_CHARS_MAX
            for text in (
                server.name,
                server.group,
                server.client,
                server.client_address,
                *(text for port in server.ports for text in (port.name, port.host)),
            )
        )
        for server in lab.servers
    )


def _nodes_mentioned(event: e.Event) -> tuple[NodeId, ...]:
    """Return the nodes that must exist for the event to be valid."""
    match event:
        case e.NodeState(node=node, progress=progress, peer_statuses=beliefs):
            return (node, *(peer.node for peer in progress), *(belief.node for belief in beliefs))
        case e.SuspicionChanged(node=node, subject=subject) | e.ShadowSuspicion(node=node, subject=subject):
            return (node, subject)
        case e.OpinionsReported(node=node, opinions=opinions):
            return (node, *opinions)
        case e.RumourLearned(node=node, origin=origin, sender=sender):
            return (node, origin, sender)
        case (
            e.ProcessChanged(node=node)
            | e.NodeReady(node=node)
            | e.RoleReported(node=node)
            | e.NodeForgotten(node=node)
            | reported_state.StateReported(node=node)
            | reported_state.StateViolated(node=node)
        ):
            return (node,)
    return ()
