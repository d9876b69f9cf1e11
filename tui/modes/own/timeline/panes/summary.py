"""The summary bar of the message timeline.

It shows the leaders and any violation at the selected point in the run, and the number of messages awaiting delivery.
"""

from cluster.debugger.diagrams.diagram_rows import HELD
from cluster.debugger.traces.participants import is_node
from tui.modes.debugger.panes import lifelines, selection
from tui.modes.debugger.panes.cluster_state import is_stale_leader, render_violation
from tui.modes.debugger.view import DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    branch = view.branch
    step = selection.selected_step(view, ui)
    parts: list[Span] = []
    states = {node: lifelines.node_at_step(branch.trace, node, step) for node in filter(is_node, branch.nodes)}
    for node, state in states.items():
        if state.state not in ("leader", "stale"):
            continue
        name = branch.trace.protocols.name_servers(node)
        if is_stale_leader(state, states):
            parts.append(Span(f"{name} is a stale leader", "stale"))
        else:
            parts.append(Span(f"{name} leads" + (f" term {state.term}" if state.term else ""), "leader"))
    if waiting := sum(len(row.messages) for row in branch.rows if row.kind == HELD):
        parts.append(Span(f"‖ {count(waiting, 'message')} waiting", "warn"))
    parts += render_violation(branch, step) or [
        Span("no violation" if branch.is_finished else "no violation so far", "good")
    ]
    spans = [span for part in parts for span in (Span(" · ", "line"), part)]
    return fit([[Span(" "), *spans[1:]]], width, height, ascii=ui.ascii)
