"""The LIVENESS pane: which peers see each node as alive, suspected or unknown, next to its actual state.

Only running nodes count as observers, because a paused node's last report is out of date.
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.core.types import NodeId, node_number
from cluster.telemetry.outages import partitioned_since
from cluster.telemetry.roster import current_observers
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import is_partitioned, side_letter
from tui.modes.lab.state import LabState
from tui.state import Row, UiState
from tui.widgets.drawing.node_glyphs import display_states, node_glyph
from tui.widgets.drawing.spans import count, fit, fit_paragraphs, join_names, window_around, wrap_to_rows


class PeerOpinions(NamedTuple):
    """The observers that see `subject` as alive, suspect it, or have no evidence about it."""

    subject: NodeId
    seen_alive_by: tuple[NodeId, ...]
    suspected_by: tuple[NodeId, ...]
    unknown_to: tuple[NodeId, ...]

    @property
    def is_disputed(self) -> bool:
        """Whether some observers suspect the node while others see it as alive."""
        return bool(self.seen_alive_by) and bool(self.suspected_by)


def collect_opinions(view: ClusterView) -> list[PeerOpinions]:
    """Return the opinions about each node: disputed nodes first, then suspected ones, then the rest."""
    alive: dict[NodeId, list[NodeId]] = {name: [] for name in view.nodes}
    suspect: dict[NodeId, list[NodeId]] = {name: [] for name in view.nodes}
    unknown: dict[NodeId, list[NodeId]] = {name: [] for name in view.nodes}
    for name in current_observers(view):
        state = view.nodes[name].state
        assert state is not None, "an observer has reported"
        for belief in state.peer_statuses:
            if belief.node in alive:
                bucket = suspect if not belief.alive else unknown if belief.phi_tenths < 0 else alive
                bucket[belief.node].append(name)
    all_views = [
        PeerOpinions(name, tuple(alive[name]), tuple(suspect[name]), tuple(unknown[name])) for name in view.nodes
    ]
    return sorted(
        all_views,
        key=lambda each: (not each.is_disputed, not each.suspected_by, not each.unknown_to, node_number(each.subject)),
    )


def count_live_sets(view: ClusterView) -> int:
    """Return the number of distinct live sets that the observers report."""
    states = [view.nodes[name].state for name in current_observers(view)]
    return len({state.membership_digest for state in states if state is not None})


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render one sentence per group of suspected or unknown nodes, and one sentence for all other nodes."""
    if not current_observers(view):
        return fit([[("No node is reporting failure detector state.", "dim")]], width, height, ascii=ui.ascii)
    all_views = collect_opinions(view)
    groups = _group_by_status(view, [each for each in all_views if each.suspected_by or each.unknown_to])
    unsuspected = [each.subject for each in all_views if not each.suspected_by and not each.unknown_to]
    lines = _render_heading(view, all_views, width)
    free_rows = height - len(lines) - bool(unsuspected)
    focus = next(
        (
            index
            for index, group in enumerate(groups)
            if any(each.subject == ui.mode_state(LabState).selected_node for each in group)
        ),
        0,
    )
    sentences = [
        _describe_group(view, ui, groups[index], width) for index in window_around(len(groups), focus, free_rows)
    ]
    lines += fit_paragraphs(sentences, free_rows, "  … more: press z to zoom")
    if unsuspected:
        prefix = "  marked up by all nodes: " if width >= 48 else "  not suspected: "
        lines.append(((prefix, "good"), (join_names(unsuspected, max(3, (width - 24) // 5)), "")))
    return fit(lines, width, height, ascii=ui.ascii)


def _group_by_status(view: ClusterView, opinions: list[PeerOpinions]) -> list[list[PeerOpinions]]:
    """Group nodes by actual state and by who suspects them, so that each partition side takes one sentence."""
    groups: dict[tuple[object, ...], list[PeerOpinions]] = {}
    for views in opinions:
        node = view.nodes[views.subject]
        groups.setdefault((node.process, node.side, views.suspected_by, views.unknown_to), []).append(views)
    return list(groups.values())


def _describe_group(view: ClusterView, ui: UiState, group: list[PeerOpinions], width: int) -> list[Row]:
    subjects = [views.subject for views in group]
    first = group[0]
    names = join_names(subjects, max(3, width // 16))
    parts: list[str] = []
    if first.suspected_by:
        is_unanimous = not first.seen_alive_by and not first.unknown_to and len(first.suspected_by) > 2
        observed_by = join_names(first.suspected_by, max(3, width // 16))
        if is_unanimous:
            observed_by = f"all {len(first.suspected_by)} reporting nodes"
        parts.append(f"suspected by {observed_by}")
    if first.unknown_to:
        parts.append(f"unknown to {join_names(first.unknown_to, max(3, width // 16))}")
    if first.seen_alive_by:
        parts.append(
            f"seen alive by {join_names(first.seen_alive_by, max(3, width // 16)) if len(group) == 1 else 'the others'}"
        )
    state = display_states(view)[first.subject] if len(group) == 1 else ""
    prefix = ("▸" if ui.mode_state(LabState).selected_node in subjects else " ") + (
        f"{node_glyph(state, ui.ascii)} " if state else "  "
    )
    text = f"{names} ({_describe_actual_state(view, first.subject)}): {', '.join(parts)}"
    return wrap_to_rows(text, width, _style_of_opinions(view, first), prefix=prefix, prefix_style=state or "title")


def _render_heading(view: ClusterView, opinions: list[PeerOpinions], width: int) -> list[Row]:
    live_sets = count_live_sets(view)
    disputed = sum(each.is_disputed for each in opinions)
    nodes = count(len(current_observers(view)), "running node")
    if live_sets <= 1 and any(each.unknown_to for each in opinions):
        return wrap_to_rows(
            f"No node is suspected, but peer discovery is incomplete ({nodes})", width, "dim", lines_max=2
        )
    if live_sets <= 1:
        return wrap_to_rows(f"Converged: one membership view across {nodes}", width, "good", lines_max=2)
    dispute_note = f", {count(disputed, 'node')} disputed" if disputed else ""
    return wrap_to_rows(f"{live_sets} membership views across {nodes}{dispute_note}", width, "warn", lines_max=2)


def _describe_actual_state(view: ClusterView, name: NodeId) -> str:
    """Return a node's process state, and its side during a partition."""
    node = view.nodes[name]
    return f"{node.process}, side {side_letter(node.side)}" if is_partitioned(view) else node.process


def _style_of_opinions(view: ClusterView, opinions: PeerOpinions) -> str:
    """Return the style for a node's opinions.

    It is "bad" if a running node is suspected by a node that it can reach, or if a crashed node is seen as alive.
    """
    node = view.nodes[opinions.subject]
    if node.process != "up":
        return "bad" if opinions.seen_alive_by and node.process == "down" else "warn"
    is_false_suspicion = any(partitioned_since(view, name, node.node) is None for name in opinions.suspected_by)
    return "bad" if is_false_suspicion else "warn" if opinions.suspected_by else "dim"
