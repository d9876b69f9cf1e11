"""The pane that opens the run screen: the picture of the selected run, or of both runs on a wide terminal."""

from tui.modes.incidents.panes.drawings.picture import SIDE_BY_SIDE_WIDTH_MIN, render_comparison, render_picture
from tui.modes.incidents.panes.drawings.run_panel import render_panel
from tui.modes.incidents.state import VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, UiState


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    started = {*view.runs, *view.running_variants, *view.queued_variants}
    if width >= SIDE_BY_SIDE_WIDTH_MIN and started.issuperset(VARIANTS):
        return render_comparison(view, ui, width, height)
    variant = ui.mode_state(IncidentState).variant
    picture = render_picture(view, variant, ui, width, height)
    # The first row of both says "not run yet", but only the picture's names the variant.
    return picture if variant in started else [*picture[:1], *render_panel(view, variant, ui, width, height)[1:]]
