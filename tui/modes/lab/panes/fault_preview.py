"""Chooses the target nodes for the keyboard shortcuts that inject faults, and previews a command below the prompt.

In the lab, the user can *select* one node with the cursor, and *mark* several nodes to act on them together.
"""

from collections.abc import Sequence

from cluster.commands import Command, Roster, parse, resolve
from cluster.commands.dialect import LAB, Dialect
from cluster.commands.model import Isolate, Partition, SetRoundTrip, ShapedPartition, Throttle, Transfer
from cluster.commands.roster import Pair
from cluster.commands.targets import is_client_or_port
from cluster.core.types import NodeId, sorted_by_number
from cluster.faults.plan import FaultPlan, LinkFault, partition_sides
from cluster.telemetry.queries.zones import find_zone_named_by
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import SIDE_LETTERS
from tui.modes.lab.state import LabState
from tui.state import PreviewLine, UiState, hints
from tui.widgets.drawing.spans import duration, join_names

NODE_NAMES_MAX = 12
# The height of the preview. If a partition has more sides than this, several sides share the last row.
PREVIEW_ROWS = 2


def target_nodes(view: ClusterView, ui: UiState) -> tuple[NodeId, ...]:
    """Return the nodes that the user has marked, in numeric order, or the selected node if none is marked."""
    targets = ui.mode_state(LabState).selection.targets
    return tuple(sorted_by_number(node for node in targets if node in view.nodes))


def target_zone(view: ClusterView, ui: UiState) -> str:
    """Return the zone whose nodes are the marked ones, or ""."""
    return find_zone_named_by(view, ui.mode_state(LabState).marked_nodes)


def format_target(view: ClusterView, ui: UiState) -> str:
    """Return the target as a command names it: `n1,n3` or `eu`."""
    return target_zone(view, ui) or ",".join(target_nodes(view, ui))


def build_partition_command(ui: UiState, roster: Roster) -> str:
    """Return a command that partitions the marked nodes from the rest.

    Without marks, it partitions a minority that includes the leader, so that the majority holds an election. Raise
    `UsageError` if no such minority can be determined.
    """
    state = ui.mode_state(LabState)
    if state.marked_nodes:
        side = tuple(sorted_by_number(state.marked_nodes))
    else:
        side = tuple(sorted_by_number(resolve(("minority",), roster))) or roster.nodes[:1]
    return f"partition {','.join(roster.zones.abbreviate(side))} | rest"


def preview_command(text: str, roster: Roster, dialect: Dialect = LAB) -> tuple[PreviewLine, ...]:
    """Preview the effect of a partition or throttle command. Raise `UsageError` if the command is invalid.

    For a partition, list each resulting side and whether it has a quorum. If the target is random (`any`), list the
    candidate nodes instead. For a throttle, show the rate in bytes.
    For a new leader or round trip in a lab with zones, show what a write will cost.
    """
    command = parse(text, dialect)
    if isinstance(command, Throttle):
        return hints(f"limits each link to {command.bytes_per_s:,} bytes per second")
    if roster.zones and isinstance(command, Transfer | SetRoundTrip):
        return _preview_writes(command.resolved(roster), roster)
    if not isinstance(command, Partition | ShapedPartition | Isolate):
        return ()
    if command.has_random_target:
        command.resolved(roster)
        return hints(f"when the command runs, 'any' picks a random node from {' '.join(roster.running)}")
    links = command.resolved(roster).affected_links(roster)
    if any(is_client_or_port(end) for link in links for end in link):
        return hints(f"blocks {_describe_links(links)}")
    sides = _sides_after(command, roster)
    if dialect.has_user_nodes:
        return tuple(
            _describe_side_of_user_nodes(letter, side, roster, has_votes="majority" in dialect.suggested_targets)
            for letter, side in zip(SIDE_LETTERS, sides, strict=False)
        )
    return tuple(
        _describe_side(letter, side, roster, is_brief=len(sides) > PREVIEW_ROWS)
        for letter, side in zip(SIDE_LETTERS, sides, strict=False)
    )


def _preview_writes(command: Transfer | SetRoundTrip, roster: Roster) -> tuple[PreviewLine, ...]:
    zones = roster.zones
    leader = roster.leader
    if isinstance(command, SetRoundTrip):
        zones = zones.with_round_trip(command.round_trip)
    else:
        leader = command.targets[0]
    if not leader:
        return ()
    costs = [f"{zone} {duration(zones.predict_write_us(zone, leader, roster.voters))}" for zone in zones.client_zones]
    return hints(f"a write without faults, with leader {leader}: {', '.join(costs)}")


def _describe_links(links: Sequence[Pair]) -> str:
    blocked = set(links)
    names = [
        f"{source} {'↔' if (target, source) in blocked else '→'} {target}"
        for source, target in links
        if source < target or (target, source) not in blocked
    ]
    return join_names(names)


def _sides_after(command: Command, roster: Roster) -> tuple[tuple[NodeId, ...], ...]:
    pairs = {*roster.severed, *command.resolved(roster).affected_links(roster)}
    links = tuple(LinkFault(source=a, target=b, cut=True) for a, b in sorted(pairs))
    return partition_sides(FaultPlan(links=links), roster.nodes)


def _format_side_names(side: Sequence[NodeId], roster: Roster) -> str:
    names = " ".join(f"{node}{'★' if node == roster.leader else ''}" for node in side[:NODE_NAMES_MAX])
    return f"{names} and {len(side) - NODE_NAMES_MAX} more" if len(side) > NODE_NAMES_MAX else names


def _describe_side_of_user_nodes(
    letter: str, side: Sequence[NodeId], roster: Roster, *, has_votes: bool
) -> PreviewLine:
    """Describe one side of a partition of user-supplied nodes, whose reaction cannot be predicted."""
    majority = ": majority" if has_votes and 2 * len(side) > len(roster.nodes) else ""
    return PreviewLine(
        f"{letter}  {_format_side_names(side, roster)}  {len(side)} of {len(roster.nodes)} nodes{majority}"
    )


def _describe_side(letter: str, side: Sequence[NodeId], roster: Roster, *, is_brief: bool) -> PreviewLine:
    """Describe one side of a partition: its nodes, and whether it has a quorum. `is_brief` omits what happens next."""
    voters = [node for node in side if node in roster.voters and node in roster.running]
    names = _format_side_names(side, roster)
    zones = [zone.name for zone in roster.zones.zones if set(zone.nodes) <= set(side)]
    if set(roster.zones.abbreviate(side)) == set(zones) and not is_brief:
        names = f"{','.join(zones)}: {names}" if len(side) <= NODE_NAMES_MAX // 2 else ",".join(zones)
    count = f"{len(voters)} of {len(roster.voters)} voters"
    if is_brief:
        outcome = f"{count}: {'no quorum' if len(voters) < roster.quorum else 'quorum'}"
    elif len(voters) < roster.quorum:
        outcome = f"{count}: no quorum, cannot commit"
        if set(zones) & set(roster.zones.client_zones):
            outcome = f"{count}: no quorum, so its clients get no service"
    elif roster.leader in side:
        outcome = f"{count}: quorum, keeps its leader"
    else:
        outcome = f"{count}: quorum, elects a new leader"
    return PreviewLine(f"{letter}  {names}  {outcome}", "caution" if len(voters) < roster.quorum else "hint")
