"""The sentence of the Raft screen, for the logs that the nodes report."""

from cluster.telemetry.event_types import traffic
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.node_logs import compare_node_logs
from tui.modes.lab.panes.raft.narration import explain_logs
from tui.modes.own.node_states import with_node_states
from tui.modes.own.panes import narrator
from tui.modes.own.view import describe_verdict
from tui.state import Row, UiState
from tui.widgets.drawing.spans import fit
from tui.widgets.narration import wrap_narration


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Explain the logs, unless the run has failed, stopped or reached a verdict."""
    is_running = view.traffic.phase == traffic.PHASE_RUNNING and not (view.frozen or view.traffic.failure)
    sentence = explain_logs(compare_node_logs(with_node_states(view)))
    if sentence is None or not is_running or describe_verdict(view).label:
        return narrator.rows(view, ui, width, height)
    text, style = sentence
    if view.faults and not ui.observer:  # it is dropped if it does not fit
        text += f" {narrator.narrate(view).suggestion}"
    return fit(wrap_narration(text, style, ui, width, height), width, height, ascii=ui.ascii)
