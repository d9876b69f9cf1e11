"""The built-in lab's suspicion matrix, for the peers that nodes or servers report as suspects."""

from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.live import phi
from tui.modes.own.node_states import with_node_states
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows

_NEEDS_SUSPECTS = 'Needs a stderr line such as: faultline-state {"suspects": ["n1"]}'


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.servers or view.verdicts or any(node.suspects is not None for node in view.nodes.values()):
        return phi.rows(with_node_states(view), ui, width, height)
    return fit(wrap_to_rows(_NEEDS_SUSPECTS, width, "text", " "), width, height, ascii=ui.ascii)
