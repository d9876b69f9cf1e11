"""Draws one of the dashboard's pictures as of the debugger's selected step."""

from msgspec.structs import replace

from cluster.core.detect.events import VerdictChanged
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.view import EMPTY, ClusterView
from tui.modes.debugger.panes import selection
from tui.modes.debugger.state import Picture, RunSource
from tui.modes.debugger.view import DebugView
from tui.modes.lab.panes.detector import picture as phi
from tui.modes.lab.panes.gossip import picture as gossip
from tui.modes.lab.panes.live import topology
from tui.modes.lab.panes.raft import logs
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip

_RENDERERS = {
    Picture.CLUSTER: topology.rows,
    Picture.LOGS: logs.rows,
    Picture.GOSSIP: gossip.rows,
    Picture.PHI: phi.rows,
}
_RUMOUR_HINT: Row = (
    Span(" Type ", "dim"),
    Span(":rumor", "key"),
    Span(" to start a rumor at this step, in a new branch.", "dim"),
)


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    state = selection.debugger_state(ui)
    picture = state.shown_picture
    if picture is None:
        return []
    cluster = find_cluster_view(view, ui)
    lines = _RENDERERS[picture](cluster, build_picture_ui(view, ui), width, height)
    if picture is Picture.GOSSIP and not cluster.rumours and state.source is RunSource.SIMULATION:
        return [*lines, (), clip(_RUMOUR_HINT, width)][:height]
    return lines


def find_cluster_view(view: DebugView, ui: UiState) -> ClusterView:
    branch = view.branch
    if branch.step_views is None:
        return EMPTY
    return branch.step_views.view_at(min(selection.selected_step(view, ui), branch.step_count))


def build_picture_ui(view: DebugView, ui: UiState) -> UiState:
    """Return the UI state for the dashboard's panes, without the selections of a lab that runs behind the debugger."""
    plain = UiState(screen=ui.screen, ascii=ui.ascii, colour=ui.colour)
    state = selection.debugger_state(ui)
    if state.picture is not Picture.PHI:
        return plain.with_mode_state(replace(state.picture_selection, selected_node=""))  # no key moves a cursor here
    if state.picture_selection.observer_node:
        return plain.with_mode_state(state.picture_selection)
    # At a step that starts or ends a suspicion, show the pair that the narration names.
    for turn in view.branch.trace.turns_at(selection.selected_step(view, ui)):
        if verdicts := reports_of(turn, VerdictChanged):
            return plain.with_mode_fields(LabState, selected_node="", pinned_pair=(turn.node, verdicts[0].subject))
    return plain.with_mode_state(state.picture_selection)
