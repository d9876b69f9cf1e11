"""The RAFT LOGS pane: draws the members' logs, grouped by the sides of a partition."""

from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.queries.quorum import QUORUM, count_voters, quorum_statuses
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import is_partitioned
from tui.modes.lab.panes.node_logs import describe_logs
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.spans import fit
from tui.widgets.logs_picture.description import NodeLog, Side
from tui.widgets.logs_picture.picture import draw_logs


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    logs = describe_logs(view)
    if not logs:
        return fit([[Span("No voters yet: the cluster is starting.", "dim")]], width, height, ascii=ui.ascii)
    return draw_logs(_arrange(view, ui.mode_state(LabState), logs), width, height, scroll=ui.scroll, ascii=ui.ascii)


def _arrange(view: ClusterView, state: LabState, logs: dict[NodeId, NodeLog]) -> list[Side]:
    """Put the nodes in the order in which the cursor visits them."""
    nodes = sorted_by_number(logs)
    if state.order == "commit":
        nodes = sorted(nodes, key=lambda node: -logs[node].commit)
    is_by_side = state.order == "side" or not is_partitioned(view)
    by_side: dict[int, list[NodeLog]] = {}
    for node in nodes:
        log = logs[node]._replace(cursor=state.selection.cursor_at(node))
        by_side.setdefault(view.nodes[node].side if is_by_side else 0, []).append(log)
    return [Side(by_side[side], _describe_side(view, side) if is_by_side else None) for side in sorted(by_side)]


def _describe_side(view: ClusterView, side: int) -> Label | None:
    if view.has_user_nodes:  # their quorum is unknown
        return Label((f"{count_voters(view, view.sides[side])} nodes",), "heading") if is_partitioned(view) else None
    quorum = quorum_statuses(view)[side]
    can_write = quorum.status == QUORUM
    text = f"{'✓' if can_write else '✗'} {quorum.status}  {quorum.voters} voters"
    detail = "can commit" if can_write else quorum.reason or "cannot commit"
    return Label((f"{text}, {detail}", text), "good+bold" if can_write else "bad")
