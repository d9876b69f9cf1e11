"""The rules about faults that the cluster tolerates."""

from cluster.commands.verbs import FAULT_DISPLAYS
from cluster.core.types import NodeId
from cluster.telemetry.events import NodeState
from cluster.telemetry.queries.quorum import (
    blocked_links,
    count_reachable_voters,
    voters_of,
)
from cluster.telemetry.queries.roster import current_members
from cluster.telemetry.queries.zones import find_commit_path, list_lost_zones
from cluster.telemetry.run_story.wording import name_zones
from cluster.telemetry.view import ClusterView
from cluster.text.phrases import join_words, pluralize
from tui.modes.lab.connectivity import is_partitioned
from tui.modes.lab.panes.other_faults import describe_stopped_nodes
from tui.modes.lab.panes.situations.phrases import (
    describe_fault_tolerance,
    describe_spare_voters,
    list_nodes,
    require_leader,
)
from tui.modes.lab.panes.zone_sentences import describe_loss
from tui.state import Span
from tui.widgets.drawing.spans import count, join_names


def narrate_zone_lost(view: ClusterView) -> Span | None:
    path = find_commit_path(view)
    if path is None or not (lost := list_lost_zones(view, path.leader)):
        return None
    return Span(f"{describe_loss(view, path, lost)} {describe_spare_voters(view).capitalize()}.", "warn")


def narrate_network_partitioned(view: ClusterView) -> Span | None:
    blocked = blocked_links(view)
    if not blocked:
        return None
    leader = require_leader(view)
    if not is_partitioned(view):
        return _describe_partial_partition(view, leader, len(blocked))
    reachable = count_reachable_voters(view, leader.node).found
    others = [node for node in voters_of(view) if view.nodes[node].side != view.nodes[leader.node].side]
    reach = f"Leader {leader.node} (term {leader.term}) reaches {count(reachable, 'voter')} and can commit."
    if not others:
        return Span(f"Network partition. {reach} All voters are on the leader's side.", "warn")
    if stopped := list_stopped_beside_leader(view):
        cut_off = f"{join_names(others)} {pluralize(len(others), 'is', 'are')} cut off"
        losses = join_words([cut_off, *describe_stopped_nodes(view, stopped)])
        return Span(f"Network partition: {losses}. {reach} {describe_spare_voters(view).capitalize()}.", "warn")
    return Span(f"Network partition. {reach} {join_names(others)} cannot elect a leader or commit.", "warn")


def list_stopped_beside_leader(view: ClusterView) -> list[NodeId]:
    """Return the paused and crashed voters on the leader's side, if a partition has put voters on another."""
    side = view.nodes[require_leader(view).node].side
    beside = [voter for voter in voters_of(view) if view.nodes[voter].side == side]
    if len(beside) == len(voters_of(view)):
        return []
    return [voter for voter in beside if view.nodes[voter].process in ("paused", "down")]


def _describe_partial_partition(view: ClusterView, leader: NodeState, blocked_link_count: int) -> Span:
    blocked_text = f"messages are dropped on {count(len(set(map(frozenset, blocked_links(view)))), 'link')}"
    if blocked_link_count == 1:
        ((source, target),) = blocked_links(view)
        blocked_text = f"messages from {source} to {target} are dropped"
    return Span(
        f"Partial partition: {blocked_text}. "
        f"Leader {leader.node} (term {leader.term}) reaches {count_reachable_voters(view, leader.node)} voters "
        "and can commit.",
        "warn",
    )


def narrate_nodes_paused(view: ClusterView) -> Span | None:
    paused = list_nodes(view, "paused")
    if not paused:
        return None
    verb = "is" if len(paused) == 1 else "are"
    return Span(
        f"{join_names(paused)} {verb} paused, which peers cannot distinguish from a crash. "
        f"{describe_fault_tolerance(view)}",
        "warn",
    )


def narrate_nodes_down(view: ClusterView) -> Span | None:
    down = list_nodes(view, "down")
    if not down:
        return None
    verb = "is" if len(down) == 1 else "are"
    if view.group is not None and view.group.is_committed and not {*down} & {*current_members(view)}:
        forget = f"The command 'forget {','.join(down)}' stops the gossip about {'it' if len(down) == 1 else 'them'}."
        return Span(f"{join_names(down)} {verb} down, and not in the Raft membership. {forget}", "warn")
    return Span(
        f"{join_names(down)} {verb} down{_describe_unexpected_exit(view, down)}. {describe_fault_tolerance(view)}",
        "warn",
    )


def _describe_unexpected_exit(view: ClusterView, down: list[NodeId]) -> str:
    """Return why a single node exited without an injected fault, such as " (SIGKILL from outside)", or ""."""
    node = view.nodes[down[0]]
    exit = next(
        (exit for exit in reversed(view.exits) if (exit.process, exit.description) == (node.node, node.reason)), None
    )
    if len(down) > 1 or exit is None:
        return ""
    if not exit.crashed:
        return f" ({exit.description})"
    if exit.exit_code is not None:  # `description` would add the last line of its standard error
        return f" (exit code {exit.exit_code})"
    return f" ({exit.signal or 'not started'})"


def narrate_active_fault(view: ClusterView) -> Span | None:
    if not view.faults:
        return None
    return Span(
        f"Active fault: {name_zones(view, view.faults[max(view.faults)].fault.text)}. "
        f"{describe_newest_fault_effect(view)}",
        "warn",
    )


def describe_newest_fault_effect(view: ClusterView) -> str:
    display = FAULT_DISPLAYS.get(view.faults[max(view.faults)].fault.kind)
    effect = display.narration if display and display.narration else "the fault stays active until healed"
    return f"{effect[:1].upper()}{effect[1:]}."
