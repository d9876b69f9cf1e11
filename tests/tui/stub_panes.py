"""Stub pane selectors that echo their arguments, for testing the layout without real pane contents."""

from cluster.telemetry.view import ClusterView
from tui.modes.lab.state import LabState
from tui.shell.mode_set import PaneRenderer
from tui.state import Row, UiState

PANES = (
    "title",
    "pulse",
    "narrator",
    "nodes",
    "phi",
    "topology",
    "story",
    "events",
    "metrics",
    "why",
    "raft_logs",
    "leaders",
    "progress",
    "wave",
    "lag",
    "faultlist",
    "journal",
    "inspector",
)


def stub_selector(name: str) -> PaneRenderer:
    """Create a selector that shows the pane's name and size, the cursor, the fault count and the scroll offset."""

    def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
        lines = [
            f"{name} {width}x{height}",
            f"cursor {ui.mode_state(LabState).selected_node}",
            f"faults {len(view.faults)}",
            f"scroll {ui.scroll}",
        ]
        return [((line[:width], "text"),) for line in lines[:height]]

    return rows


STUB_SELECTORS: dict[str, PaneRenderer] = {name: stub_selector(name) for name in PANES}
