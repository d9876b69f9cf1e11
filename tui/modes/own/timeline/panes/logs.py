"""The RAFT LOGS pane at the selected step. In `faultline debug`, it can take the place of the MESSAGE pane."""

from msgspec.structs import replace

from cluster.debugger.user_systems.states import state_at
from cluster.telemetry.fold import fold
from cluster.telemetry.view import EMPTY
from tui.modes.debugger.panes import lifelines, selection
from tui.modes.debugger.view import DebugView
from tui.modes.lab.state import LabState
from tui.modes.own.panes import raft_logs
from tui.state import Row, Span, UiState

_PROCESS_BY_STATE = {"dead": "down", "paused": "paused", "starting": "starting"}


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    branch = view.branch
    assert branch.own_lab is not None, "only a run of user-supplied nodes has this pane"
    step = selection.selected_step(view, ui)
    lab = fold(EMPTY, branch.own_lab)
    nodes = {
        name: replace(node, process=_PROCESS_BY_STATE.get(lifelines.node_at_step(branch.trace, name, step).state, "up"))
        for name, node in lab.nodes.items()
    }
    states = {name: state_at(branch.trace, name, step) for name in nodes}
    acting = next((turn.node for turn in branch.trace.turns_at(step)), "")
    ui = ui.with_mode_fields(LabState, selected_node=acting, marked_nodes=())
    drawn = raft_logs.rows(replace(lab, nodes=nodes, traffic=replace(lab.traffic, states=states)), ui, width, height)
    # No key strikes the acting node.
    return [tuple(Span(text, "selected" if style == "cursor" else style) for text, style in row) for row in drawn]
