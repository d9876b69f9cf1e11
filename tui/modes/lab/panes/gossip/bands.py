"""The MEMBERSHIP pane: nodes that report the same live set form a band and share a letter.

Letters are assigned by band size, so they stay stable while digests change. Nodes that cannot report have no letter.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.roster import observers
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import by_side
from tui.modes.lab.panes.gossip.columns import SEAM, cell_text, columns, heading, merge_spans, nodes_by_column
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import shape, states_of
from tui.widgets.drawing.spans import count, fit, listed, wrapped
from tui.widgets.log_cells import TERM_STYLES

LETTERS = "abcdefghijklmnopqrstuvwxyz"
LEAD = 7  # width of the row label, in cells


class Band(NamedTuple):
    """The nodes that share one live set, and that set (themselves included)."""

    members: tuple[NodeId, ...]
    live: tuple[NodeId, ...]


def bands(view: ClusterView) -> list[Band]:
    """Return the bands, largest first. Ties go to the band with the lowest node number."""
    members: dict[int, list[NodeId]] = {}
    for name in sorted_by_number(observers(view)):
        state = view.nodes[name].state
        assert state is not None, "an observer has reported"
        members.setdefault(state.membership_digest, []).append(name)
    groups = sorted(members.values(), key=lambda group: -len(group))
    return [Band(tuple(group), _live_set(view, group[0])) for group in groups]


def _live_set(view: ClusterView, name: NodeId) -> tuple[NodeId, ...]:
    state = view.nodes[name].state
    assert state is not None, "an observer has reported"
    return tuple(sorted_by_number([name, *(belief.node for belief in state.beliefs if belief.alive)]))


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return each node's band letter, then a description of each band."""
    all_bands = bands(view)
    if not all_bands:
        return fit([[("No node is reporting its membership view.", "dim")]], width, height, ascii=ui.ascii)
    letter = {name: LETTERS[min(place, 25)] for place, band in enumerate(all_bands) for name in band.members}
    verdict = "good" if len(all_bands) == 1 else "warn"
    text = "the same live set" if len(all_bands) == 1 else f"{len(all_bands)} different live sets"
    drawn: list[Iterable[Span]] = [
        *wrapped(f"{count(len(letter), 'node reports', 'nodes report')} {text}", width, verdict, lines_max=2)
    ]
    if height >= 5:
        drawn += _strip(view, ui, letter, width)
    everyone = set(view.nodes)
    for place, band in enumerate(all_bands):
        drawn += _band(LETTERS[min(place, 25)], place, band, everyone, width)
    return fit(drawn, width, height, ascii=ui.ascii)


def _strip(view: ClusterView, ui: UiState, letter: dict[NodeId, str], width: int) -> list[list[Span]]:
    """Return the node headings and a row with each node's band letter. `%` marks a column of mixed bands."""
    layout = columns(view, by_side(view, view.nodes), max(4, width - LEAD))
    states = states_of(view)
    cells: list[Span] = []
    for place, side in enumerate(nodes_by_column(layout)):
        if place:
            cells.append((SEAM, "warn"))
        for nodes in side:
            letters = {letter.get(node, "") for node in nodes}
            only = next(iter(letters)) if len(letters) == 1 else "%"
            style = f"term.{LETTERS.index(only) % TERM_STYLES}" if only in letter.values() else "faint"
            text = only or shape(states[nodes[0]], ui.ascii)
            cells.append((cell_text(text, layout.cells), style if only else states[nodes[0]]))
    return [*heading(layout, LEAD), [("view".ljust(LEAD), "axis"), *merge_spans(cells)]]


def _band(letter: str, place: int, band: Band, everyone: set[NodeId], width: int) -> list[Row]:
    """Describe a band: its members, and the nodes that are missing from its live set."""
    most = max(3, (width - 20) // 10)
    missing = sorted_by_number(everyone - set(band.live))
    believe = "sees" if len(band.members) == 1 else "see"
    sees = f"{believe} all {len(everyone)} alive"
    if missing:
        sees = f"{believe} {len(band.live)} of {len(everyone)} alive; missing {listed(missing, most)}"
    text = f"{listed(band.members, most)} {sees}"
    return wrapped(text, width, "" if missing else "dim", lead=f"{letter} ", lead_style=f"term.{place % TERM_STYLES}")
