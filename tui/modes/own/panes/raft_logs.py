"""The built-in lab's RAFT LOGS pane, for the state that the nodes report."""

from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.raft import logs
from tui.modes.own.node_states import with_node_states
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit, wrap_to_rows

_NEEDS_STATE = 'Needs a stderr line such as: faultline-state {"term": 2, "log": [1, 2]}'


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    if any(state.log or "term" in state.fields for state in view.traffic.states.values()):
        return logs.rows(with_node_states(view), ui, width, height)
    return fit(wrap_to_rows(_NEEDS_STATE, width, "text", " "), width, height, ascii=ui.ascii)
