"""Assembles the Gossip screen's picture: the rumor's tree, its curve, and the views of the membership."""

from __future__ import annotations

from cluster.telemetry.reach import measure_reach
from cluster.telemetry.rumours import quote_rumour
from cluster.telemetry.view import ClusterView, Rumour
from tui.modes.lab.overview import list_rumours, select_rumour
from tui.modes.lab.panes.gossip.curve import render_curve
from tui.modes.lab.panes.gossip.headings import render_rule
from tui.modes.lab.panes.gossip.membership import render_views
from tui.modes.lab.panes.gossip.tree import render_tree
from tui.modes.lab.state import LabState
from tui.state import Row, UiState
from tui.widgets.drawing.spans import clip, fit

# Each height includes the part's rule.
_TREE_HEIGHT_MIN = 8  # the hops' headings, and two rows of cards
_CURVE_HEIGHT_MIN = 5  # three levels and the time axis
_CURVE_HEIGHT_MAX = 14
_VIEWS_HEIGHT_MIN = 3  # the two sides of a partition
_SMALL_CLUSTER_NODES = 5  # a larger tree needs the spare rows more than the curve does


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    rumour = select_rumour(view, ui)
    views = render_views(view, width, max(_VIEWS_HEIGHT_MIN, height // 4 if rumour else height - 3))
    if rumour is None:
        empty: list[Row] = [render_rule((("RUMOR", "heading"),), width), ((" No rumor yet.", "dim"),), ()]
        return fit([*empty, *views], width, height, ascii=ui.ascii)
    # Keep the row of a second view free, so that a partition does not move the other parts.
    views += [()] * (_VIEWS_HEIGHT_MIN - len(views))
    free = height - len(views)
    wanted = free * 7 // 15 if len(view.nodes) <= _SMALL_CLUSTER_NODES else free * 3 // 10
    curve_height = min(max(_CURVE_HEIGHT_MIN, wanted), _CURVE_HEIGHT_MAX, free - _TREE_HEIGHT_MIN)
    if curve_height < _CURVE_HEIGHT_MIN:
        curve_height = 0
    reach = measure_reach(view, rumour)
    selected = ui.mode_state(LabState).selected_node
    lines = [
        _render_title(view, ui, rumour, width),
        *render_tree(view, reach, selected, width, free - curve_height - 1),
        *(render_curve(view, reach, width, curve_height) if curve_height else ()),
        *views,
    ]
    return fit(lines, width, height, ascii=ui.ascii)


def _render_title(view: ClusterView, ui: UiState, rumour: Rumour, width: int) -> Row:
    name = clip(((f"RUMOR {quote_rumour(rumour.text or rumour.key)}", "heading"),), width // 2)
    title = (*name, ("  who told whom", "dim"))
    rumours = list_rumours(view)
    if len(rumours) == 1:
        return render_rule(title, width)
    keys = ("{ }" if ui.mode == "REPLAY" else "[ ]", "key")
    position = (f"rumor {rumours.index(rumour) + 1} of {len(rumours)}  ", "dim")
    return render_rule(title, width, (position, keys, (" select", "dim")), (position, keys), (keys,))
