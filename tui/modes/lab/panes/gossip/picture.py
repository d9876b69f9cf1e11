"""Assembles the Gossip screen's picture: the rumor's tree, its curve, and the views of the membership."""

from cluster.core.types import NodeId
from cluster.telemetry.queries.reach import Reach, measure_reach
from cluster.telemetry.reducers.rumours import quote_rumour
from cluster.telemetry.view import ClusterView, Rumour
from tui.modes.lab.overview import list_rumours, select_rumour
from tui.modes.lab.panes.gossip.curve import render_curve
from tui.modes.lab.panes.gossip.membership import render_views
from tui.modes.lab.panes.gossip.tree import render_tree
from tui.modes.lab.state import LabState, is_in_debugger
from tui.state import Row, Span, UiState
from tui.widgets.drawing.rule import render_rule
from tui.widgets.drawing.spans import clip, fit

# Each height includes the part's rule.
_TREE_HEIGHT_MIN = 8  # the hops' headings, and two rows of cards
_CURVE_HEIGHT_MIN = 5  # three levels and the time axis
_CURVE_HEIGHT_MAX = 14
_VIEWS_HEIGHT_MIN = 3  # the two sides of a partition
_LARGE_TREE_NODES = 10  # a smaller tree fits at 80x24, and leaves more rows to the curve


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    rumour = select_rumour(view, ui)
    views_height = max(_VIEWS_HEIGHT_MIN, height // 4 if rumour else height - 3)
    views = render_views(view, width, views_height, offers_matrix=not is_in_debugger(ui))
    if rumour is None:
        empty: list[Row] = [render_rule((Span("RUMOR", "heading"),), width), (Span(" No rumor yet.", "dim"),), ()]
        return fit([*empty, *views], width, height, ascii=ui.ascii)
    # Keep the row of a second view free, so that a partition does not move the other parts.
    views += [()] * (_VIEWS_HEIGHT_MIN - len(views))
    free = height - len(views)
    wanted = _CURVE_HEIGHT_MIN + (2 if len(view.nodes) < _LARGE_TREE_NODES else 1)
    curve_height = min(max(wanted, free // 3), _CURVE_HEIGHT_MAX, free - _TREE_HEIGHT_MIN)
    if curve_height < _CURVE_HEIGHT_MIN:
        curve_height = 0
    reach = measure_reach(view, rumour)
    selection = ui.mode_state(LabState).selection
    lines = [
        _render_title(view, ui, rumour, _describe_sender(reach, selection.node), width),
        *render_tree(view, reach, selection, width, free - curve_height - 1),
        *(render_curve(view, reach, width, curve_height) if curve_height else ()),
        *views,
    ]
    return fit(lines, width, height, ascii=ui.ascii)


def _describe_sender(reach: Reach, selected: NodeId) -> str:
    """Name the selected node's sender, if the tree is so large that it may omit the node."""
    if len(reach.holders) < _LARGE_TREE_NODES or selected not in reach.holders:
        return ""
    sender = reach.deliveries[reach.holders[selected]].sender
    return f": {sender} told {selected}" if sender else ""


def _render_title(view: ClusterView, ui: UiState, rumour: Rumour, note: str, width: int) -> Row:
    name = clip((Span(f"RUMOR {quote_rumour(rumour.text or rumour.key)}", "heading"),), width // 2)
    title = (*name, Span(f"  who told whom{note}", "dim"))
    rumours = list_rumours(view)
    if len(rumours) == 1:
        return render_rule(title, width)
    keys = Span("{ }" if ui.mode == "REPLAY" else "[ ]", "key")
    age = Span("newest  " if rumour is rumours[-1] else "not the newest  ", "dim")
    return render_rule(title, width, (age, keys, Span(" other rumors", "dim")), (age, keys), (keys,))
