"""The LIVENESS pane: which peers see each node as alive, suspected or unknown, next to its actual state.

Only running nodes count as observers, because a paused node's last report is out of date.
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.core.types import NodeId, node_number
from cluster.telemetry.roster import observers
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import is_partitioned, side_letter
from tui.modes.lab.state import LabState
from tui.state import Row, UiState
from tui.widgets.drawing.node_glyphs import shape, states_of
from tui.widgets.drawing.spans import count, fit, listed, whole_paragraphs, window_around, wrapped


class Opinions(NamedTuple):
    """The observers that see `subject` as alive, suspect it, or have no evidence about it."""

    subject: NodeId
    alive: tuple[NodeId, ...]
    suspect: tuple[NodeId, ...]
    unknown: tuple[NodeId, ...]

    @property
    def disputed(self) -> bool:
        return bool(self.alive) and bool(self.suspect)


def opinions(view: ClusterView) -> list[Opinions]:
    """Return the opinions about each node: disputed nodes first, then suspected ones, then the rest."""
    alive: dict[NodeId, list[NodeId]] = {name: [] for name in view.nodes}
    suspect: dict[NodeId, list[NodeId]] = {name: [] for name in view.nodes}
    unknown: dict[NodeId, list[NodeId]] = {name: [] for name in view.nodes}
    for name in observers(view):
        state = view.nodes[name].state
        assert state is not None, "an observer has reported"
        for belief in state.beliefs:
            if belief.node in alive:
                where = suspect if not belief.alive else unknown if belief.phi_tenths < 0 else alive
                where[belief.node].append(name)
    all_opinions = [
        Opinions(name, tuple(alive[name]), tuple(suspect[name]), tuple(unknown[name])) for name in view.nodes
    ]
    return sorted(all_opinions, key=lambda o: (not o.disputed, not o.suspect, not o.unknown, node_number(o.subject)))


def live_set_count(view: ClusterView) -> int:
    """Return the number of distinct live sets that observers report."""
    states = [view.nodes[name].state for name in observers(view)]
    return len({state.membership_digest for state in states if state is not None})


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return one sentence per group of nodes with the same status, and one for all unsuspected nodes."""
    if not observers(view):
        return fit([[("No node is reporting failure detector state.", "dim")]], width, height, ascii=ui.ascii)
    all_opinions = opinions(view)
    groups = _groups(view, [o for o in all_opinions if o.suspect or o.unknown])
    unsuspected = [o.subject for o in all_opinions if not o.suspect and not o.unknown]
    drawn = _heading(view, all_opinions, width)
    room = height - len(drawn) - bool(unsuspected)
    focus = next(
        (place for place, group in enumerate(groups) if any(o.subject == ui.of(LabState).cursor for o in group)), 0
    )
    sentences = [_sentence(view, ui, groups[place], width) for place in window_around(len(groups), focus, room)]
    drawn += whole_paragraphs(sentences, room, "  … more: press z to zoom")
    if unsuspected:
        lead = "  seen alive by all: " if width >= 48 else "  not suspected: "
        drawn.append(((lead, "good"), (listed(unsuspected, max(3, (width - 24) // 5)), "")))
    return fit(drawn, width, height, ascii=ui.ascii)


def _groups(view: ClusterView, all_opinions: list[Opinions]) -> list[list[Opinions]]:
    """Group nodes by actual state and by who suspects them, so that each partition side takes one sentence."""
    groups: dict[tuple[object, ...], list[Opinions]] = {}
    for opinion in all_opinions:
        node = view.nodes[opinion.subject]
        groups.setdefault((node.process, node.side, opinion.suspect, opinion.unknown), []).append(opinion)
    return list(groups.values())


def _sentence(view: ClusterView, ui: UiState, group: list[Opinions], width: int) -> list[Row]:
    subjects = [opinion.subject for opinion in group]
    first = group[0]
    who = listed(subjects, max(3, width // 16))
    parts: list[str] = []
    if first.suspect:
        everyone = not first.alive and not first.unknown and len(first.suspect) > 2
        observed_by = listed(first.suspect, max(3, width // 16))
        if everyone:
            observed_by = f"all {len(first.suspect)} reporting nodes"
        parts.append(f"suspected by {observed_by}")
    if first.unknown:
        parts.append(f"unknown to {listed(first.unknown, max(3, width // 16))}")
    if first.alive:
        parts.append(f"seen alive by {listed(first.alive, max(3, width // 16)) if len(group) == 1 else 'the others'}")
    state = states_of(view)[first.subject] if len(group) == 1 else ""
    lead = ("▸" if ui.of(LabState).cursor in subjects else " ") + (f"{shape(state, ui.ascii)} " if state else "  ")
    text = f"{who} ({_actual_state(view, first.subject)}): {', '.join(parts)}"
    return wrapped(text, width, _style(view, first), lead=lead, lead_style=state or "title")


def _heading(view: ClusterView, all_opinions: list[Opinions], width: int) -> list[Row]:
    different = live_set_count(view)
    disputed = sum(o.disputed for o in all_opinions)
    nodes = count(len(observers(view)), "running node")
    if different <= 1 and any(o.unknown for o in all_opinions):
        return wrapped(
            f"No suspicions, but the {nodes} have not all discovered each other yet", width, "dim", lines_max=2
        )
    if different <= 1:
        return wrapped(f"Converged: one membership view across {nodes}", width, "good", lines_max=2)
    about = f", {count(disputed, 'node')} disputed" if disputed else ""
    return wrapped(f"{different} membership views across {nodes}{about}", width, "warn", lines_max=2)


def _actual_state(view: ClusterView, name: NodeId) -> str:
    node = view.nodes[name]
    return f"{node.process}, side {side_letter(node.side)}" if is_partitioned(view) else node.process


def _style(view: ClusterView, opinion: Opinions) -> str:
    """Return "bad" if a running node is suspected on its own side, or a crashed node is seen as alive."""
    node = view.nodes[opinion.subject]
    if node.process != "up":
        return "bad" if opinion.alive and node.process == "down" else "warn"
    false = any(view.nodes[name].side == node.side for name in opinion.suspect)
    return "bad" if false else "warn" if opinion.suspect else "dim"
