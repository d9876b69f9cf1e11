"""The nodes and faults that each rule's sentence accounts for. The narrator names the others after it."""

from collections.abc import Callable

from cluster.core.types import NodeId
from cluster.telemetry.queries.quorum import (
    blocked_links,
    cluster_status,
    count_reachable_voters,
    current_leader,
    voters_of,
)
from cluster.telemetry.queries.zones import list_lost_zones
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.other_faults import Mentioned
from tui.modes.lab.panes.situations.faults import (
    list_stopped_beside_leader,
    narrate_active_fault,
    narrate_network_partitioned,
    narrate_nodes_down,
    narrate_nodes_paused,
    narrate_zone_lost,
)
from tui.modes.lab.panes.situations.lab import narrate_lab_ended, narrate_lab_frozen, narrate_violation
from tui.modes.lab.panes.situations.phrases import Rule, list_nodes, list_stale_leaders, require_leader
from tui.modes.lab.panes.situations.quorum import (
    narrate_leader_cut_off,
    narrate_leader_disk_stalled,
    narrate_leaderless,
    narrate_no_connected_majority,
    narrate_no_write_commits,
    narrate_stale_leader,
    narrate_too_few_voters,
)


def _mention_everything(view: ClusterView) -> Mentioned:
    """For a sentence that matters so much more than any fault that it needs all the room."""
    return Mentioned(view.nodes, view.faults)


def _list_blocking_faults(view: ClusterView) -> set[int]:
    """Return the partitions, and the losses of every message. A link names only one of the faults that block it."""
    partitions = {fault_id for fault_id, active in view.faults.items() if active.fault.kind in ("cut", "isolate")}
    return partitions | set(blocked_links(view).values())


def _list_disk_faults(view: ClusterView) -> set[int]:
    return {fault_id for fault_id, active in view.faults.items() if active.fault.kind == "disk"}


def _mention_reach(view: ClusterView, node: NodeId) -> Mentioned:
    """A sentence that a node reaches too few voters accounts for the blocked links."""
    is_cut_off = not count_reachable_voters(view, node).is_majority
    return Mentioned(fault_ids=_list_blocking_faults(view) if is_cut_off else ())


def _mention_leaderless(view: ClusterView) -> Mentioned:
    if not cluster_status(view).voters.is_majority:
        return Mentioned(fault_ids=_list_disk_faults(view) | _list_blocking_faults(view))
    paused = current_leader(view)
    return Mentioned(nodes=[paused.node] if paused else ())


def _mention_stalled_writes(view: ClusterView) -> Mentioned:
    return Mentioned(fault_ids=() if cluster_status(view).voters.is_majority else _list_disk_faults(view))


def _mention_leader_disk(view: ClusterView) -> Mentioned:
    leader = require_leader(view).node
    faults = [each for each in _list_disk_faults(view) if view.faults[each].fault.targets == (leader,)]
    return Mentioned(fault_ids=faults)


def _mention_lost_zones(view: ClusterView) -> Mentioned:
    lost = list_lost_zones(view, require_leader(view).node)
    nodes = [node for zone in lost for node in view.zones.nodes_in(zone) if node in view.nodes]
    stopped = [node for node in nodes if view.nodes[node].process != "up"]
    return Mentioned(stopped, () if stopped else _list_blocking_faults(view))


MENTIONS: dict[Rule, Callable[[ClusterView], Mentioned]] = {
    narrate_violation: _mention_everything,
    narrate_lab_ended: _mention_everything,
    narrate_too_few_voters: lambda view: Mentioned(nodes=voters_of(view)),
    narrate_no_connected_majority: lambda view: Mentioned(fault_ids=_list_blocking_faults(view)),
    narrate_leader_cut_off: lambda view: _mention_reach(view, require_leader(view).node),
    narrate_leaderless: _mention_leaderless,
    narrate_no_write_commits: _mention_stalled_writes,
    narrate_stale_leader: lambda view: _mention_reach(view, list_stale_leaders(view)[0]),
    narrate_leader_disk_stalled: _mention_leader_disk,
    narrate_zone_lost: _mention_lost_zones,
    narrate_network_partitioned: lambda view: Mentioned(list_stopped_beside_leader(view), _list_blocking_faults(view)),
    narrate_nodes_paused: lambda view: Mentioned(nodes=list_nodes(view, "paused")),
    narrate_nodes_down: lambda view: Mentioned(nodes=list_nodes(view, "down")),
    narrate_active_fault: lambda view: Mentioned(fault_ids=[max(view.faults)]),
    narrate_lab_frozen: lambda view: Mentioned(nodes=[leader.node] if (leader := current_leader(view)) else ()),
}
