"""The MEMBERSHIP pane, which shows whether the nodes agree on which nodes are alive.

A node's *live set* is the set of nodes that it considers alive, including itself. A *band* is a group of nodes with the
same live set, so a healthy cluster has one band. Bands are lettered by size: the largest is "a", the next is "b", and
so on. A node that is not running, or has not reported its state recently, belongs to no band.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.roster import current_observers
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import sorted_by_side
from tui.modes.lab.panes.gossip.columns import (
    SIDE_SEPARATOR,
    align_in_column,
    lay_out_columns,
    nodes_by_column,
    render_column_headings,
)
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import display_states, node_glyph
from tui.widgets.drawing.spans import count, fit, join_names, merge_spans, wrap_to_rows
from tui.widgets.log_cells import TERM_STYLE_COUNT

BAND_LETTERS = "abcdefghijklmnopqrstuvwxyz"
LABEL_WIDTH = 7  # the row label


class Band(NamedTuple):
    """A group of nodes (`members`) and the live set that they share."""

    members: tuple[NodeId, ...]
    live_set: tuple[NodeId, ...]


def group_by_live_set(view: ClusterView) -> list[Band]:
    """Return the bands, largest first. Ties go to the band with the lowest node number."""
    members: dict[int, list[NodeId]] = {}
    for name in sorted_by_number(current_observers(view)):
        state = view.nodes[name].state
        assert state is not None, "an observer has reported"
        members.setdefault(state.membership_digest, []).append(name)
    groups = sorted(members.values(), key=lambda group: -len(group))
    return [Band(tuple(group), _live_set(view, group[0])) for group in groups]


def _live_set(view: ClusterView, node: NodeId) -> tuple[NodeId, ...]:
    state = view.nodes[node].state
    assert state is not None, "an observer has reported"
    return tuple(sorted_by_number([node, *(belief.node for belief in state.peer_statuses if belief.alive)]))


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return each node's band letter, then a description of each band."""
    all_bands = group_by_live_set(view)
    if not all_bands:
        return fit([[("No node is reporting its membership view.", "dim")]], width, height, ascii=ui.ascii)
    letter = {name: BAND_LETTERS[min(index, 25)] for index, band in enumerate(all_bands) for name in band.members}
    heading_style = "good" if len(all_bands) == 1 else "warn"
    text = "the same view" if len(all_bands) == 1 else f"{len(all_bands)} different views"
    lines: list[Iterable[Span]] = [
        *wrap_to_rows(f"{count(len(letter), 'node reports', 'nodes report')} {text}", width, heading_style, lines_max=2)
    ]
    if height >= 5:
        lines += _render_band_letters(view, ui, letter, width)
    all_nodes = set(view.nodes)
    for index, band in enumerate(all_bands):
        lines += _describe_band(BAND_LETTERS[min(index, 25)], index, band, all_nodes, width)
    return fit(lines, width, height, ascii=ui.ascii)


def _render_band_letters(
    view: ClusterView, ui: UiState, letter_by_node: dict[NodeId, str], width: int
) -> list[list[Span]]:
    """Return the column headings, which identify the nodes, and a row with each node's band letter."""
    layout = lay_out_columns(view, sorted_by_side(view, view.nodes), max(4, width - LABEL_WIDTH))
    states = display_states(view)
    cells: list[Span] = []
    for index, side in enumerate(nodes_by_column(layout)):
        if index:
            cells.append((SIDE_SEPARATOR, "warn"))
        for nodes in side:
            letters = {letter_by_node.get(node, "") for node in nodes}
            # In a narrow pane several nodes share a column. "%" shows that their bands differ.
            only = next(iter(letters)) if len(letters) == 1 else "%"
            style = (
                f"term.{BAND_LETTERS.index(only) % TERM_STYLE_COUNT}" if only in letter_by_node.values() else "faint"
            )
            text = only or node_glyph(states[nodes[0]], ui.ascii)
            cells.append((align_in_column(text, layout.column_width), style if only else states[nodes[0]]))
    return [*render_column_headings(layout, LABEL_WIDTH), [("view".ljust(LABEL_WIDTH), "axis"), *merge_spans(cells)]]


def _describe_band(letter: str, index: int, band: Band, all_nodes: set[NodeId], width: int) -> list[Row]:
    """Describe a band's members and the nodes missing from its live set. `index`, its rank, selects the colour."""
    max_names = max(3, (width - 20) // 10)
    missing = sorted_by_number(all_nodes - set(band.live_set))
    verb = "sees" if len(band.members) == 1 else "see"
    predicate = f"{verb} all {len(all_nodes)} alive"
    if missing:
        predicate = f"{verb} {len(band.live_set)} of {len(all_nodes)} alive; missing {join_names(missing, max_names)}"
    text = f"{join_names(band.members, max_names)} {predicate}"
    return wrap_to_rows(
        text, width, "" if missing else "dim", prefix=f"{letter} ", prefix_style=f"term.{index % TERM_STYLE_COUNT}"
    )
